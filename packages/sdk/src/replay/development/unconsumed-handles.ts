/**
 * Warns about the promises and handles from `ctx` that a handler has not consumed when it returns. Before that, a forgotten
 * operation looks like one that will be awaited later.
 *
 * The tracker only reads counters. It never subscribes to a promise, so it cannot change the order of a handler's code.
 */
import { derivedPromiseOrigin } from "../derived-promise.ts";
import { warnOnce } from "../development-warnings.ts";
import { DurableOp, DurablePromise } from "../durable-operations.ts";
import type { LogContext } from "../error-conversion.ts";
import { observeUse } from "../failed-branches.ts";
import { ABANDONED_BRANCH, AWAIT_BRANCH, describeFailure } from "../unawaited-operations.ts";
import { captureCallSite, describeCallSite, type CallSite } from "./call-site.ts";

const PRUNE_AT_MIN = 64;
/** Bounds the stack traces that one attempt formats. */
const REPORTS_MAX = 100;

interface Attempt extends LogContext {
  readonly nativeRaces: { mayHaveLost(operation: DurableOp): boolean };
}

export class WatchedHandle {
  /** For example, `ctx.run("pay")`. */
  readonly label: string;
  readonly site: CallSite;
  isConsumed: () => boolean = () => false;
  /** The operation that the handle is currently waiting for. */
  operation: DurableOp | undefined = undefined;
  /** True for a wait with a callback, such as `ctx.signal("stop").then(…)`, which need not finish. */
  isListener = false;

  constructor(label: string, site: CallSite) {
    this.label = label;
    this.site = site;
  }

  markConsumed(): void {
    this.isConsumed = () => true;
  }

  /** From now on, only a use of `promise` consumes the handle. */
  follow(promise: Promise<unknown>): void {
    this.isConsumed = observeUse(promise);
    const source =
      promise instanceof DurablePromise ? promise.operation : derivedPromiseOrigin(promise)?.source;
    if (!(source instanceof DurableOp)) return;
    this.operation = source;
    if (source.kind !== "run" && source.kind !== "call")
      source.onSubscribed = (callback) => void (this.isListener ||= !isBuiltInCallback(callback));
  }
}

/** Returns `promise`. `entry` is the running SDK function that the handler called, and `method` is its name in messages. */
export function watchPromise<Watched extends Promise<unknown>>(
  session: { readonly unconsumed: UnconsumedHandleTracker | undefined },
  promise: Watched,
  entry: object,
  method: string,
  name?: string,
): Watched {
  session.unconsumed?.add(entry, method, name).follow(promise);
  return promise;
}

export class UnconsumedHandleTracker {
  readonly #attempt: Attempt;
  #handles: WatchedHandle[] = [];
  #pruneAt = PRUNE_AT_MIN;
  /** The pruned handles of failed operations, by error. */
  readonly #failed = new WeakMap<object, WatchedHandle>();
  #reports = 0;

  constructor(attempt: Attempt) {
    this.#attempt = attempt;
  }

  add(entry: object, method: string, name?: string): WatchedHandle {
    if (this.#handles.length >= this.#pruneAt) this.#prune();
    const label = `${method}(${name === undefined ? "…" : JSON.stringify(name)})`;
    const handle = new WatchedHandle(label, captureCallSite(entry));
    this.#handles.push(handle);
    return handle;
  }

  /** Warns that nothing awaited a branch that failed with `error`. Returns false if no watched operation has that error. */
  reportFailedBranch(error: object): boolean {
    if (this.#reports >= REPORTS_MAX) return false;
    const handle =
      this.#failed.get(error) ?? this.#handles.find(({ operation }) => operation?.failure === error);
    if (handle === undefined) return false;
    this.#report(
      handle,
      `failed in a branch that was never awaited (${describeFailure(error)}). ${AWAIT_BRANCH}`,
    );
    return true;
  }

  handlerReturned(): void {
    for (const handle of this.#handles) this.#report(handle, this.#findProblem(handle));
  }

  #report(handle: WatchedHandle, problem: string | undefined): void {
    if (problem !== undefined && ++this.#reports <= REPORTS_MAX)
      warnOnce(this.#attempt, "unconsumed", `${handle.label} ${problem}`, describeCallSite(handle.site));
  }

  #findProblem(handle: WatchedHandle): string | undefined {
    const { operation } = handle;
    if (operation?.hasIgnoredFailure === true)
      return `failed and was never awaited, so the handler continued (${describeFailure(operation.failure)}). Add \`await\`.`;
    if (!handle.isConsumed())
      return operation?.kind === "call"
        ? "was never awaited. Add `await`, or use ctx.send if you do not need the result."
        : `was never awaited, so the handler continued without it. Add \`await\`${operation?.kind === "awakeable" ? " before its promise" : ""}.`;
    if (operation === undefined || operation.isSettled || handle.isListener) return undefined;
    return this.#attempt.nativeRaces.mayHaveLost(operation) ? undefined : ABANDONED_BRANCH;
  }

  #prune(): void {
    for (const handle of this.#handles) {
      const failure = handle.operation?.failure;
      if (typeof failure === "object" && failure !== null) this.#failed.set(failure, handle);
    }
    this.#handles = this.#handles.filter(
      ({ isConsumed, operation }) =>
        !isConsumed() || operation?.isSettled === false || operation?.hasIgnoredFailure === true,
    );
    this.#pruneAt = Math.max(PRUNE_AT_MIN, this.#handles.length * 2);
  }
}

/** `await` and the combinators pass anonymous built-in functions to `then`. */
function isBuiltInCallback(callback: unknown): boolean {
  return (
    typeof callback === "function" &&
    callback.name === "" &&
    Function.prototype.toString.call(callback).includes("[native code]")
  );
}
