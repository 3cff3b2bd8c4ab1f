/**
 * The lock of an object key. One exclusive invocation runs at a time, and the others queue in call order. Invariant: an
 * invocation holds the lock from the record that starts its first attempt to the record that completes it, including during
 * retries, suspensions and pauses.
 */
import { assert } from "../../assert.ts";
import { EMPTY_MAP } from "../../empty-collections.ts";
import type { Invocation, ObjectRow } from "../../rows.ts";
import { nextUsedInboxSeq } from "../../tables/inbox-gaps.ts";
import { inboxKey, toObjectRowKey, type ObjectRef, type Tables } from "../../tables/tables.ts";
import { setCallStatus, type ApplyContext } from "../core/apply-context.ts";
import { startAttempt } from "./next-attempt.ts";

function newObjectRow(): ObjectRow {
  return {
    holder: undefined,
    inboxHead: 1,
    inboxTail: 1,
    inboxLength: 0,
    state: EMPTY_MAP,
    stateBytes: 0,
    stateVersion: 0,
    runId: undefined,
    promises: EMPTY_MAP,
  };
}

/** Returns the row of an object or workflow for editing, and creates it if necessary. */
export function editObject(tables: Tables, name: ObjectRef): ObjectRow {
  const rowKey = toObjectRowKey(name);
  if (tables.objects.get(rowKey) === undefined) tables.objects.insert(rowKey, newObjectRow());
  return tables.objects.edit(rowKey);
}

/** Starts an invocation whose start is due, or queues it for the lock of its key. */
export function startOrQueueForLock(context: ApplyContext, row: Invocation): void {
  if (row.target.kind !== "exclusive") {
    startAttempt(context, row);
    return;
  }
  const object = editObject(context.tables, row.target);
  if (object.holder === undefined) {
    assert(
      object.inboxLength === 0,
      `no invocation holds the lock that others wait for: ${row.target.service}/${row.target.key}`,
    );
    object.holder = row.id;
    startAttempt(context, row);
    return;
  }
  setCallStatus(context, row, "queued");
  row.inboxSeq = object.inboxTail;
  object.inboxTail += 1;
  object.inboxLength += 1;
  context.tables.inbox.insert(inboxKey(toObjectRowKey(row.target), row.inboxSeq), { id: row.id }, true);
}

/** Removes a queued invocation that completed before it got the lock. Its sequence number remains as a gap. */
export function leaveInbox(context: ApplyContext, row: Invocation): void {
  const key = toObjectRowKey(row.target);
  context.tables.objects.edit(key).inboxLength -= 1;
  context.tables.inbox.delete(inboxKey(key, row.inboxSeq));
  row.inboxSeq = 0;
}

/** Gives a queued invocation the lock or the inbox position of a completing invocation of the same object, if that has one. */
export function inheritLockPosition(context: ApplyContext, from: Invocation, to: Invocation): void {
  const { objects, inbox } = context.tables;
  const key = toObjectRowKey(to.target);
  if (objects.get(key)?.holder === from.id) {
    leaveInbox(context, to);
    objects.edit(key).holder = to.id;
    startAttempt(context, to);
  } else if (inbox.get(inboxKey(key, from.inboxSeq))?.id === from.id) {
    [from.inboxSeq, to.inboxSeq] = [to.inboxSeq, from.inboxSeq];
    for (const { id, inboxSeq } of [from, to]) {
      inbox.delete(inboxKey(key, inboxSeq));
      inbox.insert(inboxKey(key, inboxSeq), { id });
    }
  }
}

/** Releases the lock if this invocation holds it, and starts the next one in the queue. */
export function releaseLock(context: ApplyContext, row: Invocation): void {
  if (row.target.kind !== "exclusive") return;
  const key = toObjectRowKey(row.target);
  const known = context.tables.objects.get(key);
  if (known === undefined || known.holder !== row.id) return;
  const object = context.tables.objects.edit(key);
  object.holder = undefined;
  if (object.inboxLength > 0) {
    const seq = nextUsedInboxSeq(context.tables, key, object.inboxHead, object.inboxTail);
    const entryKey = inboxKey(key, seq);
    object.inboxHead = seq + 1;
    const entry = context.tables.inbox.get(entryKey);
    assert(entry !== undefined, `the inbox of ${key} has fewer entries than its count`);
    context.tables.inbox.delete(entryKey);
    object.inboxLength -= 1;
    const next = context.tables.invocations.edit(entry.id);
    assert(next.status === "queued", `${next.id} is in an inbox, but is ${next.status}`);
    next.inboxSeq = 0;
    object.holder = next.id;
    startAttempt(context, next);
    return;
  }
  dropEmptyObject(context.tables, key, object);
}

/** Deletes an object's row if it has no lock holder, queue, state or promises. Version 0 implies that it has no lists. */
export function dropEmptyObject(tables: Tables, key: string, object: ObjectRow): void {
  const empty =
    object.holder === undefined &&
    object.inboxLength === 0 &&
    object.state.size === 0 &&
    object.stateVersion === 0 &&
    object.runId === undefined &&
    object.promises.size === 0;
  if (empty) tables.objects.delete(key);
}
