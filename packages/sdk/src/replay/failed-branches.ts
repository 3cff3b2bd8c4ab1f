/**
 * Logs the failure of an operation inside an async function that the handler never awaited, as in `charge(ctx);`. Only the runtime
 * knows of such a rejection, and it may report it after the output has been recorded. The invocation therefore cannot pause.
 */
import { derivedPromiseOrigin, linkDerivedPromise } from "./derived-promise.ts";
import { DurableOp, DurablePromise } from "./durable-operations.ts";
import { logWarning, type LogContext } from "./error-conversion.ts";
import { describeFailure } from "./unawaited-operations.ts";

const PRUNE_AT_MIN = 64;

interface Attempt extends LogContext {
  readonly unconsumed: { reportFailedBranch(error: object): boolean } | undefined;
}

export class FailedBranchTracker {
  readonly #attempt: Attempt;
  #branches: Array<{ readonly error: object; readonly isUsed: () => boolean }> = [];
  #pruneAt = PRUNE_AT_MIN;
  #hasLogged = false;

  constructor(attempt: Attempt) {
    this.#attempt = attempt;
  }

  add(promise: Promise<unknown>, error: object): void {
    if (this.#branches.length >= this.#pruneAt) {
      this.#branches = this.#branches.filter(({ isUsed }) => !isUsed());
      this.#pruneAt = Math.max(PRUNE_AT_MIN, this.#branches.length * 2);
    }
    this.#branches.push({ error, isUsed: observeUse(promise) });
  }

  /** Call once the handler has returned. Production logs only the first failure of an attempt. */
  report(): void {
    for (const { error, isUsed } of this.#branches.splice(0)) {
      if (isUsed() || this.#attempt.unconsumed?.reportFailedBranch(error) === true || this.#hasLogged)
        continue;
      this.#hasLogged = true;
      logWarning(
        this.#attempt,
        `the handler returned, but an operation had failed in a branch that was never awaited (${describeFailure(error)}). ` +
          "Await the async function that contains it, or append .catch(() => {}) to ignore the failure.",
      );
    }
  }
}

/** Returns a function that tells whether code has awaited, chained or raced the promise since this call. */
export function observeUse(promise: Promise<unknown>): () => boolean {
  if (promise instanceof DurablePromise) return () => promise.awaited || promise.operation?.isExempt === true;
  if (Object.getPrototypeOf(promise) === Promise.prototype && Object.isExtensible(promise)) {
    const counter = { uses: 0, throttle: undefined, use: (): void => void (counter.uses += 1) };
    void linkDerivedPromise(promise, counter, 0);
  }
  const source = derivedPromiseOrigin(promise)?.source;
  if (source === undefined) return () => true;
  const { uses } = source;
  return () => source.uses > uses || (source instanceof DurableOp && source.isExempt);
}
