/** Reads the journal of a completed invocation as a list of commands, each with its outcome. */
import {
  isAbortedRestart,
  keptKeysOf,
  restartOf,
  ROW_COST,
  type Invocation,
  type JournalEntry,
  type Tables,
  type Work,
} from "@holdfast/engine";
import {
  CANCEL_SIGNAL,
  cancelReasonOf,
  completionIdsOf,
  decodeJournalMessage,
  isCommandType,
  MessageType,
  StepKeys,
  type CancelReason,
  type Command,
  type Failure,
} from "@holdfast/protocol";

import { passOver, readJournal } from "./pausing.ts";

/** The parts of a failure that planning needs. A plan can hold thousands of failures, so it does not keep their stack traces. */
type StepFailure = {
  readonly message: string;
  readonly cancelReason?: CancelReason;
  /** True if the SDK recorded that the step may have taken effect, for example after a timeout. */
  readonly mayHaveHappened: boolean;
  /** True if the SDK recorded that the step threw a TerminalError without having been retried. */
  readonly isImmediate: boolean;
};

/** A command and its outcome. Positions are indexes of journal entries. */
export type Step = {
  /** The index of the command. The input has index 0. */
  readonly index: number;
  readonly command: Command;
  readonly body: Uint8Array;
  readonly at: number;
  /** The point, between two journal positions, at which the handler issued the command. It had not seen any later entry. */
  readonly issuedAt: number;
  /** The position of the result, or Infinity if there is none. */
  doneAt: number;
  failure: StepFailure | undefined;
  /** The position of a call's failure that only followed from the caller's failure. The call counts as having no result. */
  stoppedAt?: number;
  /** Set if the command was cancelled because it lost a race: the position of the entry that records this. */
  lostAt?: number;
  /** The value that a state read returned. */
  value: Uint8Array | undefined;
  callee: string | undefined;
  /** The attempt that recorded the command. `isLate` is true if the result arrived in a later attempt. */
  readonly attempt: number;
  isLate: boolean;
  /** For `ctx.run`, its idempotency key, and the number of earlier steps with the same name. */
  readonly key: string;
  readonly occurrence: number;
};

export type History = {
  /** A shallow copy whose status matches `journal`. An invocation that is in flight can complete while planning is paused. */
  readonly row: Readonly<Invocation>;
  readonly journal: readonly JournalEntry[];
  /** All commands except the output. */
  readonly steps: readonly Step[];
  /** False if the invocation was killed, or its retries were exhausted. */
  readonly isEndedByHandler: boolean;
  /** The command with which the failed handler first cancelled its pending calls. */
  readonly ending: Step | undefined;
  readonly cancels: readonly number[];
  /** The positions of the signals and awakeable results that other parties sent. */
  readonly signals: readonly number[];
  /** The number of `ctx.run` calls, by name. */
  readonly counts: ReadonlyMap<string, number>;
  /** The commands with which the handler cancelled other invocations, by invocation id. */
  readonly cancelled: ReadonlyMap<string, Step>;
};

export function* readHistory(tables: Tables, current: Readonly<Invocation>): Work<History> {
  const row = { ...current };
  const steps: Step[] = [];
  const cancels: number[] = [];
  const signals: number[] = [];
  const counts = new Map<string, number>();
  const cancelled = new Map<string, Step>();
  const keys = new StepKeys(row.id, keptKeysOf(row) ?? { bases: [], steps: [] });
  const waiting = new Map<number, Step>();
  const resultAt = new Map<number, number>();
  const add = (command: Command, { body, attempt }: JournalEntry, at: number): void => {
    const name = command.name ?? "";
    const occurrence = counts.get(name) ?? 0;
    if (command.type === MessageType.Run) counts.set(name, occurrence + 1);
    const seenAt =
      command.isAlongside === true ? 0 : (resultAt.get(command.afterResult ?? 0) ?? at - 1) + 0.5;
    // A command that was in flight when a cancellation was recorded follows that cancellation in the journal.
    const unseenAt = cancels[command.cancelsBefore ?? cancels.length] ?? Infinity;
    const step: Step = {
      index: steps.length,
      command,
      body,
      at,
      issuedAt: Math.max(steps.at(-1)?.issuedAt ?? 0, Math.min(seenAt, unseenAt - 0.5)),
      doneAt: "completionId" in command ? Infinity : at,
      failure: undefined,
      value: command.type === MessageType.GetEagerState ? command.value : undefined,
      callee: undefined,
      attempt,
      isLate: false,
      key: command.type === MessageType.Run ? keys.next(name, command.completionId) : "",
      occurrence,
    };
    steps.push(step);
    for (const id of completionIdsOf(command)) waiting.set(id, step);
    if (command.type === MessageType.SendSignal && command.index === CANCEL_SIGNAL)
      cancelled.set(command.target, step);
  };
  const journal = yield* readJournal(tables, row);
  for (const [at, entry] of journal.entries()) {
    yield 2;
    const message = decodeJournalMessage(entry.type, entry.body);
    if (isCommandType(entry.type)) add(message as Command, entry, at);
    else if (message.type === MessageType.Signal) {
      if (message.note === undefined) (message.index === CANCEL_SIGNAL ? cancels : signals).push(at);
    } else if ("completionId" in message && "result" in message) {
      const step = waiting.get(message.completionId);
      const { result } = message;
      if (step === undefined) continue;
      resultAt.set(message.completionId, at);
      if (result.kind === "invocation-id") step.callee = result.id;
      else step.doneAt = at;
      // Entries that a restart copied have attempt 0.
      step.isLate = entry.attempt > Math.max(1, step.attempt);
      if (result.kind === "failure") step.failure = stepFailureOf(result.failure);
      if (result.kind === "value") step.value = result.value;
    }
  }
  const isEndedByHandler = steps.at(-1)?.command.type === MessageType.Output;
  if (isEndedByHandler) steps.pop();
  const ending = steps.find(endsCalls);
  const history = { row, journal, steps, isEndedByHandler, ending, cancels, signals, counts, cancelled };
  yield* markStopped(tables, history, waiting);
  return history;
}

export function endsCalls({ command }: Step): boolean {
  return (
    command.type === MessageType.EndCalls || (command.type === MessageType.CancelCalls && command.call === 0)
  );
}

/** Sets `lostAt` and `stoppedAt`. `byId` has the commands by their completion ids. */
function* markStopped(tables: Tables, history: History, byId: ReadonlyMap<number, Step>): Work<void> {
  const { steps, ending, cancels, isEndedByHandler } = history;
  for (const step of steps) {
    const { command, failure, at, doneAt } = step;
    if (command.type === MessageType.Run && failure?.cancelReason === "race") step.lostAt = doneAt;
    const loser = command.type === MessageType.CancelCalls ? byId.get(command.call) : undefined;
    if (loser !== undefined && (loser.failure !== undefined || loser.doneAt === Infinity)) loser.lostAt = at;
  }
  yield passOver(steps);
  for (const step of steps) {
    const { command, failure, callee = "", doneAt, lostAt } = step;
    if (command.type !== MessageType.Call || failure === undefined || lostAt !== undefined) continue;
    let isStopped = ending !== undefined && doneAt > ending.at;
    // If the engine failed the invocation, no command records that its calls were cancelled.
    if (command.cancellation !== undefined && !isStopped && !isEndedByHandler && cancels.length === 0) {
      isStopped = (failure.cancelReason ?? tables.invocations.get(callee)?.extras?.cancelReason) === "caller";
      yield ROW_COST;
    }
    if (isStopped) [step.stoppedAt, step.doneAt, step.failure] = [doneAt, Infinity, undefined];
  }
}

export function stepFailureOf(failure: Failure): StepFailure {
  const metadata = new Map(failure.metadata);
  const cancelReason = cancelReasonOf(failure);
  const name = metadata.get("holdfast.name");
  return {
    message: failure.message,
    ...(cancelReason && { cancelReason }),
    mayHaveHappened: metadata.has("holdfast.may-have-happened"),
    isImmediate: name !== undefined && name !== "StepExhausted" && !metadata.has("holdfast.retried"),
  };
}

/** Commands that change nothing outside the handler, its state and its streams. */
const HARMLESS: ReadonlySet<number> = new Set([
  MessageType.Input,
  MessageType.Sleep,
  MessageType.GetLazyState,
  MessageType.GetLazyStateKeys,
  MessageType.GetEagerState,
  MessageType.GetEagerStateKeys,
  MessageType.PeekPromise,
  MessageType.GetInvocationOutput,
  MessageType.SetState,
  MessageType.ClearState,
  MessageType.ClearAllState,
  MessageType.AppendList,
  MessageType.ReadList,
  MessageType.WriteStream,
  MessageType.RequestEvent,
  MessageType.CancelCalls,
  MessageType.EndCalls,
]);

/** `ctx.date.now()` is a step with this name. */
const CLOCK_STEP = "now";

export function readsClock({ command }: Step): boolean {
  return command.type === MessageType.Run && command.name === CLOCK_STEP;
}

export function hasEffect(step: Step): boolean {
  return !HARMLESS.has(step.command.type) && !readsClock(step);
}

export function hasSucceeded({ doneAt, failure }: Step): boolean {
  return doneAt < Infinity && failure === undefined;
}

/**
 * Returns true if the step's only execution threw a TerminalError, which declares that the step had no effect. After any
 * other failure the work may have been done, possibly by an earlier execution. Restate's SDKs do not distinguish these
 * cases.
 */
export function wasRefused({ command, failure, isLate }: Step): boolean {
  if (command.type !== MessageType.Run || failure === undefined || isLate) return false;
  return failure.isImmediate && !failure.mayHaveHappened;
}

/**
 * An aborted restart has an incomplete journal, so restarting it means restarting its original again. Returns that original,
 * unless it is gone or an edit would be lost. Otherwise, returns `row`.
 */
export function originalOf(tables: Tables, row: Readonly<Invocation>): Readonly<Invocation> {
  const original =
    isAbortedRestart(row) && row.extras?.partial === "copy"
      ? tables.invocations.get(row.source.id)
      : undefined;
  return original !== undefined && original.createdAt <= row.createdAt ? original : row;
}

/** Returns the invocation that now does this invocation's work: its newest restart, or the invocation itself. */
export function newestOf(tables: Tables, row: Readonly<Invocation>): Readonly<Invocation> {
  let newest = originalOf(tables, row);
  for (;;) {
    const next = tables.invocations.get(restartOf(newest) ?? "");
    if (next === undefined || isAbortedRestart(next)) return newest;
    newest = next;
  }
}

/** Throws UnsafeRestart if a failed callee has a restart that has been removed. That restart may have done the work. */
export function refuseRemovedRestart(tables: Tables, callee: Readonly<Invocation>): void {
  const restart = restartOf(callee);
  if (restart !== undefined && tables.invocations.get(restart) === undefined)
    throw new UnsafeRestart(`the callee was already restarted as ${restart}, which is no longer retained`);
}

export function failureOf({ result }: Readonly<Invocation>): Failure | undefined {
  return result?.kind === "failure" ? result.failure : undefined;
}

/** Returns a human-readable name for a command, e.g. "step `migrate`". */
export function nameOf({ command, index }: Step): string {
  switch (command.type) {
    case MessageType.Run:
      return command.name === undefined ? "an unnamed step" : `step \`${command.name}\``;
    case MessageType.Call:
    case MessageType.OneWayCall:
      return `the call to ${[command.service, ...(command.key === "" ? [] : [command.key]), command.handler].join("/")}`;
    case MessageType.GetPromise:
      return `promise \`${command.key}\``;
    case MessageType.EmitEvent:
    case MessageType.RequestEvent:
      return `event \`${command.event}\``;
    default:
      return `command ${index}`;
  }
}

/** Returns the number of commands with each name. */
export function* countNames(steps: readonly Step[]): Work<ReadonlyMap<string, number>> {
  const counts = new Map<string, number>();
  for (const step of steps) {
    const name = nameOf(step);
    counts.set(name, (counts.get(name) ?? 0) + 1);
    yield 1;
  }
  return counts;
}

/** Thrown when a restart from the failed step could repeat or skip work. */
export class UnsafeRestart extends Error {
  override readonly name = "UnsafeRestart";
  /** True if a restart from all failed steps would be accepted, so an operator can decide. */
  readonly isForPerson: boolean;

  constructor(reason: string, isForPerson = false) {
    super(reason);
    this.isForPerson = isForPerson;
  }
}
