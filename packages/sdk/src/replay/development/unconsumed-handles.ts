/**
 * Warns about the promises and handles from `ctx` that a handler has not consumed when it returns. Before that, a forgotten
 * operation looks like one that will be awaited later.
 *
 * The tracker only reads counters. It never subscribes to a promise, so it cannot change the order of a handler's code.
 */
import { derivedPromiseOrigin, linkDerivedPromise } from "../derived-promise.ts";
import { warnOnce } from "../development-warnings.ts";
import { DurableOp, DurablePromise, type SettledOperationCounter } from "../durable-operations.ts";
import type { LogContext } from "../error-conversion.ts";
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
  /** By error, whether the handler has since used each promise that was rejected without a handler. */
  readonly #rejections = new Map<unknown, Array<() => boolean>>();
  /** The number of outcomes that the handler had received at its last native race. */
  #receiptsAtRace: number | undefined;
  #hasReturned = false;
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

  /** Call when the error of an operation has rejected one of the handler's own promises, which nothing is awaiting yet. */
  branchRejected(promise: Promise<unknown>, error: unknown): void {
    this.#rejections.set(error, [...(this.#rejections.get(error) ?? []), observeUse(promise)]);
    // A replay can reach the end of the handler before the runtime reports the rejection.
    if (!this.#hasReturned || this.#reports >= REPORTS_MAX) return;
    const failed = this.#handles.find(({ operation }) => operation?.failure === error);
    if (failed !== undefined) this.#report(failed);
  }

  handlerReturned(): void {
    this.#hasReturned = true;
    for (const handle of this.#handles) this.#report(handle);
  }

  #report(handle: WatchedHandle): void {
    const problem = this.#findProblem(handle);
    if (problem !== undefined && ++this.#reports <= REPORTS_MAX)
      warnOnce(this.#attempt, "unconsumed", `${handle.label} ${problem}`, describeCallSite(handle.site));
  }

  #findProblem(handle: WatchedHandle): string | undefined {
    const { operation } = handle;
    if (operation?.hasIgnoredFailure === true)
      return `failed and was never awaited, so the handler continued (${describeFailure(operation)}). Add \`await\`.`;
    if (!handle.isConsumed())
      return operation?.kind === "call"
        ? "was never awaited. Add `await`, or use ctx.send if you do not need the result."
        : `was never awaited, so the handler continued without it. Add \`await\`${operation?.kind === "awakeable" ? " before its promise" : ""}.`;
    if (operation === undefined || operation.isExempt) return undefined;
    if (this.#rejections.get(operation.failure)?.some((isUsed) => !isUsed()) === true)
      return `failed in a branch that was never awaited (${describeFailure(operation)}). ${AWAIT_BRANCH}`;
    if (operation.isSettled || handle.isListener || this.#mayHaveLostRace(handle)) return undefined;
    return `was still running when the handler returned, so its branch was abandoned. ${AWAIT_BRANCH} If a Promise.all has failed, use Promise.allSettled.`;
  }

  /** An operation has certainly not lost if it started after the last race, and no outcome has arrived since. */
  #mayHaveLostRace({ receiptsBefore }: WatchedHandle): boolean {
    if (this.#receiptsAtRace === undefined) return false;
    return receiptsBefore <= this.#receiptsAtRace || receiptsBefore < this.#receipts.count;
  }

  #prune(): void {
    this.#handles = this.#handles.filter(
      ({ isConsumed, operation }) =>
        !isConsumed() || operation?.isSettled === false || operation?.failure !== undefined,
    );
    this.#pruneAt = Math.max(PRUNE_AT_MIN, this.#handles.length * 2);
  }
}

/** Returns a function that tells whether code has awaited, chained or raced the promise since this call. */
function observeUse(promise: Promise<unknown>): () => boolean {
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

/** `await` and the combinators pass anonymous built-in functions to `then`. */
function isBuiltInCallback(callback: unknown): boolean {
  return (
    typeof callback === "function" &&
    callback.name === "" &&
    Function.prototype.toString.call(callback).includes("[native code]")
  );
}
