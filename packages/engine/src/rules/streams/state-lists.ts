/**
 * Manages the lifetime of lists. A journal records only the range that a handler has read, so a list that was cleared is
 * kept until the last such journal is removed.
 */
import {
  decodeListSlice,
  decodeMessage,
  encodeListReadResult,
  encodeMessage,
  MessageType,
  type CompletionNotification,
} from "@holdfast/protocol";

import { assert, must } from "../../assert.ts";
import type { Invocation, JournalEntry, ObjectRow } from "../../rows.ts";
import type { ListRow, Sequence } from "../../stream-list-rows.ts";
import { listRowKey } from "../../tables/stream-list-tables.ts";
import type { Tables } from "../../tables/tables.ts";
import { setExtras, type ApplyContext } from "../core/apply-context.ts";
import { scheduleWorkSlice, spendWorkBudget } from "../core/work-budget.ts";

/** Returns the lists of an object, by name. */
export function objectLists(
  { sequences }: Tables,
  object: Readonly<ObjectRow> | undefined,
): ReadonlyMap<string, Readonly<ListRow>> {
  const ids = [...(object?.lists ?? [])];
  return new Map(ids.map(([name, id]) => [name, must(sequences.lists.get(listRowKey(id)), `list ${id}`)]));
}

/** Keeps a list for as long as the invocation's journal exists. */
export function retainListForJournal({ tables }: ApplyContext, row: Invocation, id: number): void {
  const held = row.extras?.lists ?? [];
  if (held.includes(id)) return;
  setExtras(row, { lists: [...held, id] });
  tables.sequences.lists.edit(listRowKey(id)).references += 1;
}

/** Returns the number of bytes that a replay of the invocation loads. */
export function replayLoadBytes({ journalBytes, extras }: Readonly<Invocation>): number {
  return journalBytes + (extras?.listBytes ?? 0);
}

/** Call before the journal of an invocation is removed. */
export function dropInvocationListRefs(context: ApplyContext, invocation: string): void {
  const held = context.tables.invocations.get(invocation)?.extras?.lists;
  if (held === undefined) return;
  setExtras(context.tables.invocations.edit(invocation), { lists: undefined, listBytes: undefined });
  for (const id of held) release(context, id);
}

/** Removes a list from an object that is being edited, or all lists if no name is given. Returns true if there was one. */
export function clearLists(context: ApplyContext, object: ObjectRow, name?: string): boolean {
  const { lists } = object;
  if (lists === undefined) return false;
  const { size } = lists;
  for (const [each, id] of lists) {
    if (name !== undefined && each !== name) continue;
    lists.delete(each);
    release(context, id);
  }
  if (lists.size === 0) delete object.lists;
  return lists.size < size;
}

function release(context: ApplyContext, id: number): void {
  const list = context.tables.sequences.lists.edit(listRowKey(id));
  list.references -= 1;
  if (list.references === 0) continueListRemoval(context, listRowKey(id));
}

/** Removes the pages of a deleted stream in slices, as a list that has no references. The stream must drop the ID. */
export function discardStreamPages(
  context: ApplyContext,
  { id, next, bytes, pages }: Readonly<Sequence>,
): void {
  const list = { id, next, bytes, pages, hash: 0, references: 0 };
  context.tables.sequences.lists.insert(listRowKey(id), list, true);
  continueListRemoval(context, listRowKey(id));
}

/** Runs one slice of the removal of a list that has no references. */
export function continueListRemoval(context: ApplyContext, key: string): void {
  const { sequences } = context.tables;
  const list = sequences.lists.edit(key);
  while (list.pages.length > 0 && spendWorkBudget(context)) sequences.removeOldestPage(list);
  if (list.pages.length === 0) sequences.lists.delete(key);
  else scheduleWorkSlice(context, "list", key);
}

/** Returns the items of a list with from <= index < to, and the hash at the last of them. */
export function readListItems(
  { sequences }: Tables,
  id: number,
  from: number,
  to: number,
): { readonly items: Uint8Array[]; readonly hash: number } {
  const items: Uint8Array[] = [];
  let hash = 0;
  while (from + items.length < to) {
    const list = must(sequences.lists.get(listRowKey(id)), `list ${id}`);
    for (const { value, tag } of sequences.read(list, from + items.length, to)) {
      items.push(value);
      hash = tag;
    }
  }
  return { items, hash };
}

/**
 * Returns a journal entry in the form in which an SDK receives it: the completion of a list read gets its items. The journal
 * that contains the entry must still exist. Set `isLive` for the attempt that issued the read, whose cache is then used.
 */
export function withListReadItems(tables: Tables, entry: JournalEntry, isLive = false): JournalEntry {
  if (entry.type !== MessageType.ReadListCompletion) return entry;
  const completion = decodeMessage(entry.type, entry.body) as CompletionNotification;
  if (completion.result.kind !== "value") return entry;
  const range = decodeListSlice(completion.result.value);
  const { list, from, to, cachedTo, cachedHash } = range;
  assert(from <= to, "a list range ends before it starts");
  // The hash detects a cache that holds other items, for example after the list was cleared or a backup was restored.
  const isCached =
    isLive && cachedTo > 0 && readListItems(tables, list, cachedTo - 1, cachedTo).hash === cachedHash;
  const read = readListItems(tables, list, isCached ? Math.min(cachedTo, to) : from, to);
  const result = { kind: "value", value: encodeListReadResult({ ...range, ...read }) } as const;
  return { ...entry, body: encodeMessage({ ...completion, result }) };
}

export function setListReadBytes(row: Invocation, listBytes: number | undefined): void {
  setExtras(row, { listBytes });
}
