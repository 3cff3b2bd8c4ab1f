/**
 * Splits a row of the store into searchable parts. The parts of a row include the rows that it owns, such as the pages of a stream,
 * because their keys do not identify an owner. Parts contain stored bytes, so a new field of a row is searched automatically.
 */

import {
  eventRowKey,
  journalChunkKey,
  listRowKey,
  splitObjectRowKey,
  splitStreamKey,
  splitTopicKey,
  streamOrListPageKey,
  toObjectRowKey,
  decodeInvocation,
  decodePartitionMessage,
  journalListIds,
  type Invocation,
  type ListRow,
  type StoreReader,
  type Tables,
} from "@holdfast/engine";

import { requireRow } from "../view.ts";

/** Data of one kind is removed in one way, which the FAQ describes. */
export const RETAINED_KINDS = [
  "invocation",
  "state",
  "promise",
  "cleared-list",
  "stream",
  "event",
  "event-key",
  "schedule",
  "webhook",
  "rule",
  "subscription",
  "job",
  "audit",
  "incident",
  "internal",
] as const;
type RetainedKind = (typeof RETAINED_KINDS)[number];

/** Identifies the data for the command that removes it. */
type Address = { readonly [Field in "id" | "name" | "key" | "scope"]?: string | undefined };

export type RetainedPart = Address & {
  readonly kind: RetainedKind;
  readonly read: () => Uint8Array;
};

/** A topic can have millions of events, so the parts need not be an array. */
export type RetainedParts = readonly RetainedPart[] | Pick<readonly RetainedPart[], "length" | "at">;

export type PartSource = {
  readonly tables: Tables;
  readonly store: StoreReader;
  /** The invocation whose parts include each cleared list. Many journals can refer to a list, which is read only once. */
  readonly listReaders: Map<number, string>;
};

type StoredRow = { readonly table: string; readonly key: string };
export type SplitRow = (source: PartSource, row: StoredRow) => RetainedParts;

const SEPARATOR = Buffer.from([0]);
/** JSON fields store inherited results, earlier state and recorded step outcomes in this form. */
const BASE64_FIELD = /"value":"([\w+/]+=*)"/g;

function join(values: ReadonlyArray<string | Uint8Array>): Uint8Array {
  return Buffer.concat(
    values.flatMap((value) => [typeof value === "string" ? Buffer.from(value) : value, SEPARATOR]),
  );
}

function withDecodedFields(key: string, value: Uint8Array): Uint8Array {
  const text = Buffer.from(value.buffer, value.byteOffset, value.length).toString("latin1");
  return join([
    key,
    value,
    ...Array.from(text.matchAll(BASE64_FIELD), ([, field = ""]) => Buffer.from(field, "base64")),
  ]);
}

/** Treats a row as one part. `addressOf` receives the row's key. */
export function wholeRow(
  kind: RetainedKind,
  addressOf = (key: string): Address => ({ name: key }),
): SplitRow {
  return ({ store }, { table, key }) => [
    { kind, ...addressOf(key), read: () => withDecodedFields(key, requireRow(store.get(table, key))) },
  ];
}

export const invocationParts: SplitRow = (source, { table, key: id }) => {
  const value = requireRow(source.store.get(table, id));
  const row = decodeInvocation(value);
  const { service, key, scope } = row.target;
  const owner = { kind: "invocation", id, name: service, key, scope } as const;
  return [
    { ...owner, read: () => withDecodedFields(id, value) },
    ...row.chunks.map((first) => ({
      ...owner,
      read: () => requireRow(source.store.get("journal", journalChunkKey(id, first))),
    })),
    ...claimClearedLists(source, row).flatMap((list) =>
      listParts(source, list, { ...owner, kind: "cleared-list" }),
    ),
  ];
};

/** Returns the lists that only journals retain, except those among the parts of another invocation. */
function claimClearedLists({ tables, listReaders }: PartSource, row: Invocation): number[] {
  const { id, target } = row;
  const lists = journalListIds(row);
  if (lists === undefined) return [];
  const current = new Set(tables.objects.get(toObjectRowKey(target))?.lists?.values());
  const claimed = lists.filter((list) => !current.has(list) && (listReaders.get(list) ?? id) === id);
  for (const list of claimed) listReaders.set(list, id);
  return claimed;
}

/** State and promises share a row, but are removed in different ways. */
export const objectParts: SplitRow = (source, row) => {
  const {
    state,
    lists = new Map<string, number>(),
    promises,
  } = requireRow(source.tables.objects.get(row.key));
  const { service, key, scope } = splitObjectRowKey(row.key);
  const owner = { kind: "state", name: service, key, scope } as const;
  const parts: RetainedPart[] = [
    ...Array.from(state, (entry) => ({ ...owner, read: () => join([row.key, ...entry]) })),
    ...[...lists].flatMap(([name, id]) => [
      { ...owner, read: () => join([row.key, name]) },
      ...listParts(source, id, owner),
    ]),
    ...Array.from(promises, ([name, { result }]) => ({
      ...owner,
      kind: "promise" as const,
      read: () =>
        join([row.key, name, result?.kind === "value" ? result.value : JSON.stringify(result ?? "")]),
    })),
  ];
  return parts.length > 0 ? parts : [{ ...owner, kind: "internal", read: () => join([row.key]) }];
};

export const streamParts: SplitRow = (source, { key }) => {
  const owner = { kind: "stream", ...splitStreamKey(key) } as const;
  return [
    { ...owner, read: () => join([key]) },
    ...pageParts(source, requireRow(source.tables.sequences.streams.get(key)), owner),
  ];
};

type Owner = Omit<RetainedPart, "read">;

function listParts(source: PartSource, id: number, owner: Owner): RetainedPart[] {
  return pageParts(source, requireRow(source.tables.sequences.lists.get(listRowKey(id))), owner);
}

function pageParts(
  { store }: PartSource,
  { id, pages }: Pick<ListRow, "id" | "pages">,
  owner: Owner,
): RetainedPart[] {
  return pages.map(({ first }) => ({
    ...owner,
    read: () => requireRow(store.get("meta", streamOrListPageKey(id, first))),
  }));
}

export const topicParts: SplitRow = ({ tables: { events } }, { key }) => {
  const topic = requireRow(events.topics.get(key));
  const address = splitTopicKey(key);
  if (topic.first === topic.next) return [{ kind: "internal", ...address, read: () => join([key]) }];
  return {
    length: topic.next - topic.first,
    at: (index: number): RetainedPart => {
      const { id, value, isDeleted } = requireRow(events.events.get(eventRowKey(topic, topic.first + index)));
      return { kind: isDeleted ? "event-key" : "event", ...address, id, read: () => join([key, id, value]) };
    },
  };
};

export const batchParts: SplitRow = ({ tables }, row) => {
  const { target, events } = requireRow(tables.events.batches.get(row.key));
  return events.map(({ id, name, key, value }) => ({
    kind: "event",
    id,
    name,
    key,
    scope: target.scope,
    read: () => join([row.key, name, key, id, value]),
  }));
};

export const limitRuleParts: SplitRow = ({ tables }) =>
  Array.from(tables.limitRules, ([name, rule]) => ({
    kind: "rule",
    name,
    read: () => join([JSON.stringify(rule)]),
  }));

/** Omits configuration changes, because a registration contains the credentials of its deployment. */
export const partitionMessageParts: SplitRow = (source, row) => {
  const { kind } = decodePartitionMessage(requireRow(source.store.get(row.table, row.key)));
  return kind === "configure" ? [] : wholeRow("internal")(source, row);
};
