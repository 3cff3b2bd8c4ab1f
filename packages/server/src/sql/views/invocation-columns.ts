/** Columns shared by the invocation views. In the SQL, `i` is the store's `invocations` table and `g` is the row's group. */

import {
  failureGroupId,
  findCurrentFailure,
  lastAttemptFailure,
  nextRetryTime,
  invocationTags,
  remoteCallerOf,
  type HandlerSettings,
  type Invocation,
} from "@holdfast/engine";
import type { HandlerKind } from "@holdfast/protocol";

import { waitReason } from "../../runtime/engine/wait-reasons.ts";
import { journalEntryKind } from "../journal-entry-json.ts";
import {
  sqlTruncateExpr,
  toSqlDuration,
  toSqlTime,
  isoTimeSql,
  type ColumnType,
  type SqlCellInput,
} from "../sqlite-cell.ts";
import { type SnapshotRows, sqlColumn, type ViewColumn, type ViewDefinition } from "../view.ts";
import { restateDocErrorCode, eventMessage, formatFailure } from "./failure-columns.ts";
import { partitionKeyColumnFromId } from "./partition-key.ts";

/** An invocation and the row number that is used to look up its journal. */
export type InvocationViewRow = { readonly row: Readonly<Invocation>; readonly number: number };
type Column = ViewColumn<InvocationViewRow>;

/** Identifies a row of a view by the invocation's row number. */
export const INVOCATION_ROW_LOOKUP: Pick<ViewDefinition<InvocationViewRow>, "row" | "find"> = {
  row: ["i.number"],
  find: (snapshot, number) => ({ row: snapshot.invocation(Number(number)), number: Number(number) }),
};

const SERVICE_TYPES: Readonly<Record<HandlerKind, string>> = {
  plain: "service",
  exclusive: "virtual_object",
  shared: "virtual_object",
  run: "workflow",
};

function read(
  name: string,
  type: ColumnType,
  meaning: string,
  of: (row: Readonly<Invocation>, snapshot: SnapshotRows) => SqlCellInput,
): Column {
  return { name, type, meaning, read: ({ row }, snapshot) => of(row, snapshot) };
}

function nullColumn(name: string, type: ColumnType): Column {
  return { name, type, meaning: "Always NULL. Provided for Restate's tools", sql: "NULL" };
}

export const callPartitionColumn: Column = partitionKeyColumnFromId(({ row }) => row.id);

export const callIdSqlColumn: Column = sqlColumn("id", "text", "ID of the invocation", "i.id");

/** The key, truncated for display. The ingress limits the length of keys, but handlers can use keys of any length. */
const KEY = sqlTruncateExpr("i.key");

const target: readonly Column[] = [
  sqlColumn(
    "target",
    "text",
    "Target of the call, as service/handler or service/key/handler",
    `CASE i.key WHEN '' THEN g.service || '/' || g.handler ELSE g.service || '/' || ${KEY} || '/' || g.handler END`,
  ),
  sqlColumn("target_service_name", "text", "Name of the service", "g.service"),
  sqlColumn("target_service_key", "text", "Key of the object or workflow", `NULLIF(${KEY}, '')`),
  sqlColumn("target_handler_name", "text", "Name of the handler", "g.handler"),
  read(
    "target_service_ty",
    "text",
    "Type of the service: service, virtual_object or workflow",
    ({ target: { kind, service } }, { tables }) =>
      tables.service(service)?.manifest.kind === "workflow" ? "workflow" : SERVICE_TYPES[kind],
  ),
];

const origin: readonly Column[] = [
  read("idempotency_key", "text", "Idempotency key of the call", ({ idempotencyKey }) => idempotencyKey),
  read(
    "invoked_by",
    "text",
    "Origin of the invocation: ingress, service (a handler), schedule, outbox, subscription, event, failure or restart_as_new",
    ({ source }) =>
      source.kind === "invocation" ? "service" : source.kind === "restart" ? "restart_as_new" : source.kind,
  ),
  read(
    "invoked_by_service_name",
    "text",
    "Service of the calling invocation, while that invocation is retained",
    (row, snapshot) => callerOf(row, snapshot)?.service,
  ),
  read("invoked_by_id", "text", "ID of the calling invocation", ({ source }) =>
    source.kind === "invocation" ? source.id : undefined,
  ),
  read("invoked_by_subscription_id", "text", "ID of the Kafka subscription", ({ source }) =>
    source.kind === "subscription" ? source.id.split("/")[0] : undefined,
  ),
  read(
    "invoked_by_target",
    "text",
    "Target of the calling invocation, while that invocation is retained",
    (row, snapshot) => {
      const target = callerOf(row, snapshot);
      return target === undefined ? undefined : targetText({ target });
    },
  ),
  read(
    "restarted_from",
    "text",
    "ID of the original invocation, if this invocation is a restart",
    ({ source }) => (source.kind === "restart" ? source.id : undefined),
  ),
];

const execution: readonly Column[] = [
  sqlColumn(
    "pinned_deployment_id",
    "text",
    "ID of the deployment that the invocation is pinned to, starting with its first attempt",
    "NULLIF(g.deployment, '')",
  ),
  read(
    "pinned_service_protocol_version",
    "integer",
    "Version of Restate's protocol that the attempts use. NULL for other protocols",
    ({ restateVersion }) => (restateVersion === 0 ? undefined : restateVersion),
  ),
  nullColumn("trace_id", "text"),
  read("journal_size", "integer", "Number of entries in the journal", ({ journalLength }) => journalLength),
  read(
    "journal_commands_size",
    "integer",
    "Number of commands in the journal",
    ({ commandCount }) => commandCount,
  ),
];

const times: readonly Column[] = [
  sqlColumn("created_at", "instant", "Time at which the invocation was accepted", isoTimeSql("i.created_at")),
  nullColumn("created_using_restate_version", "text"),
  sqlColumn(
    "modified_at",
    "instant",
    "Time of the last change to the invocation",
    isoTimeSql("i.modified_at"),
  ),
  read(
    "inboxed_at",
    "instant",
    "Time at which the invocation began waiting for its key or a concurrency slot. NULL once it has started",
    (row) =>
      row.attempt === 0 && (row.status === "queued" || row.status === "ready")
        ? toSqlTime(row.modifiedAt)
        : undefined,
  ),
  read("scheduled_at", "instant", "Time at which a delayed invocation was submitted", (row) =>
    row.scheduledAt === 0 ? undefined : toSqlTime(row.createdAt),
  ),
  read(
    "scheduled_start_at",
    "instant",
    "Time at which a delayed invocation is due to start",
    ({ scheduledAt }) => toSqlTime(scheduledAt),
  ),
  read("running_at", "instant", "Start time of the first attempt", ({ startedAt }) => toSqlTime(startedAt)),
  sqlColumn(
    "completed_at",
    "instant",
    "Time at which the invocation completed",
    `CASE WHEN i.duration IS NOT NULL THEN ${isoTimeSql("(i.created_at + i.duration)")} END`,
  ),
  read("completion_retention", "duration", "Retention period of the outcome", (row, snapshot) =>
    toSqlDuration(outcomeRetentionMs(row, settingsOf(row, snapshot))),
  ),
  read("journal_retention", "duration", "Retention period of the journal after completion", (row, snapshot) =>
    toSqlDuration(settingsOf(row, snapshot).journalRetentionMs),
  ),
];

const waits: readonly Column[] = [
  read(
    "suspended_waiting_for_completions",
    "integers",
    "Completion IDs that a suspended invocation is waiting for",
    (row) => listOf(row, (awaiting) => awaiting.completions),
  ),
  read(
    "suspended_waiting_for_signals",
    "integers",
    "Signal indexes that a suspended invocation is waiting for",
    (row) => listOf(row, (awaiting) => awaiting.signals),
  ),
  nullColumn("suspended_waiting_future_json", "text"),
];

/** The columns that Restate stores for an invocation, except the status. */
export const restateInvocationColumns: readonly Column[] = [
  nullColumn("vqueue_id", "text"),
  ...target,
  read("scope", "text", "Scope of the call", ({ target: { scope } }) => scope),
  read(
    "limit_key",
    "text",
    "Limit key of the call, which subdivides the scope",
    ({ target: { limitKey } }) => limitKey,
  ),
  ...origin,
  ...execution,
  ...times,
  ...waits,
];

export const attemptSqlColumns: readonly Column[] = [
  read(
    "retry_count",
    "integer",
    "Number of attempts since the last progress, including a running attempt. NULL unless the invocation is running or backing off",
    (row) =>
      row.status === "running"
        ? row.retryCount + 1
        : row.status === "backing-off"
          ? row.retryCount
          : undefined,
  ),
  read(
    "last_start_at",
    "instant",
    "Start time of the first attempt. NULL unless the invocation is running or backing off",
    (row) => (isInvoked(row) ? toSqlTime(row.startedAt) : undefined),
  ),
  read(
    "next_retry_at",
    "instant",
    "Time of the next attempt, while the invocation is backing off",
    (row, { tables }) => (row.status === "backing-off" ? toSqlTime(nextRetryTime(tables, row)) : undefined),
  ),
  read("last_attempt_deployment_id", "text", "ID of the deployment of the latest attempt", (row) =>
    isInvoked(row) && row.attempt > 0 ? row.deployment : undefined,
  ),
  read("last_attempt_server", "text", "SDK of the latest attempt", (row, { tables }) =>
    isInvoked(row) && row.deployment !== undefined
      ? tables.deployments.peek(row.deployment)?.manifest.sdk
      : undefined,
  ),
  read(
    "last_failure",
    "text",
    "Error message of the last failed attempt, unless the invocation has made progress since then",
    (row, snapshot) => {
      const failure = lastAttemptFailure(row);
      return failure && eventMessage(failure, snapshot);
    },
  ),
  read(
    "last_failure_error_code",
    "text",
    "Restate's error code for the last failure. If Restate has none, the code from docs/errors.md",
    (row) => {
      const failure = lastAttemptFailure(row);
      return failure === undefined ? undefined : restateDocErrorCode(failure);
    },
  ),
  related("last_failure_related_entry_index", "integer", "entry", (found) => found.entry?.index),
  related("last_failure_related_entry_name", "text", "entry", (found) => found.name),
  related("last_failure_related_entry_type", "text", "entry", (found) => found.type),
  related("last_failure_related_command_index", "integer", "command", (found) => found.commandIndex),
  related("last_failure_related_command_name", "text", "command", (found) => found.name),
  related("last_failure_related_command_type", "text", "command", (found) => found.type),
  nullColumn("last_awaiting_on_future_json", "text"),
];

const NOTHING = { unreachable: new Set<string>(), awaited: new Map<string, never>() };

/**
 * The `waiting_for` column. It cannot reflect deployment reachability or the reports of running handlers, because only the
 * engine's process has that information.
 */
export const waitingForColumn: Column = read(
  "waiting_for",
  "text",
  "Description of what the invocation is waiting for, as in holdfast invocations list. For a running invocation, its last request",
  (row, { tables }) => waitReason({ ...NOTHING, tables, now: Date.now() }, row)?.text,
);

export const tagsSqlColumn: Column = read(
  "tags",
  "text",
  "Tags as a JSON object, or NULL if there are none. Read one tag with tags ->> 'customer'",
  (row) => {
    const tags = invocationTags(row);
    return tags === undefined ? undefined : JSON.stringify(tags);
  },
);

export const failureGroupSqlColumn: Column = read(
  "failure_group",
  "text",
  "ID shared by failures with the same cause, as in holdfast invocations failures",
  (row, { tables }) => {
    const seen = findCurrentFailure(row, () => tables.journalFromEnd(row));
    return seen === undefined ? undefined : failureGroupId(row, seen);
  },
);

export const waitReasonSqlColumn: Column = sqlColumn(
  "reason",
  "text",
  "Category of the wait, such as decision, retry or key. This column does not detect unreachable deployments",
  "NULLIF(g.reason, '')",
);

export const outcomeColumns: readonly Column[] = [
  read("completion_result", "text", "Result of a completed invocation: success or failure", ({ result }) =>
    result === undefined ? undefined : result.kind === "failure" ? "failure" : "success",
  ),
  read(
    "completion_failure",
    "text",
    "Failure of a completed invocation, as [code] message",
    ({ result }, snapshot) =>
      result?.kind === "failure" ? formatFailure(result.failure, snapshot) : undefined,
  ),
];

type Related = {
  readonly commandIndex: number;
  readonly name: string | undefined;
  readonly type: string | undefined;
  readonly entry: { readonly index: number } | undefined;
};

function related(
  name: string,
  type: ColumnType,
  what: "entry" | "command",
  of: (found: Related) => SqlCellInput,
): Column {
  const meaning = `The ${name.split("_").at(-1)} of the ${what} that the last failure relates to`;
  const valueOf = ({ row, number }: InvocationViewRow, snapshot: SnapshotRows): SqlCellInput => {
    const failure = lastAttemptFailure(row);
    if (failure === undefined || failure.relatedCommandIndex < 0) return undefined;
    const entry = snapshot.journal(number).command(failure.relatedCommandIndex);
    return of({
      commandIndex: failure.relatedCommandIndex,
      name: failure.relatedCommandName === "" ? undefined : failure.relatedCommandName,
      type: entry === undefined ? undefined : journalEntryKind(entry.entry.type),
      entry,
    });
  };
  return { name, type, meaning, read: valueOf };
}

function isInvoked({ status }: Readonly<Invocation>): boolean {
  return status === "running" || status === "backing-off";
}

function listOf(
  { status, awaiting }: Readonly<Invocation>,
  of: (awaiting: NonNullable<Invocation["awaiting"]>) => readonly number[],
): string | undefined {
  return status === "suspended" && awaiting !== undefined ? JSON.stringify(of(awaiting)) : undefined;
}

type Address = Pick<Invocation["target"], "service" | "key" | "handler">;

function callerOf(row: Readonly<Invocation>, { tables }: SnapshotRows): Address | undefined {
  const { source } = row;
  return source.kind === "invocation"
    ? (tables.invocations.get(source.id)?.target ?? remoteCallerOf(row))
    : undefined;
}

function targetText({ target: { service, key, handler } }: { readonly target: Address }): string {
  return key === "" ? `${service}/${handler}` : `${service}/${key}/${handler}`;
}

function settingsOf(
  { deployment, target: { service, handler } }: Readonly<Invocation>,
  { tables }: SnapshotRows,
) {
  return tables.handlerSettings(deployment, service, handler);
}

function outcomeRetentionMs(row: Readonly<Invocation>, settings: HandlerSettings): number {
  if (row.target.kind === "run") return settings.workflowRetentionMs;
  return row.idempotencyKey === undefined ? 0 : settings.idempotencyRetentionMs;
}
