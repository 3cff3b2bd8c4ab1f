/**
 * Restarts a completed invocation as a new one, from the beginning or after a prefix of its journal. The old invocation
 * keeps its outcome. For a workflow, the new invocation becomes the key's run, with the same state and promises. The record
 * specifies which results to omit from the prefix and which keys to keep. The server computes both
 * (`server/src/admin/operations/restart`).
 */
import { decodeMessage, isCommandType, MessageType } from "@holdfast/protocol";

import { must } from "../assert.ts";
import type { ApplyOutcome } from "../effect.ts";
import type { PlannedRestart, RestartRecord } from "../log-record.ts";
import type { Invocation, JournalEntry } from "../rows.ts";
import { isDetachedInvocation } from "../rules/calls/call-cancellation-modes.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { recordInvocationEvent } from "../rules/core/invocation-events.ts";
import { originOf, withOrigin } from "../rules/core/origins.ts";
import { runToCompletion, ROW_READ_COST, type PausableWork } from "../rules/core/pausable-work.ts";
import { rejectNoSuchCall, rejectRecord } from "../rules/core/rejections.ts";
import { setEventPositions, markAsSent, setQueueOptions } from "../rules/core/request-fields.ts";
import { extractTags } from "../rules/core/tags.ts";
import { checkCanRunOnDeployment } from "../rules/deployments/deployments.ts";
import { rejectOldRestateRestart, checkRestateVersion } from "../rules/deployments/restate-compatibility.ts";
import { newestSchemaVersionStamp } from "../rules/deployments/schema-stamp.ts";
import { pinInvocation } from "../rules/dispatch/attempt-start.ts";
import { rejectWrongPartition } from "../rules/dispatch/call-partitioning.ts";
import { editObject } from "../rules/dispatch/object-locks.ts";
import { pinToRequestedDeployment } from "../rules/dispatch/undelivered-attempts.ts";
import { setUndoneEvents } from "../rules/events/undone-events.ts";
import { countCancelSignal, isCancelSignal } from "../rules/journal/cancel-signal.ts";
import { latestWorkflowRun } from "../rules/journal/durable-promises.ts";
import { callEventsStartPosition } from "../rules/journal/event-waits.ts";
import { addToJournal, markSignalInRow } from "../rules/journal/journal.ts";
import { rejectIfRepliesPending } from "../rules/journal/late-partition-replies.ts";
import { startOrScheduleCall } from "../rules/lifecycle/admission.ts";
import { watchCancelEvents } from "../rules/lifecycle/cancel-on-event.ts";
import { continueOriginal } from "../rules/lifecycle/continuations.ts";
import { newInvocation } from "../rules/lifecycle/new-invocation.ts";
import { recordDiscard } from "../rules/lifecycle/record-ending.ts";
import { isAbortedRestart, latestRestartId } from "../rules/restarts/restart-chain.ts";
import {
  markJournalCopied,
  markJournalPartial,
  markEditedRestart,
} from "../rules/restarts/restart-fields.ts";
import { unmarkOutdatedRestart } from "../rules/restarts/unhandled-failures.ts";
import { retainListForJournal, setListReadBytes } from "../rules/streams/state-lists.ts";
import type { Tables } from "../tables/tables.ts";
import { isRestartFromBeginning, buildRestartJournal, type RestartJournal } from "./restart-journal.ts";
import { canRestartReopenWait, reopenWaitForRestart } from "./restart-pending-commands.ts";
import { inheritSignals } from "./restart-signals.ts";

type RestartPlanFields = Pick<PlannedRestart, "continuation" | "undoneEvents">;

export function applyRestartRecord(
  context: ApplyContext,
  record: RestartRecord,
  planned: RestartPlanFields = {},
): ApplyOutcome {
  const known = context.tables.invocations.get(record.id);
  const kept =
    known === undefined ? rejectNoSuchCall(record.id) : initialJournal(context.tables, known, record);
  if (known === undefined || "ok" in kept) return kept as ApplyOutcome;
  createRestartedCall(context, known, record, kept, planned);
  return { ok: true, detail: { id: record.newId } };
}

/** Creates the new invocation. If `isPartial` is true, later records append the rest of its initial journal. */
export function createRestartedCall(
  context: ApplyContext,
  known: Readonly<Invocation>,
  record: RestartRecord,
  kept: RestartJournal,
  { isPartial = false, continuation, undoneEvents }: RestartPlanFields & { readonly isPartial?: boolean },
): Invocation {
  const entries = record.input === undefined ? kept.entries : withInput(context, known, kept, record.input);
  const row: Invocation = {
    ...newInvocation(context, {
      id: record.newId,
      target: known.target,
      source: { kind: "restart", id: record.id },
      idempotencyKey: undefined,
      // A repeated request still has the input from before an edit.
      inputHash: record.input === undefined || continuation !== undefined ? known.inputHash : 0,
      inherited: record.carryOver?.inherited,
      extras: withOrigin(context.tables, undefined, () => originOf(known)),
    }),
    // Keep the old seed if any commands are kept, because they can depend on the handler's random numbers.
    seedId: record.fromCommand === 0 ? (record.carryOver?.inherited.seedId ?? record.newId) : known.seedId,
    restateVersion: record.fromCommand === 0 ? 0 : known.restateVersion,
  };
  const tags = record.input === undefined ? known.extras?.tags : undefined;
  extractTags(context.tables, row, must(entries[0], "input").body, tags);
  context.tables.invocations.insert(record.newId, row, true);
  inheritOptions(context, known, row, record);
  if (undoneEvents !== undefined) setUndoneEvents(row, undoneEvents);
  if (continuation !== undefined) continueOriginal(context, known, row, continuation);
  context.watcher?.created(row);
  unmarkOutdatedRestart(context, known);
  if (row.target.kind === "run") editObject(context.tables, row.target).runId = row.id;
  const isEdited = (record.input ?? record.result) !== undefined;
  if (isPartial) markJournalPartial(row, isEdited);
  copyJournalEntries(context, row, entries);
  if (row.inherited?.state !== undefined) {
    if (isEdited) markEditedRestart(row);
    if (!isPartial) markJournalCopied(row);
  }
  if (record.deployment !== undefined) {
    pinInvocation(context, row, record.deployment);
    pinToRequestedDeployment(context, row);
  }
  row.modifiedAt = context.at;
  for (const command of kept.unanswered.values()) reopenWaitForRestart(context, row, command);
  // Restarting a cancelled delayed send keeps its original start time.
  startOrScheduleCall(
    context,
    row,
    known.attempt === 0 && context.tables.hasBehavior("restartKeepsStartTime") ? known.scheduledAt : 0,
  );
  inheritSignals(context, known, row);
  if (context.tables.hasBehavior("restartEvent")) {
    const old = context.tables.invocations.edit(known.id);
    recordInvocationEvent(context, old, "restarted", record.newId, `Restarted as ${record.newId}`);
  }
  return row;
}

function inheritOptions(
  context: ApplyContext,
  known: Readonly<Invocation>,
  row: Invocation,
  record: RestartRecord,
): void {
  // Without an event so far, the creation time of the restart is an equally good start.
  if (context.tables.events.log.position > 0)
    setEventPositions(row, callEventsStartPosition(known), known.extras?.eventsSeen);
  if (record.fromCommand > 0 && known.extras?.lists !== undefined) {
    for (const list of known.extras.lists) retainListForJournal(context, row, list);
    setListReadBytes(row, known.extras.listBytes);
  }
  if (context.tables.hasBehavior("callOwnership") && isDetachedInvocation(known)) markAsSent(row);
  const timeoutMs = known.extras?.queueing?.timeoutMs;
  if (timeoutMs !== undefined) setQueueOptions(row, { timeoutMs });
  // No stored event follows the cutoff of a restart, so this never cancels it.
  watchCancelEvents(context, row, known.extras?.cancelKey?.key ?? known.extras?.queueing?.group);
}

export function copyJournalEntries(
  context: ApplyContext,
  row: Invocation,
  entries: readonly JournalEntry[],
): void {
  for (const entry of entries) {
    addToJournal(row, { ...entry, attempt: 0 });
    if (isCommandType(entry.type)) row.commandCount += 1;
    // In `settledSignals`, a cancellation would count as held back, and would be delivered again.
    else if (!isCancelSignal(entry) || !context.tables.hasBehavior("restartDeliversCancelOnce"))
      countSignal(context, row, entry);
    if (isCancelSignal(entry)) countCancelSignal(context, row);
    if (entry.deployment !== "") row.recordedOn = entry.deployment;
  }
}

export function dryRunRestartRecord(tables: Tables, record: RestartRecord): ApplyOutcome {
  const known = tables.invocations.get(record.id);
  const kept = known === undefined ? rejectNoSuchCall(record.id) : initialJournal(tables, known, record);
  return "ok" in kept ? kept : { ok: true, detail: { id: record.newId } };
}

/** Returns the new invocation's initial journal, or a rejection. */
function initialJournal(
  tables: Tables,
  known: Readonly<Invocation>,
  record: RestartRecord,
): RestartJournal | ApplyOutcome {
  const rejection = checkRestartAllowed(tables, known, record);
  if (rejection !== undefined) return rejection;
  if (isRestartFromBeginning(record)) return { entries: tables.journal(known, 1), unanswered: new Map() };
  return runToCompletion(checkedRestartJournal(tables, tables.journal(known), record));
}

/** Like `buildRestartJournal`, but also rejects the restart if a kept command could never get a result. */
export function* checkedRestartJournal(
  tables: Tables,
  journal: readonly JournalEntry[],
  record: RestartRecord,
): PausableWork<RestartJournal | ApplyOutcome> {
  const kept = yield* buildRestartJournal(journal, record);
  if ("ok" in kept) return kept;
  for (const command of kept.unanswered.values()) {
    yield ROW_READ_COST;
    if (tables.hasBehavior("restartKeepsPendingCommands") && canRestartReopenWait(tables, command)) continue;
    return rejectRecord(
      "restart-point-invalid",
      `Command ${command.index} has no result in the journal: restart from an earlier command`,
    );
  }
  return kept;
}

/** Performs the checks that do not read the journal. */
export function checkRestartAllowed(
  tables: Tables,
  known: Readonly<Invocation>,
  record: RestartRecord,
): ApplyOutcome | undefined {
  if (known.status !== "completed") {
    return {
      ok: false,
      code:
        known.status === "scheduled" || known.status === "queued"
          ? "invocation-not-started"
          : "invocation-not-completed",
      message: `The invocation ${known.id} is ${known.status}: only completed invocations can be restarted`,
    };
  }
  // The restart would adopt callees that are about to be stopped.
  if (isCancelSpreading(tables, known)) {
    return rejectRecord(
      "invocation-not-completed",
      `The callees of ${known.id} are still being cancelled or killed: retry in a few seconds`,
    );
  }
  const misplaced = rejectIfRepliesPending(known) ?? rejectWrongPartition(tables, record.newId);
  if (misplaced !== undefined) return { ok: false, ...misplaced };
  if (known.extras?.partial !== undefined) {
    return rejectRecord("restart-unsupported", abortedMessage(tables, known));
  }
  const replaced = known.target.kind === "run" ? rejectReplacedRun(tables, known) : undefined;
  if (replaced !== undefined) return replaced;
  if (known.journalLength === 0) {
    return rejectRecord(
      "journal-gone",
      `The journal of ${known.id} has been removed, so its input is no longer available`,
    );
  }
  if (record.result !== undefined && record.fromCommand === 0)
    return rejectRecord("restart-point-invalid", "Command 0 is the input, which has no result");
  if (record.fromCommand >= known.commandCount) {
    return rejectRecord(
      "restart-point-invalid",
      `Command ${record.fromCommand} does not exist: the journal of ${known.id} has commands 0 to ${known.commandCount - 1}`,
    );
  }
  return rejectCode(tables, known, record);
}

function abortedMessage({ invocations }: Tables, { id, source, extras }: Readonly<Invocation>): string {
  const why =
    extras?.isOutdated === true
      ? "did not run, because its state had changed"
      : "was stopped before its journal was fully copied";
  if (invocations.get(source.id) === undefined)
    return `${id} ${why}, and its original ${source.id} is no longer retained`;
  return `${id} ${why}: restart ${source.id} instead${extras?.partial === "edited" ? ", with the same edit" : ""}`;
}

/** Rejects a restart that its SDK or deployment cannot run. */
function rejectCode(
  tables: Tables,
  known: Readonly<Invocation>,
  record: RestartRecord,
): ApplyOutcome | undefined {
  const restateVersion = record.fromCommand === 0 ? 0 : known.restateVersion;
  const unseeded = rejectOldRestateRestart(known.id, restateVersion);
  if (unseeded !== undefined) return unseeded;
  const { deployment } = record;
  if (deployment !== undefined)
    return checkCanRunOnDeployment(tables, deployment, { target: known.target, restateVersion });
  // Do not check here that the handler exists. If the newest deployment no longer has the handler, the first attempt fails
  // with an error that says so.
  return checkRestateVersion(tables, tables.service(known.target.service)?.deployment, restateVersion);
}

/** Returns true while a cancellation or a kill has yet to reach callees that a restart of the invocation would wait for. */
export function isCancelSpreading({ tasks }: Tables, known: Readonly<Invocation>): boolean {
  const restart = latestRestartId(known);
  return tasks.isPropagating(known.id) || (restart !== undefined && tasks.isPropagating(restart));
}

/** Only the newest run of a workflow can be restarted, because a key has one run at a time. */
function rejectReplacedRun(tables: Tables, known: Readonly<Invocation>): ApplyOutcome | undefined {
  const { service, key } = known.target;
  if (!tables.hasBehavior("workflowRestart"))
    return rejectRecord("restart-unsupported", "A workflow runs once per key");
  const newest = latestWorkflowRun(tables, known.target);
  if (newest === undefined || newest.id === known.id) return undefined;
  if (isAbortedRestart(newest) && newest.source.id === known.id) return undefined;
  return rejectRecord(
    "restart-unsupported",
    `${known.id} was already restarted: the current run of ${service}/${key} is ${newest.id}`,
  );
}

function withInput(
  context: ApplyContext,
  { target }: Readonly<Invocation>,
  { entries }: RestartJournal,
  body: Uint8Array,
): readonly JournalEntry[] {
  return entries.with(0, {
    ...must(entries[0], "input"),
    body,
    cause: newestSchemaVersionStamp(context.tables, target),
  });
}

/** Counts a kept signal as if it had been sent to the new invocation. */
function countSignal({ tables }: ApplyContext, row: Invocation, entry: JournalEntry): void {
  const message = decodeMessage(entry.type, entry.body);
  if (message.type !== MessageType.Signal) return;
  markSignalInRow(row, message);
  recordDiscard(tables, row, message);
}
