/**
 * Restarts a completed invocation as a new one, from the beginning or after a prefix of its journal. The old invocation
 * keeps its outcome. For a workflow, the new invocation becomes the key's run, with the same state and promises. The record
 * specifies which results to omit from the prefix and which keys to keep. The server computes both
 * (`server/src/admin/restart`).
 */
import { decodeMessage, isCommandType, MessageType } from "@holdfast/protocol";

import { must } from "../assert.ts";
import type { Outcome } from "../effect.ts";
import type { RestartRecord } from "../record.ts";
import type { Invocation, JournalEntry } from "../rows.ts";
import { begin } from "../rules/admission.ts";
import { pin } from "../rules/attempt-start.ts";
import { isDetached } from "../rules/call-ownership.ts";
import { refuseMisplaced } from "../rules/call-placement.ts";
import { watchCancelEvents } from "../rules/cancel-on.ts";
import { countCancel, isCancel } from "../rules/cancel-signal.ts";
import { refuseDeployment } from "../rules/deployments.ts";
import { startPosition } from "../rules/event-waits.ts";
import { addEvent, newEvent } from "../rules/events.ts";
import { setExtras, type Fold } from "../rules/fold.ts";
import { isAbortedRestart, restartOf } from "../rules/identity.ts";
import { appendEntry, noteSignal } from "../rules/journal.ts";
import { refuseUnconfirmed } from "../rules/late-replies.ts";
import { holdList } from "../rules/lists.ts";
import { editObject } from "../rules/locks.ts";
import { newInvocation } from "../rules/new-invocation.ts";
import { runOf } from "../rules/promises.ts";
import { notFound } from "../rules/refusals.ts";
import { refuseUnseeded, refuseVersion } from "../rules/restate.ts";
import { newestSchemaStamp } from "../rules/schema-stamp.ts";
import { pickTags } from "../rules/tags.ts";
import { unmarkOutdatedRestart } from "../rules/unhandled-failures.ts";
import { keepRequestedDeployment } from "../rules/unreached.ts";
import { finish, ROW_COST, type Work } from "../rules/work.ts";
import type { Tables } from "../tables/tables.ts";
import { keepsOnlyInput, keptJournal, type Kept } from "./restart-journal.ts";
import { markEndOfCopy, takeOverSignals } from "./restart-signals.ts";
import { canWaitAgain, waitAgain } from "./restart-waits.ts";

export function restartInvocation(fold: Fold, record: RestartRecord): Outcome {
  const known = fold.tables.invocations.get(record.id);
  const kept = known === undefined ? notFound(record.id) : keptFor(fold.tables, known, record);
  if (known === undefined || "ok" in kept) return kept as Outcome;
  createRestart(fold, known, record, kept);
  return { ok: true, detail: { id: record.newId } };
}

/** Creates the new invocation. If `isPartial` is true, later records append the rest of its initial journal. */
export function createRestart(
  fold: Fold,
  known: Readonly<Invocation>,
  record: RestartRecord,
  kept: Kept,
  isPartial = false,
): Invocation {
  const entries = record.input === undefined ? kept.entries : withInput(fold, known, kept, record.input);
  const row: Invocation = {
    ...newInvocation(fold, {
      id: record.newId,
      target: known.target,
      source: { kind: "restart", id: record.id },
      idempotencyKey: undefined,
      inputHash: record.input === undefined ? known.inputHash : 0,
      inherited: record.carryOver?.inherited,
    }),
    // Keep the old seed if any commands are kept, because they can depend on the handler's random numbers.
    seedId: record.fromCommand === 0 ? (record.carryOver?.inherited.seedId ?? record.newId) : known.seedId,
    restateVersion: record.fromCommand === 0 ? 0 : known.restateVersion,
  };
  const tags = record.input === undefined ? known.extras?.tags : undefined;
  pickTags(fold.tables, row, must(entries[0], "input").body, tags);
  fold.tables.invocations.insert(record.newId, row, true);
  // Without an event so far, the creation time of the restart is an equally good start.
  if (fold.tables.events.log.position > 0)
    setExtras(row, { eventsAfter: startPosition(known), eventsSeen: known.extras?.eventsSeen });
  if (record.fromCommand > 0 && known.extras?.lists !== undefined) {
    for (const list of known.extras.lists) holdList(fold, row, list);
    setExtras(row, { listBytes: known.extras.listBytes });
  }
  if (fold.tables.hasBehavior("callOwnership") && isDetached(known)) setExtras(row, { isSent: true });
  const timeoutMs = known.extras?.queueing?.timeoutMs;
  if (timeoutMs !== undefined) setExtras(row, { queueing: { timeoutMs } });
  // No stored event follows the cutoff of a restart, so this never cancels it.
  watchCancelEvents(fold, row, known.extras?.cancelKey?.key ?? known.extras?.queueing?.group);
  fold.watcher?.created(row);
  unmarkOutdatedRestart(fold, known);
  if (row.target.kind === "run") editObject(fold.tables, row.target).runId = row.id;
  const isEdited = (record.input ?? record.result) !== undefined;
  if (isPartial) setExtras(row, { partial: isEdited ? "edited" : "copy" });
  appendKept(fold, row, entries);
  if (row.inherited?.state !== undefined) {
    if (isEdited) setExtras(row, { isEdited });
    if (!isPartial) markEndOfCopy(row);
  }
  if (record.deployment !== undefined) {
    pin(fold, row, record.deployment);
    keepRequestedDeployment(fold, row);
  }
  row.modifiedAt = fold.at;
  for (const command of kept.unanswered.values()) waitAgain(fold, row, command);
  // Restarting a cancelled delayed send keeps its original start time.
  begin(
    fold,
    row,
    known.attempt === 0 && fold.tables.hasBehavior("restartKeepsStartTime") ? known.scheduledAt : 0,
  );
  takeOverSignals(fold, known, row);
  if (fold.tables.hasBehavior("restartEvent")) {
    const old = fold.tables.invocations.edit(known.id);
    addEvent(old, newEvent(fold, old, "restarted", record.newId, `Restarted as ${record.newId}`));
  }
  return row;
}

export function appendKept(fold: Fold, row: Invocation, entries: readonly JournalEntry[]): void {
  for (const entry of entries) {
    appendEntry(row, { ...entry, attempt: 0 });
    if (isCommandType(entry.type)) row.commandCount += 1;
    // In `settledSignals`, a cancellation would count as held back, and would be delivered again.
    else if (!isCancel(entry) || !fold.tables.hasBehavior("restartDeliversCancelOnce"))
      countSignal(row, entry);
    if (isCancel(entry)) countCancel(fold, row);
    if (entry.deployment !== "") row.recordedOn = entry.deployment;
  }
}

export function previewRestart(tables: Tables, record: RestartRecord): Outcome {
  const known = tables.invocations.get(record.id);
  const kept = known === undefined ? notFound(record.id) : keptFor(tables, known, record);
  return "ok" in kept ? kept : { ok: true, detail: { id: record.newId } };
}

/** Returns the new invocation's initial journal, or a rejection. */
function keptFor(tables: Tables, known: Readonly<Invocation>, record: RestartRecord): Kept | Outcome {
  const refusal = refuseRestart(tables, known, record);
  if (refusal !== undefined) return refusal;
  if (keepsOnlyInput(record)) return { entries: tables.journal(known, 1), unanswered: new Map() };
  return finish(checkedJournal(tables, tables.journal(known), record));
}

/** Like `keptJournal`, but also rejects the restart if a kept command could never get a result. */
export function* checkedJournal(
  tables: Tables,
  journal: readonly JournalEntry[],
  record: RestartRecord,
): Work<Kept | Outcome> {
  const kept = yield* keptJournal(journal, record);
  if ("ok" in kept) return kept;
  for (const command of kept.unanswered.values()) {
    yield ROW_COST;
    if (tables.hasBehavior("restartKeepsPendingCommands") && canWaitAgain(tables, command)) continue;
    return {
      ok: false,
      code: "restart-point-invalid",
      message: `Command ${command.index} has no result in the journal: restart from an earlier command`,
    };
  }
  return kept;
}

/** Performs the checks that do not read the journal. */
export function refuseRestart(
  tables: Tables,
  known: Readonly<Invocation>,
  record: RestartRecord,
): Outcome | undefined {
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
  if (isBeingStopped(tables, known)) {
    return {
      ok: false,
      code: "invocation-not-completed",
      message: `The callees of ${known.id} are still being cancelled or killed: retry in a few seconds`,
    };
  }
  const misplaced = refuseUnconfirmed(known) ?? refuseMisplaced(tables, record.newId);
  if (misplaced !== undefined) return { ok: false, ...misplaced };
  if (known.extras?.partial !== undefined) {
    return {
      ok: false,
      code: "restart-unsupported",
      message: abortedMessage(tables, known),
    };
  }
  const replaced = known.target.kind === "run" ? refuseReplacedRun(tables, known) : undefined;
  if (replaced !== undefined) return replaced;
  if (known.journalLength === 0) {
    return {
      ok: false,
      code: "journal-gone",
      message: `The journal of ${known.id} has been removed, so its input is no longer available`,
    };
  }
  if (record.result !== undefined && record.fromCommand === 0)
    return {
      ok: false,
      code: "restart-point-invalid",
      message: "Command 0 is the input, which has no result",
    };
  if (record.fromCommand >= known.commandCount) {
    return {
      ok: false,
      code: "restart-point-invalid",
      message: `Command ${record.fromCommand} does not exist: the journal of ${known.id} has commands 0 to ${known.commandCount - 1}`,
    };
  }
  return refuseCode(tables, known, record);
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
function refuseCode(tables: Tables, known: Readonly<Invocation>, record: RestartRecord): Outcome | undefined {
  const restateVersion = record.fromCommand === 0 ? 0 : known.restateVersion;
  const unseeded = refuseUnseeded(known.id, restateVersion);
  if (unseeded !== undefined) return unseeded;
  const { deployment } = record;
  if (deployment !== undefined)
    return refuseDeployment(tables, deployment, { target: known.target, restateVersion });
  // Do not check here that the handler exists. If the newest deployment no longer has the handler, the first attempt fails
  // with an error that says so.
  return refuseVersion(tables, tables.service(known.target.service)?.deployment, restateVersion);
}

/** Returns true while a cancellation or a kill has yet to reach callees that a restart of the invocation would wait for. */
export function isBeingStopped({ tasks }: Tables, known: Readonly<Invocation>): boolean {
  const restart = restartOf(known);
  return tasks.isPropagating(known.id) || (restart !== undefined && tasks.isPropagating(restart));
}

/** Only the newest run of a workflow can be restarted, because a key has one run at a time. */
function refuseReplacedRun(tables: Tables, known: Readonly<Invocation>): Outcome | undefined {
  const { service, key } = known.target;
  if (!tables.hasBehavior("workflowRestart"))
    return { ok: false, code: "restart-unsupported", message: "A workflow runs once per key" };
  const newest = runOf(tables, known.target);
  if (newest === undefined || newest.id === known.id) return undefined;
  if (isAbortedRestart(newest) && newest.source.id === known.id) return undefined;
  return {
    ok: false,
    code: "restart-unsupported",
    message: `${known.id} was already restarted: the current run of ${service}/${key} is ${newest.id}`,
  };
}

function withInput(
  fold: Fold,
  { target }: Readonly<Invocation>,
  { entries }: Kept,
  body: Uint8Array,
): readonly JournalEntry[] {
  return entries.with(0, {
    ...must(entries[0], "input"),
    body,
    cause: newestSchemaStamp(fold.tables, target),
  });
}

/** Counts a kept signal as if it had been sent to the new invocation. */
function countSignal(row: Invocation, entry: JournalEntry): void {
  const message = decodeMessage(entry.type, entry.body);
  if (message.type === MessageType.Signal) noteSignal(row, message);
}
