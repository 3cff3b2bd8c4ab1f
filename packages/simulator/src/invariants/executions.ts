/**
 * Checks step executions, some of which keep running after they are aborted.
 *
 * - INV-5: No step runs twice concurrently, either in one process or in two reachable processes behind one address.
 * - EXT-1: A step is not executed again without a reason.
 * - SDK-4: An undo waits until the step that it undoes has finished. After a call to an object fails, the steps of the
 *   next call wait until the failed call's steps have finished.
 * - SDK-5: Fencing tokens increase.
 * - SDK-6: A process that is stopping starts no step.
 *
 * Only an undo may wait longer than the earlier step's stop timeout.
 */

import { MessageType } from "@holdfast/protocol";

import { objectName } from "../object-name.ts";
import type { InvocationHistory, DurableState, AppliedRecord } from "./durable-state.ts";
import { findEndMessage } from "./entries.ts";
import type { Checker, Monitor } from "./monitor.ts";
import { TokenOrder } from "./token-order.ts";
import type { EventOf, WorldEvent } from "./world-event.ts";

/** The name prefix of an undo step. The name of the step that it undoes follows. */
const UNDO = "undo ";
/** The reason that the SDK gives for stopping an execution whose result no attempt has requested for 15 minutes. */
const FORGOTTEN = "no attempt requested the result of this execution";
/** The error code of an attempt that ended because the handler or one of its steps threw. */
const THROWN: ReadonlySet<number> = new Set([500, 690]);
/** A tolerance for rounding errors, because virtual time is fractional and its sums are inexact. */
const ROUNDING_MS = 0.01;

/**
 * A point in time on both the monotonic clock and the wall clock, in milliseconds. A wait can end when its timeout expires
 * on either clock.
 */
type Moment = { readonly elapsed: number; readonly at: number };

type Execution = {
  readonly begun: EventOf<"step-began">;
  /** The invocation that the execution belongs to. The id alone is not enough, because it may be reused later. */
  readonly account: InvocationHistory | undefined;
  stopped: (EventOf<"step-stopped"> & Moment) | undefined;
  end: "open" | "done" | "failed";
};

export class ExecutionMonitor implements Monitor {
  readonly ids = ["INV-5", "EXT-1", "SDK-4", "SDK-5", "SDK-6"];
  readonly #checker: Checker;
  readonly #durable: DurableState;
  readonly #tokens = new TokenOrder();
  /** The executions in live processes, by execution number. */
  readonly #executions = new Map<number, Execution>();
  /** The newest execution of each step in each process, by process and key. */
  readonly #newest = new Map<string, Execution>();
  /** True once a fault has occurred that might keep the engine from reaching a live handler process. */
  #isDivided = false;
  readonly #stopping = new Set<number>();
  /**
   * The executions whose attempt had already failed when their process started to stop. The engine cannot send a new attempt
   * to that process.
   */
  readonly #unreachable = new WeakSet<Execution>();
  /** The executions that an earlier engine started. A new engine cannot connect to a process that is stopping. */
  readonly #ofEarlierEngine = new WeakSet<Execution>();
  /** The executions that are currently running. */
  readonly #open = new Set<Execution>();
  /** The attempts that ended because the handler or a step threw, by invocation. */
  readonly #failed = new Map<InvocationHistory, Set<number>>();
  /** The invocations whose handler completed with a failure. */
  readonly #refused = new Set<InvocationHistory>();

  constructor(checker: Checker, durable: DurableState) {
    this.#checker = checker;
    this.#durable = durable;
  }

  follow({ record: { body }, outcome, effects }: AppliedRecord): void {
    if (body.kind === "engine-started") for (const each of this.#open) this.#ofEarlierEngine.add(each);
    if (body.kind !== "attempt-messages" || !outcome.ok) return;
    const account = this.#durable.account(body.id);
    const end = findEndMessage(body);
    if (account === undefined || effects.some(({ kind }) => kind === "abort-attempt")) return;
    if (end?.type === MessageType.Error && THROWN.has(end.code)) {
      const attempts = this.#failed.get(account) ?? new Set();
      this.#failed.set(account, attempts.add(body.attempt));
    }
    if (end?.type === MessageType.End && account.outcome?.result.kind === "failure")
      this.#refused.add(account);
  }

  observe(event: WorldEvent, at: number): void {
    switch (event.kind) {
      case "attempt-started":
        this.#tokens.attemptStarted(this.#rowOf(event.invocation), event);
        return;
      case "step-began":
        this.#begin(event, at);
        return;
      case "step-stopped": {
        const execution = this.#executions.get(event.execution);
        // If an execution has already failed, its stop follows from the failure and needs no check.
        if (execution !== undefined && execution.end !== "failed") execution.stopped ??= { ...event, at };
        return;
      }
      case "step-ended": {
        const execution = this.#executions.get(event.execution);
        if (execution === undefined) return;
        execution.end = event.ok ? "done" : "failed";
        this.#open.delete(execution);
        return;
      }
      case "divided":
        this.#isDivided = true;
        return;
      case "handlers-stopping":
        this.#stopping.add(event.process);
        for (const execution of this.#open)
          if (execution.begun.process === event.process && this.#hasLostItsAttempt(execution))
            this.#unreachable.add(execution);
        return;
      case "handlers-died":
        this.#forget(event.process);
        return;
      default:
    }
  }

  #begin(begun: EventOf<"step-began">, at: number): void {
    const account = this.#durable.account(begun.invocation);
    const execution: Execution = { begun, account, stopped: undefined, end: "open" };
    const place = `${begun.process} ${begun.key}`;
    const last = this.#newest.get(place);
    this.#checker.holds(
      "SDK-6",
      !this.#stopping.has(begun.process),
      () => `a process that is shutting down started ${describe(begun)}`,
    );
    this.#checkOverlap(execution, { elapsed: begun.elapsed, at });
    if (last !== undefined && last.account === account) this.#checkReason(execution, last);
    const wrong = this.#tokens.note(this.#rowOf(begun.invocation), begun);
    this.#checker.holds("SDK-5", wrong === undefined, () => wrong ?? "");
    this.#executions.set(begun.execution, execution);
    this.#newest.set(place, execution);
    this.#open.add(execution);
  }

  #checkOverlap({ begun, account }: Execution, now: Moment): void {
    const elsewhere = [...this.#open].find(
      ({ begun: other, account: whose }) =>
        whose === account && other.key === begun.key && other.process !== begun.process,
    );
    const isExcused =
      elsewhere === undefined ||
      this.#isDivided ||
      this.#unreachable.has(elsewhere) ||
      (this.#ofEarlierEngine.has(elsewhere) && this.#stopping.has(elsewhere.begun.process)) ||
      isPastStopTimeout(elsewhere, now);
    this.#checker.holds("INV-5", isExcused, () => `across processes, ${together(begun, elsewhere)}`);
    const concurrent = [...this.#open].filter((other) => other.begun.process === begun.process);
    const own = concurrent.filter((other) => other.account === account);
    const repeated = own.find((other) => other.begun.key === begun.key && !isPastStopTimeout(other, now));
    this.#checker.holds("INV-5", repeated === undefined, () => together(begun, repeated));
    const undone = own.find((other) => begun.name === `${UNDO}${other.begun.name}`);
    this.#checker.holds("SDK-4", undone === undefined, () => together(begun, undone));
    if (account?.target.kind !== "exclusive") return;
    const earlier = concurrent.find(
      (other) => this.#isOfLastCall(other, account) && !isPastStopTimeout(other, now),
    );
    this.#checker.holds("SDK-4", earlier === undefined, () => together(begun, earlier));
  }

  #hasLostItsAttempt({ account, begun }: Execution): boolean {
    return account !== undefined && this.#failed.get(account)?.has(begun.attempt) === true;
  }

  /**
   * Returns true if `other` belongs to an earlier, failed call of the same object key. Executions of killed or successful
   * invocations never delay another execution. Executions of the same invocation are excluded, because a lost attempt may
   * arrive after its invocation has failed.
   */
  #isOfLastCall(other: Execution, account: InvocationHistory): boolean {
    if (other.account === undefined || other.account === account || !this.#refused.has(other.account))
      return false;
    const { target } = account;
    return (
      other.account.target.kind === "exclusive" && objectName(other.account.target) === objectName(target)
    );
  }

  /**
   * Checks that a step was executed again for a valid reason: the previous execution failed, timed out or expired unclaimed,
   * or an attempt was lost. A failure elsewhere in the attempt is not a valid reason.
   */
  #checkReason(execution: Execution, last: Execution): void {
    const { begun, stopped, end } = last;
    const isOwn =
      stopped === undefined ? end === "failed" : stopped.hasTimedOut || stopped.reason.includes(FORGOTTEN);
    const failed = last.account === undefined ? undefined : this.#failed.get(last.account);
    // An attempt that the engine sent before it died may arrive after a newer attempt has ended.
    let isLost = begun.attempt > execution.begun.attempt;
    for (let attempt = begun.attempt; attempt < execution.begun.attempt; attempt++)
      if (failed?.has(attempt) !== true) isLost = true;
    this.#checker.holds(
      "EXT-1",
      isOwn || isLost,
      () =>
        `${describe(execution.begun)} repeats ${describe(begun, stopped)} (state: ${end}), but no attempt was lost in between`,
    );
  }

  /**
   * Returns the external row that an invocation's steps are assumed to write to: the row of its key if the invocation is
   * exclusive, and otherwise a row of its own.
   */
  #rowOf(invocation: string): string {
    const account = this.#durable.account(invocation);
    return account?.target.kind === "exclusive" ? objectName(account.target) : invocation;
  }

  #forget(process: number): void {
    for (const [number, execution] of this.#executions) {
      if (execution.begun.process !== process) continue;
      this.#executions.delete(number);
      this.#newest.delete(`${process} ${execution.begun.key}`);
      this.#open.delete(execution);
    }
  }
}

/**
 * Returns true if a later step may start while this execution is still running, because the execution was stopped and did
 * not finish within its stop timeout.
 */
function isPastStopTimeout({ begun, stopped }: Execution, { elapsed, at }: Moment): boolean {
  if (stopped === undefined) return false;
  const { stopTimeoutMs, timeoutMs = 0 } = begun;
  const ms = stopped.hasTimedOut ? Math.min(stopTimeoutMs, timeoutMs) : stopTimeoutMs;
  // Both of the SDK's clocks count whole milliseconds.
  const monotonicMs = Math.floor(elapsed + ROUNDING_MS) - Math.floor(stopped.elapsed);
  return Math.max(monotonicMs, at - stopped.at) >= ms;
}

function together(begun: EventOf<"step-began">, other: Execution | undefined): string {
  if (other === undefined) return "";
  return `${describe(begun)} started while ${describe(other.begun, other.stopped)} was still running`;
}

function describe(begun: EventOf<"step-began">, stopped?: EventOf<"step-stopped">): string {
  const { execution, invocation, attempt, name, elapsed } = begun;
  const stop = stopped === undefined ? "" : `, stopped at ${stopped.elapsed} with reason "${stopped.reason}"`;
  return `execution ${execution} of "${name}" in attempt ${attempt} of ${invocation} (started at ${elapsed}${stop})`;
}
