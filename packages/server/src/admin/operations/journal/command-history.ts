/** Reads the journal of a completed invocation as a list of commands, each with its outcome. */
import {
  firstLateSignalIndex,
  inheritedStepKeys,
  latestRestartId,
  ROW_READ_COST,
  recordedCancelReason,
  type Invocation,
  type JournalEntry,
  type Tables,
  type PausableWork,
  displacedEnding,
} from "@holdfast/engine";
import {
  CANCEL_SIGNAL_INDEX,
  readCancelReason,
  redactFailureMessage,
  getCompletionIds,
  decodeJournalMessage,
  decodeOmittedResult,
  failureHasStepOutcome,
  isCommandType,
  isStepExhausted,
  isTransactionTicketUsed,
  stepDedupName,
  MessageType,
  stepOutcomeOfFailure,
  stepRole,
  StepKeyGenerator,
  suppliedResult,
  wasStepAborted,
  type Command,
  type Failure,
} from "@holdfast/protocol";

import { journalScanCost, readJournal } from "./cooperative-work.ts";
import type { Step, StepFailureSummary } from "./journal-step.ts";
import { annotateStepOutcomes } from "./step-outcomes.ts";

export type JournalAnalysis = {
  /** A shallow copy whose status matches `journal`. An invocation that is in flight can complete while planning is paused. */
  readonly row: Readonly<Invocation>;
  readonly journal: readonly JournalEntry[];
  /** All commands except the output. */
  readonly steps: readonly Step[];
  /** The commands before the trailing undo steps, and before the commands among those that end calls. */
  readonly work: readonly Step[];
  /** False if the invocation was killed, or its retries were exhausted. */
  readonly isEndedByHandler: boolean;
  /** The command with which the failed handler first cancelled its pending calls. */
  readonly ending: Step | undefined;
  readonly cancels: readonly number[];
  /** The positions of the signals and awakeable results that other parties sent. */
  readonly signals: readonly number[];
  /** The positions of those that arrived after the failure. `signals` does not include them. */
  readonly lateSignals: readonly number[];
  /** The commands with which the handler cancelled other invocations, by invocation id. */
  readonly cancelled: ReadonlyMap<string, Step>;
};

export function* analyzeJournal(
  tables: Tables,
  current: Readonly<Invocation>,
): PausableWork<JournalAnalysis> {
  const row = { ...current };
  const steps: Step[] = [];
  const cancels: number[] = [];
  const signals: number[] = [];
  const counts = new Map<string, number>();
  const cancelled = new Map<string, Step>();
  const keys = new StepKeyGenerator(row.id, inheritedStepKeys(row) ?? { bases: [], steps: [] });
  const waiting = new Map<number, Step>();
  const resultAt = new Map<number, number>();
  const add = (command: Command, { body, attempt }: JournalEntry, at: number): void => {
    const name = stepDedupName(command);
    const occurrence = counts.get(name) ?? 0;
    if (command.type === MessageType.Run) counts.set(name, occurrence + 1);
    const seenAt =
      command.isAlongside === true ? 0 : (resultAt.get(command.afterResult ?? 0) ?? at - 1) + 0.5;
    // A command that was in flight when a cancellation was recorded follows that cancellation in the journal.
    const unseenAt = cancels[command.cancelsBefore ?? cancels.length] ?? Infinity;
    const issuedAt = Math.max(steps.at(-1)?.issuedAt ?? 0, Math.min(seenAt, unseenAt - 0.5));
    const key = command.type === MessageType.Run ? keys.next(name, command.completionId) : "";
    const step = newStep({ index: steps.length, command, body, at, issuedAt, attempt, key, occurrence });
    steps.push(step);
    for (const id of getCompletionIds(command)) waiting.set(id, step);
    if (command.type === MessageType.SendSignal && command.index === CANCEL_SIGNAL_INDEX)
      cancelled.set(command.target, step);
  };
  const journal = yield* readJournal(tables, row);
  for (const [at, entry] of journal.entries()) {
    yield 2;
    const message = decodeJournalMessage(entry.type, entry.body);
    if (isCommandType(entry.type)) add(message as Command, entry, at);
    else if (message.type === MessageType.Signal) {
      if (message.note === undefined) (message.index === CANCEL_SIGNAL_INDEX ? cancels : signals).push(at);
      const supplied = suppliedResult(message);
      const step = supplied && waiting.get(supplied.completionId);
      if (step !== undefined && decodeOmittedResult(step.value) !== undefined)
        [step.value, step.isSupplied] = [supplied?.value, true];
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
      if (result.kind === "state-keys") step.keys = result.keys;
    }
  }
  const isEndedByHandler = steps.at(-1)?.command.type === MessageType.Output;
  if (isEndedByHandler) steps.pop();
  const ending = steps.find(endsCalls);
  const work = steps.slice(0, steps.findLastIndex((step) => !isPartOfUndo(step) && !endsCalls(step)) + 1);
  yield* annotateStepOutcomes(row, steps, work.length);
  const received = splitLateSignals(row, signals);
  const history = { row, journal, steps, work, isEndedByHandler, ending, cancels, ...received, cancelled };
  yield* markStopped(tables, history, waiting);
  return history;
}

function splitLateSignals(
  row: Readonly<Invocation>,
  positions: readonly number[],
): Pick<JournalAnalysis, "signals" | "lateSignals"> {
  const from = firstLateSignalIndex(row) ?? Infinity;
  return { signals: positions.filter((at) => at < from), lateSignals: positions.filter((at) => at >= from) };
}

function newStep(
  issued: Pick<Step, "index" | "command" | "body" | "at" | "issuedAt" | "attempt" | "key" | "occurrence">,
): Step {
  const { command, at } = issued;
  return {
    ...issued,
    doneAt: "completionId" in command ? Infinity : at,
    failure: undefined,
    value: command.type === MessageType.GetEagerState ? command.value : undefined,
    keys: command.type === MessageType.GetEagerStateKeys ? command.keys : undefined,
    callee: undefined,
    isLate: false,
    role: command.type === MessageType.Run ? stepRole(command) : undefined,
    outcome: undefined,
    isRecorded: false,
    isUndoUnknown: false,
    undoFailed: false,
  };
}

/** Returns true for an undo step, the step that issues its ticket, and a compensating call. */
function isPartOfUndo({ role, command }: Step): boolean {
  return command.undoes !== undefined || role === "undo" || role === "undo-ticket";
}

function endsCalls({ command }: Step): boolean {
  return (
    command.type === MessageType.EndCalls || (command.type === MessageType.CancelCalls && command.call === 0)
  );
}

/** Sets `lostAt` and `stoppedAt`. `byId` has the commands by their completion ids. */
function* markStopped(
  tables: Tables,
  history: JournalAnalysis,
  byId: ReadonlyMap<number, Step>,
): PausableWork<void> {
  const { steps, ending, cancels, isEndedByHandler } = history;
  for (const step of steps) {
    const { command, failure, at, doneAt } = step;
    if (command.type === MessageType.Run && failure?.cancelReason === "race") step.lostAt = doneAt;
    const loser = command.type === MessageType.CancelCalls ? byId.get(command.call) : undefined;
    if (loser !== undefined && (loser.failure !== undefined || loser.doneAt === Infinity)) loser.lostAt = at;
  }
  yield journalScanCost(steps);
  for (const step of steps) {
    const { command, failure, callee = "", doneAt, lostAt } = step;
    if (command.type !== MessageType.Call || failure === undefined || lostAt !== undefined) continue;
    let isStopped = ending !== undefined && doneAt > ending.at;
    // If the engine failed the invocation, no command records that its calls were cancelled.
    if (command.cancellation !== undefined && !isStopped && !isEndedByHandler && cancels.length === 0) {
      isStopped =
        (failure.cancelReason ?? recordedCancelReason(tables.invocations.get(callee) ?? {})) === "caller";
      yield ROW_READ_COST;
    }
    if (isStopped) [step.stoppedAt, step.doneAt, step.failure] = [doneAt, Infinity, undefined];
  }
}

function stepFailureOf(failure: Failure): StepFailureSummary {
  const cancelReason = readCancelReason(failure);
  return {
    message: failure.message,
    redactedMessage: redactFailureMessage(failure),
    ...(cancelReason && { cancelReason }),
    outcome: stepOutcomeOfFailure(failure),
    hasRecordedOutcome: failureHasStepOutcome(failure),
    isTicketUsed: isTransactionTicketUsed(failure),
    mayHaveHappened: wasStepAborted(failure),
    ...(isStepExhausted(failure) && { isExhausted: true }),
    ...(displacedEnding(failure) && { isDisplaced: true }),
  };
}

/** Throws UnsafeRestart if a failed callee has a restart that has been removed. That restart may have done the work. */
export function throwIfRestartRemoved(tables: Tables, callee: Readonly<Invocation>): void {
  const restart = latestRestartId(callee);
  if (restart !== undefined && tables.invocations.get(restart) === undefined)
    throw new UnsafeRestart(`the callee was already restarted as ${restart}, which is no longer retained`);
}

export function callFailureOf({ result }: Readonly<Invocation>): Failure | undefined {
  return result?.kind === "failure" ? result.failure : undefined;
}

/** Returns true if a key identifies the invocation, so a call that is issued again reaches the same invocation. */
export function isDeduplicatedByKey({ idempotencyKey, target }: Readonly<Invocation>): boolean {
  return idempotencyKey !== undefined || target.kind === "run";
}

/** Thrown when a restart could repeat or skip work. */
export class UnsafeRestart extends Error {
  override readonly name = "UnsafeRestart";
  /** The failed callee that must be restarted first, if that is the reason. */
  readonly failedCallee: string | undefined;

  constructor(message: string, failedCallee?: string) {
    super(message);
    this.failedCallee = failedCallee;
  }
}
