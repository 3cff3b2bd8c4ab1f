/**
 * Contains errors in the listeners of the SDK's abort signals. Runtimes report such an error as an uncaught exception, which ends
 * the process and all of its invocations. A listener of `ctx.cancelSignal` would do that again in every replay.
 */
import type { AsyncContexts } from "./async-contexts.ts";

export interface ListenerHost {
  readonly environment: { readonly contexts?: AsyncContexts | undefined };
  listenerFailed(error: unknown): void;
}

type Listener = ((event: Event) => unknown) | { handleEvent(event: Event): unknown };

/**
 * An AbortController whose listeners run in the asynchronous context in which they were added. Their errors and rejections are
 * logged. A signal that is derived with `AbortSignal.any` has listeners of its own, which are not covered.
 */
export function guardedController(host: ListenerHost): AbortController {
  const controller = new AbortController();
  const { signal } = controller;
  const add = signal.addEventListener.bind(signal) as (...args: unknown[]) => void;
  const remove = signal.removeEventListener.bind(signal) as (...args: unknown[]) => void;
  const guards = new WeakMap<Listener, Listener>();
  const report = (error: unknown): void => host.listenerFailed(error);
  const addEventListener = (type: string, listener: unknown, options?: unknown): void => {
    if (!isListener(listener)) return add(type, listener, options);
    // One guard for each listener, so that adding it twice has no effect and removing it works.
    const guarded = guards.get(listener) ?? guard(listener, signal, host.environment.contexts, report);
    guards.set(listener, guarded);
    add(type, guarded, options);
  };
  const removeEventListener = (type: string, listener: unknown, options?: unknown): void =>
    remove(type, isListener(listener) ? (guards.get(listener) ?? listener) : listener, options);
  Object.defineProperties(signal, {
    addEventListener: { value: addEventListener, writable: true, configurable: true },
    removeEventListener: { value: removeEventListener, writable: true, configurable: true },
  });
  return controller;
}

function isListener(value: unknown): value is Listener {
  return typeof value === "function" || (typeof value === "object" && value !== null);
}

function guard(
  listener: Listener,
  signal: AbortSignal,
  contexts: AsyncContexts | undefined,
  report: (error: unknown) => void,
): Listener {
  const context = contexts?.capture();
  const call = (event: Event): void => {
    try {
      const result =
        typeof listener === "function" ? listener.call(signal, event) : listener.handleEvent(event);
      if (result !== undefined) Promise.resolve(result).catch(report);
    } catch (error) {
      report(error);
    }
  };
  return context === undefined ? call : (event) => context.runInAsyncScope(() => call(event));
}
