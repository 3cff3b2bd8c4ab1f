/**
 * Manages the asynchronous contexts (`AsyncLocalStorage`) in which handlers run. User contexts carry data such as a tenant
 * or a trace. The SDK's contexts identify which handler or step is running.
 *
 * Messages arrive, timers fire and results are recorded in whichever context happens to be active, often that of another
 * invocation. A handler therefore starts outside all contexts, and a deferred callback runs in the context that was captured
 * when it was passed in.
 */
export interface AsyncContexts {
  /** Runs a handler in its own context, outside all others except `outer`. */
  runHandler<Result>(session: HandlerOwner, callback: () => Result, outer?: CapturedAsyncContext): Result;
  /** Returns the session of the handler that the calling code belongs to. */
  handler(): HandlerOwner | undefined;
  /** Runs a step function in an asynchronous context that stores the attempt's `steps` object. */
  runStep<Step, Result>(steps: object, callback: (step: Step) => Result, step: Step): Result;
  /** Returns the `steps` of the step that the calling code belongs to, even after an `await`. */
  step(): object | undefined;
  /** Returns the argument of the step function that the calling code belongs to. */
  execution(): unknown;
  /** Runs an abort listener in an asynchronous context that stores the attempt's `steps` object. */
  runAbortListener(steps: object, callback: () => void): void;
  /** Returns the `steps` of the abort listener that the calling code belongs to, even after an `await`. */
  abortListener(): object | undefined;
  /**
   * Runs `callback`, and also passes each unhandled rejection from the code that it starts to `listener`. Errors marked with
   * `markIgnorableError` are skipped.
   */
  watchRejections<Result>(listener: (reason: unknown) => void, callback: () => Result): Result;
  /** Returns the listener of the innermost `watchRejections` that the calling code belongs to. */
  rejectionListener(): ((reason: unknown) => void) | undefined;
  /** Runs `callback` in an asynchronous context in which reads of the clock cause no development warnings. */
  runUnwatched<Result>(callback: () => Result): Result;
  isUnwatched(): boolean;
  /** Runs `callback` inside a point of no return, or outside all of them. */
  runInPoint<Result>(point: object | undefined, callback: () => Result): Result;
  pointOfNoReturn(): object | undefined;
  /** Captures the current context, so that code can run in it later. */
  capture(): CapturedAsyncContext;
}

/** The session that a handler's code belongs to. */
interface HandlerOwner {
  /** Called when a promise in the handler's code is rejected and the rejection has not been handled. */
  unhandledRejection(reason: unknown): void;
  /** Called instead of `unhandledRejection` for the error of an operation, because the handler may still await the promise. */
  branchRejected?(promise: Promise<unknown>, error: object): void;
  /** See `NativeRaces`. Absent in the code of attempt interceptors. */
  readonly nativeRaces?: {
    run(combinator: "race" | "any", items: unknown[], native: (items: unknown[]) => unknown): unknown;
  };
}

/** The handler and the step that the calling code belongs to. */
interface CodeOwners {
  readonly handler: HandlerOwner | undefined;
  readonly steps: object | undefined;
  readonly step?: unknown;
}

export interface CapturedAsyncContext {
  runInAsyncScope<Result>(callback: () => Result): Result;
}

interface AsyncHooks {
  readonly AsyncLocalStorage?: new () => {
    run<Args extends readonly unknown[], Result>(
      store: object | undefined,
      callback: (...args: Args) => Result,
      ...args: Args
    ): Result;
    getStore(): object | undefined;
  };
  readonly AsyncResource?: new (type: string) => CapturedAsyncContext;
}

/**
 * Creates the contexts. `node:async_hooks` is loaded through `process`, because an import would tie the package to one
 * runtime.
 */
function createAsyncContexts(): AsyncContexts | undefined {
  const { process } = globalThis as {
    readonly process?: { readonly getBuiltinModule?: (name: string) => AsyncHooks | undefined };
  };
  const { AsyncLocalStorage, AsyncResource } = process?.getBuiltinModule?.("node:async_hooks") ?? {};
  if (AsyncLocalStorage === undefined || AsyncResource === undefined) return undefined;
  // The handler and the step share one storage. Node copies every storage in use, for each step or for each promise.
  const owners = new AsyncLocalStorage();
  const current = owners.getStore.bind(owners) as () => CodeOwners | undefined;
  const listeners = new AsyncLocalStorage();
  const abortListeners = new AsyncLocalStorage();
  const unwatched = new AsyncLocalStorage();
  const points = new AsyncLocalStorage();
  // Created while modules are loaded, when no context is active.
  const outside = new AsyncResource("HoldfastHandler");
  return {
    runHandler: (session, callback, outer = outside) =>
      outer.runInAsyncScope(() => owners.run({ handler: session, steps: current()?.steps }, callback)),
    handler: () => current()?.handler,
    runStep: (steps, callback, step) =>
      owners.run({ handler: current()?.handler, steps, step }, callback, step),
    step: () => current()?.steps,
    execution: () => current()?.step,
    runAbortListener: (owner, callback) => abortListeners.run(owner, callback),
    abortListener: () => abortListeners.getStore(),
    watchRejections: (listener, callback) => listeners.run(listener, callback),
    rejectionListener: () => listeners.getStore() as ((reason: unknown) => void) | undefined,
    runUnwatched: (callback) => unwatched.run(unwatched, callback),
    isUnwatched: () => unwatched.getStore() !== undefined,
    runInPoint: (point, callback) => points.run(point, callback),
    pointOfNoReturn: () => points.getStore(),
    capture: () => new AsyncResource("HoldfastStep"),
  };
}

/** Undefined if the runtime has no asynchronous contexts. */
export const systemAsyncContexts = createAsyncContexts();

const ignorableErrors = new WeakSet<object>();
let isInstalled = false;

/** Marks an error with which the SDK rejects promises, so that it is not reported if the handler ignores them. */
export function markIgnorableError(error: unknown): void {
  if (typeof error === "object" && error !== null) ignorableErrors.add(error);
}

/**
 * Prevents an unhandled rejection in one handler from terminating the process and all other invocations in it.
 *
 * A cancellation rejects every operation that a handler has started, and so do other failures. If the handler is awaiting
 * only one of those promises, the other rejections are unhandled, and Node would terminate the process on every attempt.
 * Rejections in a handler's code are therefore logged by its session. All other rejections behave as they would without this
 * listener. The listener is installed once, if the runtime supports the event.
 */
export function catchUnhandledRejections(): void {
  const { process } = globalThis as RuntimeGlobals;
  if (isInstalled || process?.on === undefined || process.listenerCount === undefined) return;
  isInstalled = true;
  process.on("unhandledRejection", (reason, promise) => {
    // Node calls this listener in the asynchronous context of the promise.
    const handler = systemAsyncContexts?.handler();
    if (typeof reason === "object" && reason !== null && ignorableErrors.has(reason))
      return handler?.branchRejected?.(promise, reason);
    systemAsyncContexts?.rejectionListener()?.(reason);
    if (handler !== undefined) handler.unhandledRejection(reason);
    else if (process.listenerCount?.("unhandledRejection") === 1)
      throw reason instanceof Error ? reason : new Error("unhandled rejection", { cause: reason });
  });
}

interface RuntimeGlobals {
  readonly process?: {
    readonly on?: (
      event: "unhandledRejection",
      listener: (reason: unknown, promise: Promise<unknown>) => void,
    ) => void;
    readonly listenerCount?: (event: string) => number;
  };
}
