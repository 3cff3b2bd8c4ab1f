/**
 * The asynchronous contexts (`AsyncLocalStorage`) in which handlers run: those of the user, which carry a tenant or a trace, and
 * those of the SDK, which tell whose code is running.
 *
 * Messages arrive, timers fire and results are recorded in whatever context is active at that moment, often that of another
 * invocation. So a handler starts outside of all contexts, and code that runs later than it was passed in runs in the context
 * that was captured with the call.
 */
export interface AsyncContexts {
  /** Runs a handler in a context of its own, outside of all others. */
  runHandler<Result>(session: HandlerOwner, callback: () => Result): Result;
  /** Session of the handler that the calling code belongs to. */
  handler(): HandlerOwner | undefined;
  /** Runs the function of a step in the context of its attempt's steps. */
  runStep<Step, Result>(steps: object, callback: (step: Step) => Result, step: Step): Result;
  /** The `steps` of the step that the calling code belongs to, also after an `await`. */
  step(): object | undefined;
  /** Runs an abort listener in a context that names the attempt's steps. */
  runAbortListener(steps: object, callback: () => void): void;
  /** The `steps` of the abort listener that the calling code belongs to, also after an `await`. */
  abortListener(): object | undefined;
  /** Runs `callback`. `listener` also receives each unhandled rejection of the code that it starts, except excused errors. */
  watchRejections<Result>(listener: (reason: unknown) => void, callback: () => Result): Result;
  /** The listener of the innermost `watchRejections` that the calling code belongs to. */
  rejectionListener(): ((reason: unknown) => void) | undefined;
  /** Captures the present context, to run something in it later. */
  capture(): CapturedContext;
}

/** The session that a handler's code belongs to. */
interface HandlerOwner {
  /** A promise of the handler's code was rejected, and nothing has handled that so far. */
  unhandledRejection(reason: unknown): void;
}

export interface CapturedContext {
  runInAsyncScope<Result>(callback: () => Result): Result;
}

interface AsyncHooks {
  readonly AsyncLocalStorage?: new () => {
    run<Args extends readonly unknown[], Result>(
      store: object,
      callback: (...args: Args) => Result,
      ...args: Args
    ): Result;
    getStore(): object | undefined;
  };
  readonly AsyncResource?: new (type: string) => CapturedContext;
}

/** Reads the module through `process`, because an import would tie the package to one runtime. */
function createAsyncContexts(): AsyncContexts | undefined {
  const { process } = globalThis as {
    readonly process?: { readonly getBuiltinModule?: (name: string) => AsyncHooks | undefined };
  };
  const { AsyncLocalStorage, AsyncResource } = process?.getBuiltinModule?.("node:async_hooks") ?? {};
  if (AsyncLocalStorage === undefined || AsyncResource === undefined) return undefined;
  const handlers = new AsyncLocalStorage();
  const steps = new AsyncLocalStorage();
  const listeners = new AsyncLocalStorage();
  const abortListeners = new AsyncLocalStorage();
  // Created while modules are loaded, when no context is active.
  const outside = new AsyncResource("HoldfastHandler");
  return {
    runHandler: (session, callback) => outside.runInAsyncScope(() => handlers.run(session, callback)),
    handler: () => handlers.getStore() as HandlerOwner | undefined,
    runStep: (owner, callback, step) => steps.run(owner, callback, step),
    step: () => steps.getStore(),
    runAbortListener: (owner, callback) => abortListeners.run(owner, callback),
    abortListener: () => abortListeners.getStore(),
    watchRejections: (listener, callback) => listeners.run(listener, callback),
    rejectionListener: () => listeners.getStore() as ((reason: unknown) => void) | undefined,
    capture: () => new AsyncResource("HoldfastStep"),
  };
}

/** Undefined if the runtime has no asynchronous contexts. */
export const systemContexts = createAsyncContexts();

const ours = new WeakSet<object>();
let isInstalled = false;

/** Marks an error with which the SDK rejects promises, so that it is not reported if the handler ignores them. */
export function excuseError(error: unknown): void {
  if (typeof error === "object" && error !== null) ours.add(error);
}

/**
 * Keeps an unhandled rejection in one handler from ending the process, and with it all other invocations.
 *
 * A cancel rejects everything that a handler has started, and other failures do the same. If the handler awaits only one of those
 * promises at that moment, the others are rejected unhandled, and Node would end the process: in every attempt again. So
 * rejections in a handler's code are logged by its session. All others have the effect that they would have without this
 * listener. It is installed once, if the runtime has this event.
 */
export function guardRejections(): void {
  const { process } = globalThis as RuntimeGlobals;
  if (isInstalled || process?.on === undefined || process.listenerCount === undefined) return;
  isInstalled = true;
  process.on("unhandledRejection", (reason) => {
    if (typeof reason === "object" && reason !== null && ours.has(reason)) return;
    // Node calls this listener in the asynchronous context of the promise.
    systemContexts?.rejectionListener()?.(reason);
    const handler = systemContexts?.handler();
    if (handler !== undefined) handler.unhandledRejection(reason);
    else if (process.listenerCount?.("unhandledRejection") === 1)
      throw reason instanceof Error ? reason : new Error("unhandled rejection", { cause: reason });
  });
}

interface RuntimeGlobals {
  readonly process?: {
    readonly on?: (event: "unhandledRejection", listener: (reason: unknown) => void) => void;
    readonly listenerCount?: (event: string) => number;
  };
}
