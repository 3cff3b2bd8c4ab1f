/** Reports the errors of callbacks. The AI SDK catches these errors and continues the call. */
import { PauseError, TerminalError } from "@holdfast/sdk";

type Report = (error: unknown) => void;

const LISTENER = /^(experimental_)?on[A-Z]/;
/** These callbacks can throw an ordinary error to mark a tool call as invalid. */
const INPUT_HOOK = /^(experimental_)?(repairToolCall|refineToolInput)$/;

/** Returns a copy of the settings or of a tool, whose callbacks pass their errors to `report`. */
export function watchCallbackErrors<Owner extends object>(owner: Owner, report: Report): Owner {
  const reportUnlessInvalid: Report = (error) => {
    if (error instanceof TerminalError || error instanceof PauseError) report(error);
  };
  const entries = Object.entries(owner).map(([name, value]: [string, unknown]) => {
    if (LISTENER.test(name)) return [name, watchCallback(value, owner, report)];
    return [name, INPUT_HOOK.test(name) ? watchCallback(value, owner, reportUnlessInvalid) : value];
  });
  return Object.fromEntries(entries) as Owner;
}

/** `value` is a callback, or an object with one callback for each tool. */
function watchCallback(value: unknown, owner: object, report: Report): unknown {
  if (typeof value === "object" && value !== null)
    return Object.fromEntries(
      Object.entries(value).map(([name, each]) => [name, watchCallback(each, value, report)]),
    );
  if (typeof value !== "function") return value;
  return async (...args: unknown[]): Promise<unknown> => {
    try {
      return await Reflect.apply(value, owner, args);
    } catch (error) {
      report(error);
      throw error;
    }
  };
}

/** Loaded through `process`, because an import would tie the package to one runtime. */
const hooks = (globalThis as Partial<typeof globalThis>).process?.getBuiltinModule?.("node:async_hooks");
const scopes = hooks === undefined ? undefined : new hooks.AsyncLocalStorage<CallbackScope>();

/** Distinguishes the code of a callback from handler code that runs concurrently. */
export class CallbackScope {
  #isRunning = false;

  run(callback: () => unknown): Promise<void> {
    const call = async (): Promise<void> => {
      this.#isRunning = true;
      try {
        await callback();
      } finally {
        this.#isRunning = false;
      }
    };
    return scopes === undefined ? call() : scopes.run(this, call);
  }

  /** In a runtime without asynchronous contexts, this is true for all code while the callback is running. */
  get isCurrent(): boolean {
    return this.#isRunning && (scopes === undefined || scopes.getStore() === this);
  }
}

/**
 * Makes each promise and stream of a `streamText` result call `check` after the last callback has returned. The AI SDK resolves
 * the promises before it calls `onEnd`. A promise that `onEnd` reads does not wait, because `onEnd` may be awaiting it.
 */
export function checkAfterCallbacks(
  result: { consumeStream(): PromiseLike<void> },
  check: () => void,
  endScope: CallbackScope,
): void {
  const prototype = Object.getPrototypeOf(result) as object;
  for (const [name, descriptor] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
    if (descriptor.get === undefined) continue;
    const get = (): unknown => {
      const value: unknown = Reflect.get(prototype, name, result);
      if (value instanceof ReadableStream) return value.pipeThrough(new TransformStream({ flush: check }));
      if (!(value instanceof Promise) || endScope.isCurrent) return value;
      return value.then((resolved: unknown) => result.consumeStream().then(() => resolved));
    };
    Object.defineProperty(result, name, { get });
  }
}
