/**
 * Views of locks and of the invocations that are waiting for them.
 *
 * Both are derived from the invocations table: a key's lock is held by the exclusive invocation that has started and not
 * completed. That table has columns for the service and key, so SQLite can use an index to join a lock with its queue.
 */

import type { Invocation } from "@holdfast/engine";

import { toSqlTime, isoTimeSql } from "../sqlite-cell.ts";
import { column, defineView, sqlColumn, type ViewColumn } from "../view.ts";
import { INVOCATION_ROW_LOOKUP, type InvocationViewRow } from "./invocation-columns.ts";
import { partitionKeyColumn } from "./partition-key.ts";

type Column = ViewColumn<InvocationViewRow>;

const FROM = "main.invocation_groups AS g JOIN main.invocations AS i ON i.group_id = g.id";

/** The statuses in which an exclusive invocation holds its key's lock. */
const HOLDING = "'ready', 'running', 'backing-off', 'suspended', 'paused'";

const held = {
  whole: {
    from: FROM,
    where: `g.status IN (${HOLDING}) AND i.key <> '' AND holdfast_is_exclusive(i.number)`,
  },
};

const partitionKey: Column = partitionKeyColumn(({ row: { target } }) => target.scope ?? target.key);

const address: readonly Column[] = [
  partitionKey,
  sqlColumn("service_name", "text", "Name of the object or workflow", "g.service"),
  sqlColumn("service_key", "text", "Key of the object or workflow", "i.key"),
];

export const keyedServiceStatusView = defineView<InvocationViewRow>({
  name: "sys_keyed_service_status",
  meaning: "Object keys that are currently locked.",
  columns: [
    ...address,
    sqlColumn("invocation_id", "text", "ID of the invocation that holds the lock", "i.id"),
  ],
  branches: held,
  ...INVOCATION_ROW_LOOKUP,
});

export const sysLocksSqlView = defineView<InvocationViewRow>({
  name: "sys_locks",
  meaning: "The locks of sys_keyed_service_status, in the format that newer Restate tools expect.",
  columns: [
    partitionKey,
    column("scope", "text", "Scope of the key, if any", ({ row }) => row.target.scope),
    sqlColumn("lock_name", "text", "Name of the lock, as service/key", "g.service || '/' || i.key"),
    sqlColumn("acquired_by", "text", "ID of the invocation that holds the lock", "i.id"),
    column(
      "acquired_at",
      "instant",
      "Time at which the lock was acquired, which is the start of the holder's first attempt",
      ({ row }) => toSqlTime(row.startedAt),
    ),
  ],
  branches: held,
  ...INVOCATION_ROW_LOOKUP,
});

export const inboxView = defineView<InvocationViewRow>({
  name: "sys_inbox",
  meaning: "Invocations that are waiting for the lock on their key.",
  columns: [
    ...address,
    sqlColumn("id", "text", "ID of the waiting invocation", "i.id"),
    column(
      "sequence_number",
      "integer",
      "Position in the queue. For each key, the lowest number runs next",
      ({ row }) => row.inboxSeq,
    ),
    sqlColumn(
      "created_at",
      "instant",
      "Time at which the invocation was accepted",
      isoTimeSql("i.created_at"),
    ),
  ],
  branches: { whole: { from: FROM, where: "g.status = 'queued' AND i.key <> ''" } },
  ...INVOCATION_ROW_LOOKUP,
});

export function isExclusiveCall({ target }: Readonly<Invocation>): boolean {
  return target.kind === "exclusive";
}
