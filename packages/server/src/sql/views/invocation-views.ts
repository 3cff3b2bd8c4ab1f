/**
 * The invocation views. As in Restate, there is one complete view and two partial ones: one with the stored columns and one
 * with the attempt columns. Statuses use Restate's names.
 */

import { defineView, sqlColumn, type ViewRowSources, type ViewColumn } from "../view.ts";
import {
  attemptSqlColumns,
  INVOCATION_ROW_LOOKUP,
  restateInvocationColumns,
  failureGroupSqlColumn,
  callIdSqlColumn,
  type InvocationViewRow,
  outcomeColumns,
  callPartitionColumn,
  waitReasonSqlColumn,
  tagsSqlColumn,
  waitingForColumn,
} from "./invocation-columns.ts";

const FROM = "main.invocations AS i JOIN main.invocation_groups AS g ON g.id = i.group_id";

const status: ViewColumn<InvocationViewRow> = {
  name: "status",
  type: "text",
  meaning:
    "One of pending (waiting for its key or its first concurrency slot), scheduled, ready (started earlier and waiting for a " +
    "slot), running, backing-off, suspended, paused or completed",
  sql: "g.status",
};

const rawStatus: ViewColumn<InvocationViewRow> = sqlColumn(
  "status",
  "text",
  "One of scheduled, inboxed (pending), invoked (ready, running or backing off), suspended, paused or completed",
  "g.status",
);

/** Maps each Restate status name to the store statuses that it covers. */
type Renamed = Readonly<Record<string, readonly string[]>>;

/** The Restate names for the status "ready" before (`fresh`) and after (`begun`) the first attempt. */
type Ready = { readonly fresh: string; readonly begun: string };

function statusBranches(renamed: Renamed, { fresh, begun }: Ready): ViewRowSources {
  const lists = Object.entries(renamed).map(([name, statuses]) => [name, listOf(statuses)] as const);
  const cases = lists.map(([name, list]) => `WHEN g.status IN (${list}) THEN '${name}'`);
  const others = listOf(["ready", ...Object.values(renamed).flat()]);
  const ready = `CASE WHEN holdfast_has_begun(i.number) THEN '${begun}' ELSE '${fresh}' END`;
  const full = `CASE ${cases.join(" ")} WHEN g.status = 'ready' THEN ${ready} ELSE g.status END`;
  return {
    whole: { from: FROM, columns: { status: full } },
    byStatus: [
      { from: FROM, where: `g.status NOT IN (${others})` },
      ...lists.map(([name, list]) => ({
        from: FROM,
        where: `g.status IN (${list})`,
        // The literal must have the same type affinity as the status column. Otherwise SQLite does not merge the branches.
        columns: { status: `CAST('${name}' AS TEXT)` },
      })),
      { from: FROM, where: "g.status = 'ready'", columns: { status: `CAST(${ready} AS TEXT)` } },
    ],
  };
}

function listOf(statuses: readonly string[]): string {
  return statuses.map((status) => `'${status}'`).join(", ");
}

/** Statuses that few invocations have. Filtering by one of them is faster with an index. */
export const INDEX_LOOKUP_STATUSES: ReadonlySet<string> = new Set([
  "pending",
  "ready",
  "scheduled",
  "running",
  "backing-off",
  "suspended",
  "paused",
  "inboxed",
  "invoked",
]);

export const sysInvocationSqlView = defineView<InvocationViewRow>({
  name: "sys_invocation",
  meaning: "All in-flight invocations and all retained completed invocations.",
  columns: [
    callIdSqlColumn,
    ...restateInvocationColumns,
    ...attemptSqlColumns,
    status,
    waitingForColumn,
    waitReasonSqlColumn,
    failureGroupSqlColumn,
    ...outcomeColumns,
    tagsSqlColumn,
  ],
  branches: statusBranches({ pending: ["queued"] }, { fresh: "pending", begun: "ready" }),
  ...INVOCATION_ROW_LOOKUP,
});

export const invocationStatusSqlView = defineView<InvocationViewRow>({
  name: "sys_invocation_status",
  meaning: "The rows of sys_invocation, without the columns about attempts.",
  columns: [callPartitionColumn, callIdSqlColumn, rawStatus, ...outcomeColumns, ...restateInvocationColumns],
  branches: statusBranches(
    { inboxed: ["queued"], invoked: ["running", "backing-off"] },
    { fresh: "inboxed", begun: "invoked" },
  ),
  ...INVOCATION_ROW_LOOKUP,
});

export const invocationStateView = defineView<InvocationViewRow>({
  name: "sys_invocation_state",
  meaning: "Invocations that are running or backing off.",
  columns: [
    callPartitionColumn,
    callIdSqlColumn,
    sqlColumn("in_flight", "boolean", "Whether an attempt is running", "g.status = 'running'"),
    ...attemptSqlColumns,
  ],
  branches: { whole: { from: FROM, where: "g.status IN ('running', 'backing-off')" } },
  ...INVOCATION_ROW_LOOKUP,
});
