/** Converts invocations to their admin API representation. */

import {
  hasUnstoredResult,
  calleeWaitOf,
  deadlineTimerOf,
  failureHandlerIdOf,
  invocationTags,
  queueOptionsOf,
  restartableUntilOf,
  writtenStreamsOf,
  type JournalEntry,
  lastAttemptFailure,
  nextRetryTime,
  openCommitQuestion,
  splitStreamKey,
  timerDueAt,
  hasTimedOut,
  type Invocation,
  type CallHistoryEvent as EngineEvent,
  wasTerminated,
  neverReachedHandler,
  type Tables,
  latestRestartId,
  endingOf,
  hasFailedCleanup,
  hasUnreportedCleanupFailure,
} from "@holdfast/engine";
import {
  ERASED_COMMIT_RESULT,
  errorCatalogue,
  type FailureInfo,
  type InvocationDetail,
  isCommandType,
  MessageType,
  tryDecodeJournalEntry,
  pickFlowControl,
  fromQueueConfig,
  type InvocationEventInfo,
  type InvocationSummary,
  type InvokedBy,
  type JournalEntryInfo,
  redactMessage,
} from "@holdfast/protocol";

import {
  DETAIL_TEXT_MAX,
  truncatePairs,
  truncateForList,
  LIST_TEXT_LENGTH_MAX,
  toIso,
  truncateForDetail,
} from "../../../base/index.ts";
import {
  attemptFailureInfo,
  type EngineAccess,
  failureInfo,
  invocationReleaseName,
  targetText,
  type WaitContext,
  listCallWaits,
  waitReason,
} from "../../../runtime/index.ts";
import { journalPage, JOURNAL_PAGE_MAX } from "../journal/journal-page.ts";
import { formatCalleeTarget } from "../journal/journal-step.ts";
import { previewValue } from "../values/value-preview.ts";

/** The maximum length of each string, and the maximum number of waits shown. */
type DisplayLimits = { readonly lengthMax: number; readonly waitsMax: number };
const LISTED: DisplayLimits = { lengthMax: LIST_TEXT_LENGTH_MAX, waitsMax: 100 };
/** For summaries that a response embeds many times. */
export const BRIEF_SUMMARY: DisplayLimits = { lengthMax: LIST_TEXT_LENGTH_MAX, waitsMax: 5 };
const DETAILED: DisplayLimits = { lengthMax: DETAIL_TEXT_MAX, waitsMax: 1_000 };

const COMMIT_QUESTION_HINT =
  "Compare the transaction with the lost commits, and answer with the action resolve-commit.";

/** Builds the wait context, which includes asking running handlers what they are waiting for. */
export async function loadWaitContext(
  engine: EngineAccess,
  rows: ReadonlyArray<{ readonly id: string; readonly status: string }>,
): Promise<WaitContext> {
  const running = rows.filter(({ status }) => status === "running").map(({ id }) => id);
  return {
    tables: engine.tables,
    now: engine.now(),
    unreachable: new Set(engine.health().deploymentsUnreachable),
    awaited: await engine.queryWaits(running),
  };
}

export function invocationSummary(
  context: WaitContext,
  row: Readonly<Invocation>,
  { lengthMax, waitsMax } = LISTED,
): InvocationSummary {
  const { target } = row;
  const waits = listCallWaits(context, row);
  const reason = waitReason(context, row);
  const ending = endingOf(row);
  const queueing = queueOptionsOf(row);
  const tags = invocationTags(row);
  const deadline = deadlineTimerOf(row);
  const failureHandler = failureHandlerIdOf(row);
  const awaitedCallees = calleeWaitOf(row)?.calls;
  return {
    id: row.id,
    target: targetText(target),
    service: target.service,
    handler: target.handler,
    ...(target.kind === "plain" ? {} : { key: truncateForList(target.key) }),
    ...(target.kind === "run" && { isWorkflowRun: true }),
    ...pickFlowControl(target),
    ...(queueing === undefined ? {} : { queue: fromQueueConfig(queueing) }),
    ...(tags === undefined ? {} : { tags }),
    status: row.status,
    createdAt: toIso(row.createdAt),
    modifiedAt: toIso(row.modifiedAt),
    ...optionalTime("scheduledAt", row.scheduledAt),
    ...optionalTime("startedAt", row.startedAt),
    ...optionalTime("deadline", deadline === undefined ? 0 : timerDueAt(deadline)),
    ...optionalTime("completedAt", row.completedAt),
    ...(row.deployment === undefined ? {} : { deployment: row.deployment }),
    attempt: row.attempt,
    retryCount: row.retryCount,
    ...optionalTime("nextRetryAt", nextRetryTime(context.tables, row)),
    ...lastFailureFields(row, lengthMax),
    ...(reason === undefined ? {} : { reason }),
    ...(waits.length === 0 ? {} : { waitingFor: waits.slice(0, waitsMax) }),
    ...(waits.length > waitsMax ? { waitingForCount: waits.length } : {}),
    ...(row.idempotencyKey === undefined ? {} : { idempotencyKey: truncateForList(row.idempotencyKey) }),
    invokedBy: invokedBy(row),
    ...(row.source.kind === "restart" ? { restartedFrom: row.source.id } : {}),
    ...restartedAsField(row),
    ...(failureHandler === undefined ? {} : { failureHandler }),
    ...outcomeOf(row, lengthMax),
    ...(ending && { ending }),
    ...(hasFailedCleanup(row) && { cleanupFailed: true }),
    ...endedByField(row),
    journalEntries: row.journalLength,
    ...(awaitedCallees ? { waitingForCallees: awaitedCallees } : {}),
    ...(row.cancelledInAttempt > 0 && !hasTimedOut(row) ? { cancelRequested: true } : {}),
  };
}

/** Returns a snapshot as of the call, even though a long journal is read in steps between other work. */
export async function invocationDetail(
  engine: EngineAccess,
  context: WaitContext,
  row: Readonly<Invocation>,
): Promise<InvocationDetail> {
  const summary = invocationSummary(context, row, DETAILED);
  const events = row.events.map(eventInfo);
  const streams = writtenStreamsOf(row)?.map(({ key }) => splitStreamKey(key));
  const release = invocationReleaseName(context.tables, row);
  const rest = {
    ...commitQuestionField(row),
    ...(release === undefined ? {} : { release }),
    ...(row.result?.kind === "value" ? { value: previewValue(row.result.value) } : {}),
    journalKept: row.journalLength > 0,
    journalBytes: row.journalBytes,
    breaks: row.breaks.map(({ why, from, to }) => ({ why, from: toIso(from), ...optionalTime("to", to) })),
    ...(streams === undefined ? {} : { streams }),
    ...optionalTime("retentionUntil", Math.max(row.keptUntil, restartableUntilOf(row) ?? 0)),
  };
  const { lastFailure } = summary;
  const details = new JournalDetailCollector([lastFailure, ...events.map(({ failure }) => failure)]);
  const journal = await journalPage(engine, row, { from: 0, limit: JOURNAL_PAGE_MAX, see: details.see });
  return {
    ...summary,
    ...(lastFailure === undefined ? {} : { lastFailure: details.withEntryIndex(lastFailure) }),
    journal: withCalleeEndings(engine.tables, journal),
    events: events.map((event) =>
      event.failure === undefined ? event : { ...event, failure: details.withEntryIndex(event.failure) },
    ),
    ...rest,
    ...details.found,
  };
}

function outcomeOf(
  { result }: Readonly<Invocation>,
  lengthMax: number,
): Pick<InvocationSummary, "result" | "failure"> {
  if (result === undefined) return {};
  if (result.kind !== "failure") return { result: "success" };
  return { result: "failure", failure: failureInfo(result.failure, lengthMax) };
}

export function restartedAsField(row: Readonly<Invocation>): Pick<InvocationSummary, "restartedAs"> {
  const restart = latestRestartId(row);
  return restart === undefined ? {} : { restartedAs: restart };
}

function invokedBy({ source }: Readonly<Invocation>): InvokedBy {
  switch (source.kind) {
    case "ingress":
      return { kind: "ingress" };
    case "invocation":
    case "restart":
    case "failure":
      return { kind: source.kind, id: source.id };
    case "schedule":
      return { kind: "schedule", name: source.id };
    case "subscription": {
      const [id = "", topic = "", partition = "", offset = ""] = source.id.split("/");
      return { kind: "subscription", id, topic, partition: Number(partition), offset };
    }
    case "outbox":
      return { kind: "outbox", row: source.id };
    case "event": {
      const [name = "", ...id] = source.id.split(" ");
      return { kind: "event", name, eventId: id.join(" ") };
    }
  }
}

function lastFailureFields(
  row: Readonly<Invocation>,
  lengthMax: number,
): Pick<InvocationSummary, "lastFailure" | "hasUnstoredResult" | "hasCommitQuestion"> {
  const failure = lastAttemptFailure(row);
  if (failure === undefined) return {};
  const lastFailure = attemptFailureInfo(failure, lengthMax);
  if (openCommitQuestion(row) !== undefined)
    return { lastFailure: { ...lastFailure, hint: COMMIT_QUESTION_HINT }, hasCommitQuestion: true };
  if (!hasUnstoredResult(row)) return { lastFailure };
  const { hint } = errorCatalogue["step-result-not-stored"];
  return { lastFailure: { ...lastFailure, hint }, hasUnstoredResult: true };
}

/** Omits the fingerprint, because small payloads could be guessed from it. */
function commitQuestionField(row: Readonly<Invocation>): Pick<InvocationDetail, "commitQuestion"> {
  const question = openCommitQuestion(row);
  if (question === undefined) return {};
  const lost = question.lost.map(({ id, invocationId, step, committedAt, evidence, result }) => ({
    id,
    invocationId,
    step,
    committedAt: toIso(Math.max(0, committedAt)),
    evidence,
    ...(result === ERASED_COMMIT_RESULT ? { isErased: true as const } : { result }),
  }));
  const { step, evidence, hasMore } = question;
  return { commitQuestion: { step, evidence, lost, hasMore } };
}

function eventInfo(event: EngineEvent): InvocationEventInfo {
  return {
    at: toIso(event.at),
    kind: event.kind,
    detail: truncateForDetail(redactMessage(event.message, event.code)),
    afterEntry: event.afterEntry,
    ...(event.count > 1 ? { count: event.count } : {}),
    ...(event.kind === "attempt-failed" ? { failure: attemptFailureInfo(event) } : {}),
  };
}

/** Builds an optional time field. A time of 0 omits the field. */
export function optionalTime<Name extends string>(name: Name, time: number): Partial<Record<Name, string>> {
  return time === 0 ? {} : ({ [name]: toIso(time) } as Record<Name, string>);
}

export function endedByField(row: Readonly<Invocation>): Pick<InvocationSummary, "endedBy"> {
  // The error of a cleanup that has failed must remain visible.
  if (!wasTerminated(row) || hasUnreportedCleanupFailure(row)) return {};
  if (endingOf(row) === "killed") return { endedBy: "kill" };
  // A handler that ran without receiving a cancellation has thrown the error of a callee.
  return row.cancelledInAttempt > 0 || neverReachedHandler(row) ? { endedBy: "cancel" } : {};
}

/** Marks the calls whose callees were cancelled or killed. `journal` must start at the first entry. */
function withCalleeEndings(
  tables: Tables,
  journal: readonly JournalEntryInfo[],
): readonly JournalEntryInfo[] {
  return journal.map((entry) => {
    const { invocationId, completedBy = -1 } = entry;
    if (invocationId === undefined || journal[completedBy]?.failure === undefined) return entry;
    const callee = tables.invocations.get(invocationId);
    return callee === undefined ? entry : { ...entry, ...endedByField(callee) };
  });
}

// Collects facts about an invocation's whole journal for the detail view, which shows only the first entries.

const CALLEES_MAX = 10_000;

type Callee = InvocationDetail["callees"][number];

class JournalDetailCollector {
  /** Journal positions by command index, for the commands that a failure refers to. */
  readonly #related = new Map<number, number | undefined>();
  /** Calls, keyed by the id of the completion that carries the callee's id. */
  readonly #calls = new Map<number, Omit<Callee, "id">>();
  readonly #callees: Callee[] = [];
  #headers: InvocationDetail["headers"];
  #callCount = 0;
  #commands = 0;
  #length = 0;

  /** `failures` are the failures that will be passed to `withEntryIndex`. */
  constructor(failures: ReadonlyArray<FailureInfo | undefined>) {
    for (const failure of failures)
      if (failure?.relatedEntry !== undefined) this.#related.set(failure.relatedEntry.index, undefined);
  }

  readonly see = (entry: JournalEntry, index: number): void => {
    const { type } = entry;
    this.#length = index + 1;
    if (isCommandType(type)) {
      if (this.#related.has(this.#commands)) this.#related.set(this.#commands, index);
      this.#commands += 1;
    }
    const isCall = type === MessageType.Call || type === MessageType.OneWayCall;
    if (isCall) this.#callCount += 1;
    const isCallee = type === MessageType.CallInvocationIdCompletion && this.#calls.size > 0;
    if (!isCallee && !(isCall && this.#callCount <= CALLEES_MAX) && type !== MessageType.Input) return;
    const message = tryDecodeJournalEntry(entry);
    if (message === undefined) return;
    if (message.type === MessageType.Input)
      this.#headers = truncatePairs(message.headers, DETAIL_TEXT_MAX).pairs;
    else if ("invocationIdCompletionId" in message) {
      const target = truncateForList(message.name ?? formatCalleeTarget(message));
      this.#calls.set(message.invocationIdCompletionId, { target, entryIndex: index });
    } else if (
      message.type === MessageType.CallInvocationIdCompletion &&
      message.result.kind === "invocation-id"
    ) {
      const call = this.#calls.get(message.completionId);
      if (call !== undefined) this.#callees.push({ id: message.result.id, ...call });
      this.#calls.delete(message.completionId);
    }
  };

  get found(): Pick<InvocationDetail, "callees" | "calleeCount" | "headers"> {
    return {
      callees: this.#callees,
      ...(this.#callCount > CALLEES_MAX ? { calleeCount: this.#callCount } : {}),
      ...(this.#headers === undefined ? {} : { headers: this.#headers }),
    };
  }

  /** Adds the journal position of the related entry to a failure. */
  withEntryIndex(failure: FailureInfo): FailureInfo {
    const { relatedEntry } = failure;
    if (relatedEntry === undefined || this.#length === 0) return failure;
    const entryIndex = this.#related.get(relatedEntry.index) ?? this.#length;
    return { ...failure, relatedEntry: { ...relatedEntry, entryIndex } };
  }
}
