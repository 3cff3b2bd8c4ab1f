/**
 * Finds the invocations that a Restate SDK handler created, because killing the handler also terminates them. Only the
 * journal lists them, so a long journal is read in slices.
 */
import { decodeMessage, MessageType } from "@holdfast/protocol";

import { must } from "../../assert.ts";
import type { Task } from "../../deferred-task-rows.ts";
import type { Invocation } from "../../rows.ts";
import type { Tables } from "../../tables/tables.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { deferTasks } from "../core/deferred-tasks.ts";
import { forgetLateSignals } from "../core/late-signal-fields.ts";
import { usesRestateSdk } from "../deployments/restate-compatibility.ts";
import { setRestartableUntil } from "../restarts/failure-retention.ts";
import { clearOperatorOutcomes } from "../restarts/operator-outcomes.ts";
import { reportExpiringFailure, unmarkUnhandledFailure } from "../restarts/unhandled-failures.ts";
import { dropInvocationListRefs } from "../streams/state-lists.ts";
import { toKillTasks } from "./call-tree.ts";

/** The number of entries that one `read-journal` task covers. Stored tasks depend on this value. */
const READ_ENTRIES = 1_000;

/** The subject of `read-journal` tasks. It is not the invocation's id, because the tasks must survive its completion. */
export function readJournalTaskKey(id: string): string {
  return `journal/${id}`;
}

/** Returns false if `creator` only joined the invocation through an idempotency key. */
export function isCreatedByCall(row: Readonly<Invocation> | undefined, creator: string): boolean {
  return row?.source.kind === "invocation" && row.source.id === creator;
}

export function needsKillJournalScan(row: Readonly<Invocation>): boolean {
  return usesRestateSdk(row) && row.journalLength > READ_ENTRIES;
}

/** Returns the targets of a Restate handler's requests that have no reply yet, and that its journal therefore lacks. */
export function unconfirmedCallees(tables: Tables, row: Readonly<Invocation>): string[] {
  if (!usesRestateSdk(row) || tables.partitions.placement === undefined) return [];
  return [...row.open.values()].filter(({ kind }) => kind === "remote").map(({ detail }) => detail);
}

/** Returns the targets of a Restate handler's calls and sends in the entries `from <= index < to`. */
export function journaledCallees(
  tables: Tables,
  row: Readonly<Invocation>,
  from = 0,
  to: number = row.journalLength,
): string[] {
  if (!usesRestateSdk(row)) return [];
  const ids: string[] = [];
  for (let index = from; index < to;) {
    const { first, entries } = tables.journalPart(row, index);
    for (const { type, body } of entries.slice(index - first, to - first)) {
      if (type !== MessageType.CallInvocationIdCompletion) continue;
      const message = decodeMessage(type, body);
      if ("result" in message && message.result.kind === "invocation-id") ids.push(message.result.id);
    }
    index = first + entries.length;
  }
  return ids;
}

export function calleeKillTasks(tables: Tables, row: Readonly<Invocation>): Task[] {
  const tasks = toKillTasks("kill-created", row.id, unconfirmedCallees(tables, row));
  if (!needsKillJournalScan(row))
    return toKillTasks("kill-created", row.id, journaledCallees(tables, row)).concat(tasks);
  for (let number = 0; number < row.journalLength; number += READ_ENTRIES)
    tasks.push({ kind: "read-journal", subject: readJournalTaskKey(row.id), source: row.id, number });
  return tasks;
}

/** Runs a `read-journal` task, and returns the tasks that replace it. */
export function runKillJournalScanTask(tables: Tables, { source, number }: Task): Task[] {
  const row = must(tables.invocations.get(source), "killed invocation");
  const to = Math.min(number + READ_ENTRIES, row.journalLength);
  return toKillTasks("kill-created", source, journaledCallees(tables, row, number, to));
}

/** Removes a journal. If a kill still needs parts of the journal, reads them first. */
export function removeJournal(context: ApplyContext, id: string): void {
  const row = context.tables.invocations.edit(id);
  reportExpiringFailure(context, row);
  finishKillJournalScan(context, id);
  dropInvocationListRefs(context, id);
  context.tables.removeJournal(id);
  forgetLateSignals(row);
  clearOperatorOutcomes(row);
  setRestartableUntil(row, undefined);
  unmarkUnhandledFailure(row);
}

export function finishKillJournalScan(context: ApplyContext, id: string): void {
  const { tables } = context;
  if (!tables.tasks.isPropagating(id)) return;
  const unread = tables.tasks.withdrawAll(readJournalTaskKey(id)).toReversed();
  const tasks = unread.flatMap(({ task }) => runKillJournalScanTask(tables, task));
  deferTasks(context, tasks, { stopped: id });
}
