/**
 * The rule `cancellation: "strict"`. Once the handler is stopped, by a cancellation or by its own failure, every operation
 * except cleanup throws. Nothing here depends on what the handler is awaiting.
 *
 * A handler that keeps catching the error must neither block the process nor keep its invocation alive. The limits that
 * affect which cleanup starts are counts, so a replay reaches them at the same point. The timer only ends a handler that has
 * no cleanup running, and the commands that follow record that decision.
 */
import type { CancelledError } from "../errors.ts";
import { neverSettles, type DurableOp } from "./durable-operations.ts";
import type { Environment } from "./environment.ts";
import { errorString } from "./error-conversion.ts";
import type { DurableOperationTable } from "./operation-table.ts";

/** After this many errors, the handler yields to the event loop. */
const THROWS_PER_SLICE = 1_000;
const THROWS_MAX = 100_000;
/** How often a handler may clean up and then continue its work, in addition to once per interrupted operation. */
const RETRIES_MAX = 1_000;
const TICK_MS = 2_000;
/** The number of ticks without cleanup, and the number of those with an error, after which the handler is abandoned. */
const IDLE_TICKS_MAX = 30;
const THROWING_TICKS_MAX = 3;

interface StrictHost {
  readonly environment: Environment;
  readonly isReplaying: boolean;
  inTurn<Value>(work: Promise<Value>): Promise<Value>;
}

interface Finalizer {
  /** True if the journal shows that an earlier attempt stopped waiting for the handler at this point. */
  readonly isRecorded: boolean;
  /** Ends the invocation without waiting for the handler. `why` is logged. */
  abandon(why?: string): void;
}

type FailureDescriber = (error: unknown) => string | undefined;

export class StrictCancellation {
  /** The error that operations throw. Set once the handler is stopped. */
  error: CancelledError | undefined = undefined;
  /** False once no more cleanup can start. */
  isOpen = true;
  /** One message for each cleanup that threw or could not run after the handler was stopped. */
  readonly failures: string[] = [];
  /** True if the handler was stopped during a point of no return whose work then succeeded. */
  wasStoppedInPoint = false;
  /** True if the handler was abandoned, or one of its operations was rejected or interrupted. */
  hasInterrupted = false;
  readonly #host: StrictHost;
  readonly #finalizer: Finalizer;
  readonly #operations: DurableOperationTable;
  #running = 0;
  #onIdle: (() => void) | undefined = undefined;
  #throws = 0;
  #retriesLeft = RETRIES_MAX;
  #hasCleanedUp = false;
  #yield: Promise<void> | undefined = undefined;
  #stopTimer: (() => void) | undefined = undefined;

  constructor(host: StrictHost, finalizer: Finalizer, operations: DurableOperationTable) {
    this.#host = host;
    this.#finalizer = finalizer;
    this.#operations = operations;
  }

  get isCleaningUp(): boolean {
    return this.#running > 0;
  }

  /** True if the invocation succeeds when its handler returns. */
  get maySucceed(): boolean {
    return this.error === undefined || (this.wasStoppedInPoint && !this.hasInterrupted);
  }

  get #isExhausted(): boolean {
    return this.#throws > THROWS_MAX || this.#retriesLeft < 0;
  }

  /** Only `HandlerLifecycle` calls this, at most once. */
  stop(error: CancelledError): void {
    this.error = error;
    for (const operation of this.#operations.unsettled()) {
      // The event of an open request is kept for a wait in the cleanup.
      if (operation.isCleanup || operation.kind === "event request") continue;
      this.#retriesLeft += 1;
      // The message has been sent, and the cleanup may need its handle.
      if (operation.kind === "send") this.#track(operation.promise);
      else this.reject(operation);
    }
    this.#watch(0, 0);
    this.#followJournal();
  }

  reject(operation: DurableOp): void {
    this.hasInterrupted ||= operation.isInFlight || !operation.isRegistered;
    operation.isCancelled = true;
    operation.throttle = this.throttle;
    operation.reject(this.error);
  }

  /** Call before the handler receives the error. Returns a promise if it must wait for that promise first. */
  readonly throttle = (): Promise<void> | undefined => {
    this.hasInterrupted = true;
    this.#throws += 1;
    if (this.#hasCleanedUp) this.#retriesLeft -= 1;
    this.#hasCleanedUp = false;
    if (this.#isExhausted) this.#finalizer.abandon(KEEPS_CATCHING);
    if (this.#isExhausted || !this.isOpen) return neverSettles();
    if (this.#throws % THROWS_PER_SLICE === 0) this.#yield ??= this.#yieldToEventLoop();
    return this.#yield;
  };

  /** Rejects a synchronous command. A throttled one is dropped instead, so that a loop reaches its next `await`. */
  throwUnlessThrottled(): undefined {
    if (this.error !== undefined && this.throttle() === undefined) throw this.error;
  }

  async #yieldToEventLoop(): Promise<void> {
    const { trialTimers, awaitedSchemas } = this.#host.environment;
    awaitedSchemas?.add(this);
    await this.#host.inTurn(new Promise<void>((resolve) => void trialTimers.set(0, resolve)));
    awaitedSchemas?.delete(this);
    this.#yield = undefined;
  }

  /** `describe` returns the entry of `failures` for an error of `run`, if it needs one. */
  cleanup<Value>(run: () => Promise<Value>, describe?: FailureDescriber): Promise<Value> {
    if (!this.isOpen) {
      this.failures.push("cleanup: it was called after the handler had ended");
      return neverSettles();
    }
    const cleanup = run();
    this.#track(cleanup, describe);
    // Return a promise without a rejection handler, so that the error of an unawaited cleanup is logged.
    return cleanup.then((value) => value);
  }

  #track(
    work: Promise<unknown>,
    describe: FailureDescriber = (error) =>
      `cleanup: ${error === this.error ? USED_CTX : errorString(error)}`,
  ): void {
    this.#running += 1;
    const untrack = (): void => {
      this.#running -= 1;
      this.#hasCleanedUp = this.error !== undefined;
      if (this.#running > 0) return;
      this.#onIdle?.();
      if (this.error !== undefined) this.#followJournal();
    };
    work.then(untrack, (error: unknown) => {
      const failure = this.error && describe(error);
      if (failure !== undefined) this.failures.push(failure);
      untrack();
    });
  }

  /** Resolves when the running cleanup has finished. Only the most recent call does. */
  whenIdle(): Promise<void> {
    return new Promise((resolve) => (this.#onIdle = resolve));
  }

  /** Call when the handler has failed. Resolves when no cleanup is running, and no branch can start one. */
  async finish(beforeWaiting: () => void): Promise<void> {
    while (this.isOpen) {
      await this.#host.inTurn(Promise.resolve());
      for (const { isCleanup, isPaused, kind, promise } of this.#operations.unsettled())
        if (isCleanup && !isPaused && !promise.awaited && (kind === "run" || kind === "call"))
          this.#track(promise);
      if (this.#yield !== undefined) continue;
      if (this.#running === 0) return this.close();
      beforeWaiting();
      await this.whenIdle();
    }
  }

  close(): void {
    this.isOpen = false;
    this.#stopTimer?.();
  }

  /** Spares a replay the wait for a handler that an earlier attempt has abandoned. */
  #followJournal(): void {
    if (this.#finalizer.isRecorded) this.#host.environment.turns.whenQuiet(() => this.#finalizer.abandon());
  }

  #watch(idleTicks: number, throwingTicks: number): void {
    const throws = this.#throws;
    this.#stopTimer = this.#host.environment.trialTimers.set(TICK_MS, () => {
      if (this.#isExhausted && this.#operations.awaited().length === 0) {
        // The remaining cleanup awaits an operation of the handler's own context, which no longer settles.
        if (this.isCleaningUp) this.failures.push(`cleanup: ${USED_CTX}`);
        this.close();
        return this.#onIdle?.();
      }
      if (this.isCleaningUp) return this.#watch(0, 0);
      const throwing = throwingTicks + (this.#throws > throws ? 1 : 0);
      this.#watch(idleTicks + 1, throwing);
      if (throwing >= THROWING_TICKS_MAX && !this.#host.isReplaying) this.#finalizer.abandon(KEEPS_CATCHING);
      else if (idleTicks + 1 >= IDLE_TICKS_MAX)
        this.#finalizer.abandon("it has waited outside ctx for a minute. Pass ctx.cancelSignal to that wait");
    });
  }
}

const KEEPS_CATCHING = "it keeps catching the CancelledError. Rethrow that error";
const USED_CTX = "it awaited an operation of the handler's ctx. Use the context that ctx.cleanup passes";
