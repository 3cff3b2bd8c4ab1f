/**
 * Warns about the promises and handles from `ctx` that a handler has not consumed when it returns. Before that, a forgotten
 * operation looks like one that will be awaited later.
 *
 * The tracker only reads counters. It never subscribes to a promise, so it cannot change the order of a handler's code.
 */
import { derivedPromiseOrigin } from "../derived-promise.ts";
import { warnOnce } from "../development-warnings.ts";
import { DurableOp, DurablePromise, type SettledOperationCounter } from "../durable-operations.ts";
import type { LogContext } from "../error-conversion.ts";
import { observeUse } from "../failed-branches.ts";
import { describeFailure } from "../unawaited-operations.ts";
import { captureCallSite, describeCallSite, type CallSite } from "./call-site.ts";
import { observeNativeRaces } from "./native-races.ts";

const PRUNE_AT_MIN = 64;
/** Bounds the stack traces that one attempt formats. */
const REPORTS_MAX = 100;

const AWAIT_BRANCH =
  "Await the async function that contains it. Instead of forEach(async …), use for … of or await Promise.all(items.map(…)).";

export class WatchedHandle {
  /** For example, `ctx.run("pay")`. */
  readonly label: string;
  readonly site: CallSite;
  /** The number of outcomes that the handler had received when it created the handle. */
  readonly receiptsBefore: number;
  isConsumed: () => boolean = () => false;
  /** The operation that the handle is currently waiting for. */
  operation: DurableOp | undefined = undefined;
  /** True for a wait with a callback, such as `ctx.signal("stop").then(…)`, which need not finish. */
  isListener = false;

  constructor(label: string, site: CallSite, receiptsBefore: number) {
    this.label = label;
    this.site = site;
    this.receiptsBefore = receiptsBefore;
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
  readonly #attempt: LogContext;
  readonly #receipts: SettledOperationCounter;
  #handles: WatchedHandle[] = [];
  #pruneAt = PRUNE_AT_MIN;
  /** The pruned handles of failed operations, by error. */
  readonly #failed = new WeakMap<object, WatchedHandle>();
  /** The number of outcomes that the handler had received at its last native race. */
  #receiptsAtRace: number | undefined;
  #reports = 0;

  constructor(attempt: LogContext, receipts: SettledOperationCounter) {
    this.#attempt = attempt;
    this.#receipts = receipts;
    // If races cannot be observed, assume that there has been one.
    this.#receiptsAtRace = observeNativeRaces(attempt.environment.contexts) ? undefined : -1;
  }

  add(entry: object, method: string, name?: string): WatchedHandle {
    if (this.#handles.length >= this.#pruneAt) this.#prune();
    const label = `${method}(${name === undefined ? "…" : JSON.stringify(name)})`;
    const handle = new WatchedHandle(label, captureCallSite(entry), this.#receipts.count);
    this.#handles.push(handle);
    return handle;
  }

  nativeRaceStarted(): void {
    this.#receiptsAtRace = this.#receipts.count;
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
    if (operation === undefined || operation.isExempt) return undefined;
    if (operation.isSettled || handle.isListener || this.#mayHaveLostRace(handle)) return undefined;
    return `was still running when the handler returned, so its branch was abandoned. ${AWAIT_BRANCH} If a Promise.all has failed, use Promise.allSettled.`;
  }

  /** An operation has certainly not lost if it started after the last race, and no outcome has arrived since. */
  #mayHaveLostRace({ receiptsBefore }: WatchedHandle): boolean {
    if (this.#receiptsAtRace === undefined) return false;
    return receiptsBefore <= this.#receiptsAtRace || receiptsBefore < this.#receipts.count;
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
