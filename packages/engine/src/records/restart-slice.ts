/**
 * Applies one slice of a large restart. The server plans each slice (`server/src/admin/operations/restart/sliced-restart.ts`).
 *
 * 1. The first slice creates the new invocation with only its input, and stores the plan. The invocation takes its lock or
 *    its workflow key, but `extras.partial` prevents an attempt.
 * 2. Each further slice appends a part of the journal, restarts the callees of that part, and waits for them. A callee is
 *    therefore never restarted without a caller that receives its result and propagates a cancellation to it.
 * 3. New notifications must follow all copied entries, because a replay depends on their order. They are buffered, and the
 *    last slices append them. The slice that empties the buffer starts the first attempt.
 *
 * If the invocation ends first, the remaining slices discard the buffer, except for its signals (`restart-signals.ts`).
 */
import { decodeMessage, MessageType, type Command, type Failure } from "@holdfast/protocol";

import { assert, must } from "../assert.ts";
import type { ApplyOutcome } from "../effect.ts";
import { withMember } from "../empty-collections.ts";
import type { PlannedRestart, RestartJournalPart, RestartSliceRecord } from "../log-record.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { lateSignalsVersion } from "../rules/core/late-signal-fields.ts";
import { rejectRecord } from "../rules/core/rejections.ts";
import { workBudgetPerRecord } from "../rules/core/work-budget.ts";
import { restartBlocker } from "../rules/dispatch/held-restarts.ts";
import { startAttempt } from "../rules/dispatch/next-attempt.ts";
import { completeCommand, addToJournal, forceAddEntry } from "../rules/journal/journal.ts";
import { overtakingStop } from "../rules/lifecycle/repair-need.ts";
import { latestRestartId } from "../rules/restarts/restart-chain.ts";
import { markJournalCopied, unmarkJournalPartial } from "../rules/restarts/restart-fields.ts";
import { toObjectRowKey, type Tables } from "../tables/tables.ts";
import { waitForCallee } from "./attempt-messages/call.ts";
import { joinCrossPartitionCallee } from "./attempt-messages/cross-partition-call.ts";
import { reopenWaitForRestart } from "./restart-pending-commands.ts";
import { isUserSignal } from "./restart-signals.ts";
import {
  copyJournalEntries,
  createRestartedCall,
  dryRunRestartRecord,
  checkRestartAllowed,
  applyRestartRecord,
} from "./restart.ts";

/** The number of buffered notifications per unit of a record's budget, and the size at which a slice stops taking more. */
const DRAINED_PER_UNIT = 5;
const DRAINED_BYTES = 4 * 1024 * 1024;

const STALE: ApplyOutcome = rejectRecord(
  "state-version-conflict",
  "An invocation or its state has changed since the restart was planned",
);

const CALLEE_REMOVED: Failure = {
  code: 404,
  message: "The callee was removed while its caller was being restarted",
};

export function applyRestartSlice(
  context: ApplyContext,
  { restarts, part }: RestartSliceRecord,
): ApplyOutcome {
  const { tables } = context;
  if (part !== undefined && !isNext(tables, part)) return STALE;
  const created = new Set<string>();
  for (const restart of restarts) {
    if (!isApplicable(tables, restart, created)) return STALE;
    created.add(restart.record.newId);
  }
  for (const restart of restarts) applyPlanned(context, restart);
  if (part === undefined) return { ok: true };
  if (part.entries.length === 0) drain(context, part.id);
  else append(context, part);
  return { ok: true };
}

/** Returns false for a duplicate, and for entries that were proposed before the invocation was stopped. */
function isNext(tables: Tables, { id, position, entries }: RestartJournalPart): boolean {
  if (!tables.restarts.ids.includes(id)) return false;
  const row = tables.inFlight(id);
  return row === undefined ? entries.length === 0 : row.journalLength === position;
}

/** `created` holds the IDs of the invocations that the slice creates before this one. */
function isApplicable(
  tables: Tables,
  { record, expected, sliced, continuation }: PlannedRestart,
  created: ReadonlySet<string>,
): boolean {
  const known = tables.invocations.get(record.id);
  if (known?.createdAt !== expected.createdAt || (latestRestartId(known) ?? "") !== expected.restart)
    return false;
  if (known.extras?.outcomesVersion !== expected.outcomesVersion) return false;
  if (lateSignalsVersion(known) !== expected.lateSignalsVersion) return false;
  const object = known.target.kind === "plain" ? undefined : tables.objects.get(toObjectRowKey(known.target));
  if (expected.stateVersion !== undefined && expected.stateVersion !== (object?.stateVersion ?? 0))
    return false;
  if (expected.needsLock && object?.holder !== undefined) return false;
  if (expected.needsLock && continuation !== undefined && restartBlocker(tables, known) !== undefined)
    return false;
  if (expected.isStillWanted === true && overtakingStop(tables, known) !== undefined) return false;
  if (sliced !== undefined) return checkRestartAllowed(tables, known, record) === undefined;
  const { carryOver } = record;
  if (carryOver === undefined) return dryRunRestartRecord(tables, record).ok;
  const callees = carryOver.callees.filter(([, id]) => !created.has(id));
  return dryRunRestartRecord(tables, { ...record, carryOver: { ...carryOver, callees } }).ok;
}

function applyPlanned(context: ApplyContext, restart: PlannedRestart): void {
  const { record, sliced } = restart;
  if (sliced === undefined) {
    assert(
      applyRestartRecord(context, record, restart).ok,
      `the checked restart of ${record.id} was rejected`,
    );
    return;
  }
  const known = must(context.tables.invocations.get(record.id), "restarted invocation");
  const input = must(context.tables.journalPart(known, 0).entries[0], "input");
  context.tables.restarts.add(restart);
  const kept = { entries: [input], unanswered: new Map() };
  const row = createRestartedCall(context, known, record, kept, { ...restart, isPartial: true });
  for (const index of sliced.signals) row.settledSignals = withMember(row.settledSignals, index);
}

function append(context: ApplyContext, { id, entries, calls, waits }: RestartJournalPart): void {
  const row = context.tables.invocations.edit(id);
  copyJournalEntries(context, row, entries);
  row.modifiedAt = context.at;
  for (const index of waits) {
    const { type, body } = must(entries[index], "kept command");
    reopenWaitForRestart(context, row, { command: decodeMessage(type, body) as Command, callee: undefined });
  }
  for (const [completionId, calleeId] of calls) {
    if (joinCrossPartitionCallee(context, row, completionId, calleeId)) continue;
    const callee = context.tables.invocations.get(calleeId);
    if (callee !== undefined) waitForCallee({ context, row }, completionId, callee);
    else
      completeCommand(context, row, MessageType.CallCompletion, completionId, {
        kind: "failure",
        failure: CALLEE_REMOVED,
      });
  }
}

function drain(context: ApplyContext, id: string): void {
  const { tables } = context;
  const entries = tables.restarts.drain(
    id,
    DRAINED_PER_UNIT * workBudgetPerRecord(tables.settings),
    DRAINED_BYTES,
  );
  if ((tables.invocations.get(id)?.journalLength ?? 0) === 0) return;
  const row = tables.invocations.edit(id);
  const signals = tables.hasBehavior("signalsDuringRestartCopy") ? entries.filter(isUserSignal) : [];
  if (signals.length > 0 || row.inherited?.state !== undefined) markJournalCopied(row);
  if (row.status === "completed") {
    for (const entry of signals) forceAddEntry(row, entry);
    return;
  }
  for (const entry of entries) addToJournal(row, entry);
  row.modifiedAt = context.at;
  if (tables.restarts.ids.includes(id)) return;
  unmarkJournalPartial(row);
  // In any other status, the invocation is still waiting for its lock or its start time.
  if (row.status === "ready" && row.extras?.isHeld !== true) startAttempt(context, row);
}
