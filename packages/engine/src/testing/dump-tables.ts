/**
 * Dumps the tables of a partition as text, field by field, so that two instances can be compared. The dump does not show
 * whether a journal's entries are in memory or in the store.
 */

import type { BucketRow, DeploymentRow, Invocation, JournalEntry } from "../rows.ts";
import { sequencePageEntries } from "../stream-list-page.ts";
import { DEADLOCK_COUNTER_PREFIX, DEADLOCK_SEARCH_PREFIX } from "../tables/deadlock-tables.ts";
import type { Table } from "../tables/table.ts";
import {
  CALL_GROUP_PREFIX,
  SERVICE_RULE_ROOT,
  SCOPES_BUCKET,
  documentRowKey,
  type Tables,
} from "../tables/tables.ts";
import { describeEntry, describeValue, shortTimer } from "./format-values.ts";

/** Fields of a row by path, e.g. "open.2.kind". */
type FieldTexts = ReadonlyMap<string, string>;
/** Rows by "table key". */
export type Dump = ReadonlyMap<string, FieldTexts>;

/** More rows than any test has. */
const ROWS_MAX = 100_000;

export function dumpTables(tables: Tables): Dump {
  const dump = new Map<string, FieldTexts>();
  dump.set("meta", flatten(tables.meta));
  for (const [id, row] of sorted(tables.deployments.all()))
    dump.set(`deployment ${id}`, flatten(withoutNone(row)));
  for (const [id, row] of sorted(tables.invocations.all())) {
    dump.set(`invocation ${id}`, flatten(withoutPlaces(row)));
    dump.set(`journal ${id}`, describeJournal(tables.journal(row)));
  }
  for (const [key, row] of sorted(tables.objects.all())) dump.set(`object ${readable(key)}`, flatten(row));
  for (const [key, row] of sorted(tables.inbox.all())) dump.set(`inbox ${readable(key)}`, flatten(row));
  for (const [key, row] of sorted(tables.timers.all())) dump.set(`timer ${shortTimer(key)}`, flatten(row));
  for (const [bucket, row] of sorted(bucketRows(tables))) dump.set(`bucket ${bucket}`, flatten(row));
  const { queues, breakers } = tables.backlog;
  if (queues.length + breakers.length > 0) dump.set("backlog", flatten(tables.backlog));
  if (tables.tagPaths.length > 0) dump.set("tag paths", flatten({ paths: tables.tagPaths }));
  for (const [pattern, rule] of sorted(tables.limitRules)) dump.set(`limit rule ${pattern}`, flatten(rule));
  for (const [key, row] of documentRows(tables)) dump.set(key, flatten(row));
  for (const row of tables.schedules.all())
    dump.set(`schedule ${row.name}`, flatten({ ...row, history: tables.schedules.history(row) }));
  if (tables.schedules.totals.schedules > 0) dump.set("schedules", flatten(tables.schedules.totals));
  for (const [key, row] of taskRows(tables)) dump.set(key, flatten(row));
  for (const [key, value] of tables.restarts.table.scan("restarts/", "restarts0", ROWS_MAX))
    dump.set(key, flatten({ bytes: value.join() }));
  for (const [key, row] of sequenceAndEventRows(tables)) dump.set(key, flatten(row));
  if (tables.events.log.position > 0) dump.set("event log", flatten(tables.events.log));
  for (const [key, row] of partitionRows(tables)) dump.set(key, flatten(row));
  return dump;
}

function partitionRows({ partitions, limits }: Tables): Array<readonly [string, object]> {
  const { placement, configVersion } = partitions;
  if (placement === undefined) return [];
  return [
    ["placement", { text: JSON.stringify(placement), configVersion }],
    ...[...limits.services].map(
      (service) =>
        [
          `permits ${service}`,
          { text: JSON.stringify([partitions.permits(service), partitions.ledger(service)]) },
        ] as const,
    ),
    ...partitions.others.map((other) => [`link ${other}`, partitions.link(other)] as const),
    ...rowsUnder(partitions.messages, "partitions/outbox/").map(
      ([key, bytes]) => [key, { bytes: bytes.join() }] as const,
    ),
    ...rowsUnder(partitions.aliases, "partitions/aliases/").map(([key, id]) => [key, { id }] as const),
  ];
}

/** Returns the rows whose keys have a prefix, in key order. */
export function rowsUnder<Row>(table: Table<Row>, prefix: string): Array<readonly [string, Readonly<Row>]> {
  return table.scan(prefix, `${prefix}\uffff`, ROWS_MAX);
}

/** Returns the rows of streams, lists and events, except for the event log. */
export function sequenceAndEventRows({ sequences, events }: Tables): Array<readonly [string, object]> {
  return [
    ...rowsUnder(sequences.streams, "streams/"),
    ...rowsUnder(sequences.lists, "lists/"),
    ...rowsUnder(sequences.pages, "pages/").map(
      ([key, page]) => [key, { entries: sequencePageEntries(page) }] as const,
    ),
    ...rowsUnder(events.topics, "topics/"),
    ...rowsUnder(events.events, "events/"),
    ...rowsUnder(events.ids, "event-ids/").map(([key, position]) => [key, { position }] as const),
    ...rowsUnder(events.expired, "expired-events/"),
    ...rowsUnder(events.waiters, "event-waiters/"),
    ...rowsUnder(events.pending, "pending-events/"),
    ...rowsUnder(events.cancelLinks, "cancel-links/"),
    ...rowsUnder(events.batches, "batches/"),
  ];
}

/** Returns the pages of tasks and the rows of deadlock detection. */
export function taskRows({ tasks, deadlocks }: Tables): Array<readonly [string, object]> {
  return [
    ...sorted(tasks.all()),
    ...deadlocks.searches.scan(DEADLOCK_SEARCH_PREFIX, `${DEADLOCK_SEARCH_PREFIX}\uffff`, ROWS_MAX),
    ...deadlocks.counters.scan(DEADLOCK_COUNTER_PREFIX, `${DEADLOCK_COUNTER_PREFIX}\uffff`, ROWS_MAX),
  ];
}

/** Returns the document rows. They share a store table with other rows, so `all` cannot be used. */
export function documentRows(tables: Tables): ReadonlyArray<readonly [string, { readonly text: string }]> {
  return tables.documents.scan(documentRowKey(""), documentRowKey("\uffff"), ROWS_MAX);
}

export function releaseRows(tables: Tables): ReadonlyArray<readonly [string, object]> {
  return tables.releases.scan(tables.releasesKey(""), tables.releasesKey("\uffff"), ROWS_MAX);
}

/** Returns every bucket and every call group. `turns` is converted to a list because its order matters. */
export function bucketRows(tables: Tables): Array<readonly [string, object]> {
  const buckets = [SCOPES_BUCKET, SERVICE_RULE_ROOT].flatMap((top) =>
    tables.buckets.scan(top, `${top}0`, ROWS_MAX),
  );
  return [
    ...buckets.map(([bucket, row]) => [bucket, { ...withoutDefaults(row), turns: [...row.turns] }] as const),
    ...tables.groups.scan(CALL_GROUP_PREFIX, `${CALL_GROUP_PREFIX}\uffff`, ROWS_MAX),
  ];
}

/** Returns the bucket fields that existed in format version 1, plus any newer fields that are set. */
function withoutDefaults({ running, waiting, begun, fresh, ...rest }: Readonly<BucketRow>): object {
  return {
    running,
    waiting,
    begun,
    fresh,
    ...Object.fromEntries(Object.entries(rest).filter(([, value]) => value)),
  };
}

/** Omits `overrides` if it is empty. */
function withoutNone(row: Readonly<DeploymentRow>): object {
  const { overrides, ...rest } = row;
  return Object.keys(overrides).length === 0 ? rest : row;
}

function describeJournal(entries: readonly JournalEntry[]): FieldTexts {
  return new Map(
    entries.flatMap((entry, index) => [
      [String(index), describeEntry(entry)] as const,
      [`${index} origin`, `at ${entry.at} attempt ${entry.attempt} deployment ${entry.deployment}`] as const,
    ]),
  );
}

function withoutPlaces(row: Readonly<Invocation>): object {
  const { tail: _tail, storing: _storing, chunks: _chunks, ...fields } = row;
  return fields;
}

function readable(key: string): string {
  return key.replaceAll("\u0000", "/");
}

function sorted<Row>(rows: Iterable<readonly [string, Row]>): Array<readonly [string, Row]> {
  return [...rows].sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0));
}

/** Flattens a row into its fields. Maps, sets and arrays are expanded by one level, and anything deeper becomes one string. */
function flatten(row: object): FieldTexts {
  const fields = new Map<string, string>();
  for (const [name, field] of Object.entries(row)) {
    if (!isCollection(field)) fields.set(name, describeValue(field));
    else for (const [key, each] of entriesOf(field)) fields.set(`${name}.${key}`, describeValue(each));
  }
  return fields;
}

type Collection = ReadonlyMap<unknown, unknown> | ReadonlySet<unknown> | readonly unknown[];

function isCollection(field: unknown): field is Collection {
  return field instanceof Map || field instanceof Set || Array.isArray(field);
}

function entriesOf(field: Collection): Array<readonly [string, unknown]> {
  if (field instanceof Set) return [...field].map((each) => [String(each), true] as const);
  return [...field.entries()].map(([key, each]) => [String(key), each] as const);
}

export type DumpDifference = {
  readonly row: string;
  readonly field: string;
  readonly before: string | undefined;
  readonly after: string | undefined;
};

export function differences(before: Dump, after: Dump): DumpDifference[] {
  const found: DumpDifference[] = [];
  const empty: FieldTexts = new Map();
  for (const row of new Set([...before.keys(), ...after.keys()])) {
    const old = before.get(row) ?? empty;
    const now = after.get(row) ?? empty;
    for (const field of new Set([...old.keys(), ...now.keys()])) {
      if (old.get(field) !== now.get(field)) {
        found.push({ row, field, before: old.get(field), after: now.get(field) });
      }
    }
  }
  return found;
}
