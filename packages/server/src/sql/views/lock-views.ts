/**
 * Views of locks and of the invocations that are waiting for them.
 *
 * Both are derived from the invocations table: a key's lock is held by the exclusive invocation that has started and not
 * completed. That table has columns for the service and key, so SQLite can use an index to join a lock with its queue.
 */

import type { Invocation } from "@holdfast/engine";

import { instantCell, instantSql } from "../cell.ts";
import { defineView, type ViewColumn } from "../view.ts";
import { findInvocationRow, type InvocationRow } from "./invocation-columns.ts";
import { partitionKeyColumn } from "./partition-key.ts";

type Column = ViewColumn<InvocationRow>;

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
  { name: "service_name", type: "text", meaning: "Name of the object or workflow", sql: "g.service" },
  { name: "service_key", type: "text", meaning: "Key of the object or workflow", sql: "i.key" },
];

/** The row lookup that these views share. It uses the invocation's row number. */
const invocationRow = {
  row: ["i.number"],
  find: findInvocationRow,
} as const;

export const keyedServiceStatusView = defineView<InvocationRow>({
  name: "sys_keyed_service_status",
  meaning: "Object keys that are currently locked.",
  columns: [
    ...address,
    { name: "invocation_id", type: "text", meaning: "ID of the invocation that holds the lock", sql: "i.id" },
  ],
  branches: held,
  ...invocationRow,
});

export const lockView = defineView<InvocationRow>({
  name: "sys_locks",
  meaning: "The locks of sys_keyed_service_status, in the format that newer Restate tools expect.",
  columns: [
    partitionKey,
    {
      name: "scope",
      type: "text",
      meaning: "Scope of the key, if any",
      read: ({ row }) => row.target.scope,
    },
    {
      name: "lock_name",
      type: "text",
      meaning: "Name of the lock, as service/key",
      sql: "g.service || '/' || i.key",
    },
    { name: "acquired_by", type: "text", meaning: "ID of the invocation that holds the lock", sql: "i.id" },
    {
      name: "acquired_at",
      type: "instant",
      meaning: "Time at which the lock was acquired, which is the start of the holder's first attempt",
      read: ({ row }) => instantCell(row.startedAt),
    },
  ],
  branches: held,
  ...invocationRow,
});

export const inboxView = defineView<InvocationRow>({
  name: "sys_inbox",
  meaning: "Invocations that are waiting for the lock on their key.",
  columns: [
    ...address,
    { name: "id", type: "text", meaning: "ID of the waiting invocation", sql: "i.id" },
    {
      name: "sequence_number",
      type: "integer",
      meaning: "Position in the queue. For each key, the lowest number runs next",
      read: ({ row }) => row.inboxSeq,
    },
    {
      name: "created_at",
      type: "instant",
      meaning: "Time at which the invocation was accepted",
      sql: instantSql("i.created_at"),
    },
  ],
  branches: { whole: { from: FROM, where: "g.status = 'queued' AND i.key <> ''" } },
  ...invocationRow,
});

export function isExclusive({ target }: Readonly<Invocation>): boolean {
  return target.kind === "exclusive";
}
