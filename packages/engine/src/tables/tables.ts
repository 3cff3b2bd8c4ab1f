/** Defines all tables of a partition, their key formats, and the in-memory data that is derived from them. */
import {
  isRestateEndpoint,
  type HandlerManifest,
  type HandlerOptions,
  type ServiceManifest,
  type TagJsonPath,
} from "@holdfast/protocol";

import { must } from "../assert.ts";
import { journalChunkKey, decodeJournalChunk, journalInReverse } from "../codec/journal-codec.ts";
import { requireSupportedSettings } from "../codec/record-codec.ts";
import {
  decodeLimitBucket,
  decodeDeployment,
  decodeDocumentRow,
  decodeCallGroup,
  decodeInboxRow,
  decodeLimitRules,
  decodePartitionMetaRow,
  decodeObjectRow,
  decodeTagPaths,
  decodeTimer,
  encodeLimitBucket,
  encodeDeployment,
  encodeDocumentRow,
  encodeCallGroup,
  encodeInboxRow,
  encodeLimitRules,
  encodePartitionMetaRow,
  encodeObjectRow,
  encodeTagPaths,
  encodeTimer,
} from "../codec/row-codec.ts";
import { jsonCodec } from "../codec/versioned-row-codec.ts";
import type { DispatchBacklogRow } from "../dispatch-backlog-rows.ts";
import type { ReleaseHistoryRow } from "../release-rows.ts";
import type { Retirement, RoutingFacts } from "../routing-rows.ts";
import type {
  DeploymentRow,
  StoredDocumentRow,
  CallGroupRow,
  HandlerSettings,
  InboxRow,
  Invocation,
  JournalEntry,
  BucketRow,
  LimitRule,
  LimitRulesRow,
  PartitionMetaRow,
  ObjectRow,
  TagPathsRow,
  HandlerTarget,
  TimerRow,
} from "../rows.ts";
import { initialApplySettings, type ApplySettings } from "../settings.ts";
import { formatOfEdition, isBehaviorOn, type GatedBehavior } from "../versions.ts";
import {
  indexLimitRules,
  type LimitRuleIndex,
  indexSubscribers,
  type EventSubscriber,
  indexHandlerTagPaths,
  type HandlerTagPaths,
} from "./configuration-indexes.ts";
import { DeadlockTables } from "./deadlock-tables.ts";
import { DeferredTaskTable } from "./deferred-task-table.ts";
import { EventTables } from "./event-tables.ts";
import { resolveHandlerSettings } from "./handler-settings.ts";
import { JOURNAL_CHUNK_ENTRIES_MAX, createInvocationRowTable } from "./invocation-table.ts";
import { PackedCheckpointWrites } from "./packed-writes.ts";
import { CrossPartitionTables } from "./partition-tables.ts";
import { RestartTables } from "./restart-tables.ts";
import { ScheduleTables } from "./schedule-tables.ts";
import { activeManifests, routeServices, type ServiceRoute } from "./service-routing.ts";
import { StreamAndListTables } from "./stream-list-tables.ts";
import {
  type CheckpointedTable,
  metaTable,
  type RecordScope,
  type StoreReader,
  simpleRowOptions,
  simpleRowTable,
  Table,
} from "./table.ts";

/** The revision of a service on which invocations start. */
export type ServiceEntry = ServiceRoute & {
  readonly handlers: ReadonlyMap<string, HandlerManifest>;
  /** True if a Restate SDK serves the service. Inputs and outputs then follow Restate's rules, and need not be JSON. */
  readonly usesRestateSdk: boolean;
  /** Keyed by handler name. Contains only the handlers that have tags. */
  readonly tagSources: ReadonlyMap<string, HandlerTagPaths>;
  /** The service's `releaseHistoryKey`. Every call looks it up, and a new string would have to be hashed again. */
  readonly releasesKey: string;
};

export type JournalEntrySlice = { readonly first: number; readonly entries: readonly JournalEntry[] };

/**
 * Separates the parts of a row key. Service and handler names never contain it. An object key can contain it, so the object
 * key is always the last part.
 */
const SEPARATOR = "\u0000";
/** Appending this to a prefix gives a string that sorts after every key with that prefix. */
const AFTER_PREFIX = "\uffff";
const META_KEY = "partition";
const LIMIT_RULES_KEY = "limit-rules";
const BACKLOG_KEY = "backlog";
const ROUTING_FACTS_KEY = "routing-facts";
const TAG_PATHS_KEY = "tag-paths";
/** Precedes the scope in a key. */
const SCOPE_MARK = "\u0001";
/**
 * The key of the root bucket of all scopes, and the prefix of all scope bucket keys. "lanes" is the former name for buckets.
 * It cannot change because it is stored on disk.
 */
export const SCOPES_BUCKET = "lanes";
/** The key of the root bucket of all services with limit rules. Like `SCOPES_BUCKET`, it is a stored prefix. */
export const SERVICE_RULE_ROOT = "shares";
export const CALL_GROUP_PREFIX = "groups/";

const DOCUMENTS = "documents/";

export function documentRowKey(name: string): string {
  return DOCUMENTS + name;
}

function releaseHistoryKey(service: string): string {
  return `releases/${service}`;
}

/** Identifies an object or workflow. The same key in a different scope is a different object. */
export type ObjectRef = Pick<HandlerTarget, "service" | "key" | "scope">;

export function objectRowKey(service: string, key: string, scope?: string): string {
  return (scope === undefined ? service : service + SCOPE_MARK + scope) + SEPARATOR + key;
}

export function toObjectRowKey({ service, key, scope }: ObjectRef): string {
  return objectRowKey(service, key, scope);
}

export function splitObjectRowKey(objectKeyText: string): ObjectRef {
  const at = objectKeyText.indexOf(SEPARATOR);
  const [service = "", scope] = objectKeyText.slice(0, at).split(SCOPE_MARK);
  const key = objectKeyText.slice(at + 1);
  return scope === undefined ? { service, key } : { service, key, scope };
}

/** Key of an inbox row. Rows sort by object, and then by sequence number. */
export function inboxKey(object: string, seq: number): string {
  return `${object}${SEPARATOR}${String(seq).padStart(12, "0")}`;
}

/**
 * Returns the name that a bucket's inbox uses in place of an object key in `inboxKey`. The name cannot collide with a
 * service name. A bucket has one inbox for each of its queues, which `line` identifies.
 */
export function bucketInboxName(bucket: string, line: string): string {
  return `${SCOPE_MARK}${bucket}${SCOPE_MARK}${line}`;
}

/** Returns the key of a timer. Keys sort by time, then by sequence number, and can represent times up to the year 318857. */
export function timerKey(due: number, seq: number): string {
  return `${String(due).padStart(16, "0")}-${String(seq).padStart(15, "0")}`;
}

/** An earlier release could store a retention timer with the time NaN. It is due at 0, so that it does not block all others. */
export function timerDueAt(key: string): number {
  return Number(key.slice(0, 16)) || 0;
}

export class Tables {
  readonly invocations: Table<Invocation>;
  readonly objects: Table<ObjectRow>;
  readonly inbox: Table<InboxRow>;
  readonly timers: Table<TimerRow>;
  readonly deployments: Table<DeploymentRow>;
  /**
   * This table and the following ones are stored in the `meta` table under their own keys, because the store has no separate
   * tables for them.
   */
  readonly buckets: Table<BucketRow>;
  readonly groups: Table<CallGroupRow>;
  /** Keyed by `documentRowKey`. */
  readonly documents: Table<StoredDocumentRow>;
  /** Keyed by `releasesKey`. */
  readonly releases: Table<ReleaseHistoryRow>;
  readonly schedules: ScheduleTables;
  readonly tasks: DeferredTaskTable;
  readonly deadlocks: DeadlockTables;
  readonly restarts: RestartTables;
  readonly sequences: StreamAndListTables;
  readonly events: EventTables;
  readonly partitions: CrossPartitionTables;
  readonly #limitRules: Table<LimitRulesRow>;
  readonly #tagPaths: Table<TagPathsRow>;
  readonly #routingFacts: Table<RoutingFacts>;
  #facts: RoutingFacts;
  readonly #backlogs: Table<DispatchBacklogRow>;
  /** The only row of `#backlogs`, which is pinned in memory. It is inserted when it first changes. */
  readonly backlog: Readonly<DispatchBacklogRow>;
  readonly #meta: Table<PartitionMetaRow>;
  /** The only row of `#meta`, which is pinned in memory. */
  readonly meta: Readonly<PartitionMetaRow>;
  readonly #source: StoreReader;
  readonly #scope: RecordScope = { isApplying: false, hasLoadedRows: false };
  /** Journal chunks of removed invocations. They are deleted with the next checkpoint. */
  readonly #journal: Table<never>;
  #hasTags = false;
  #services = new Map<string, ServiceEntry>();
  #cancelledHandlers: ReadonlyMap<string, readonly EventSubscriber[]> = new Map();
  #subscribers: ReadonlyMap<string, readonly EventSubscriber[]> = new Map();
  /**
   * A cache keyed by deployment, service and handler. The maps are nested because the cache is read twice per call, and
   * concatenating the names would dominate the cost.
   */
  readonly #handlerSettings = new Map<string, Map<string, Map<string, HandlerSettings>>>();
  #limits: LimitRuleIndex = indexLimitRules();
  #settings: ApplySettings = initialApplySettings;
  /** The number of key lookups that have found a row in the store. */
  storeReads = 0;

  constructor(store: StoreReader) {
    const source: StoreReader = {
      get: (table, key) => {
        const value = store.get(table, key);
        if (value !== undefined) this.storeReads += 1;
        return value;
      },
      scan: (table, from, to, limit) => store.scan(table, from, to, limit),
    };
    this.#source = source;
    this.invocations = createInvocationRowTable(source, this.#scope, store.getOutline?.bind(store));
    this.objects = new Table(
      source,
      simpleRowOptions("objects", encodeObjectRow, decodeObjectRow),
      this.#scope,
    );
    this.inbox = simpleRowTable(source, "inbox", encodeInboxRow, decodeInboxRow);
    this.timers = simpleRowTable(source, "timers", encodeTimer, decodeTimer);
    this.deployments = simpleRowTable(source, "deployments", encodeDeployment, decodeDeployment, () => true);
    this.buckets = new Table(
      source,
      simpleRowOptions("meta", encodeLimitBucket, decodeLimitBucket),
      this.#scope,
    );
    this.groups = new Table(source, simpleRowOptions("meta", encodeCallGroup, decodeCallGroup), this.#scope);
    this.documents = simpleRowTable(source, "meta", encodeDocumentRow, decodeDocumentRow);
    this.releases = metaTable(source, jsonCodec("A release history"), () => true);
    this.restarts = new RestartTables(source);
    this.sequences = new StreamAndListTables(source);
    this.events = new EventTables(source);
    this.partitions = new CrossPartitionTables(source);
    this.schedules = new ScheduleTables(source);
    this.tasks = new DeferredTaskTable(source);
    this.deadlocks = new DeadlockTables(source);
    this.#limitRules = simpleRowTable(source, "meta", encodeLimitRules, decodeLimitRules, () => true);
    this.#tagPaths = simpleRowTable(source, "meta", encodeTagPaths, decodeTagPaths, () => true);
    this.#routingFacts = metaTable(source, jsonCodec("The routing facts"), () => true);
    this.#facts = this.#routingFacts.get(ROUTING_FACTS_KEY) ?? { retired: [], renames: [], stopped: [] };
    this.#backlogs = metaTable(source, jsonCodec("The backlog"), () => true);
    this.backlog = this.#backlogs.get(BACKLOG_KEY) ?? { running: 0, timer: "", queues: [], breakers: [] };
    this.#meta = simpleRowTable(source, "meta", encodePartitionMetaRow, decodePartitionMetaRow, () => true);
    this.#journal = journalTable(source);
    if (this.#meta.get(META_KEY) === undefined) {
      this.#meta.insert(META_KEY, { now: 0, nextTimerSeq: 1, epoch: 0, settingsJson: "" });
    }
    this.meta = must(this.#meta.get(META_KEY), "meta row");
    const { settingsJson } = this.meta;
    if (settingsJson !== "")
      this.#settings = requireSupportedSettings(JSON.parse(settingsJson) as ApplySettings);
    for (const [key] of this.#source.scan("deployments", "", AFTER_PREFIX, 100_000))
      this.deployments.get(key);
    this.refreshLimitRules();
    this.refreshServices();
  }

  editMeta(): PartitionMetaRow {
    return this.#meta.edit(META_KEY);
  }

  /** Returns a number that is greater than all earlier ones. Timers and task pages use the same counter. */
  takeNumber(): number {
    return this.editMeta().nextTimerSeq++;
  }

  editBacklog(): DispatchBacklogRow {
    if (this.#backlogs.peek(BACKLOG_KEY) === undefined) this.#backlogs.insert(BACKLOG_KEY, this.backlog);
    return this.#backlogs.edit(BACKLOG_KEY);
  }

  get settings(): ApplySettings {
    return this.#settings;
  }

  /** The data format that a reader of these tables, and of the records that led to them, must support. */
  get format(): number {
    return formatOfEdition(this.#settings.edition);
  }

  hasBehavior(name: GatedBehavior): boolean {
    return isBehaviorOn(this.#settings, name);
  }

  setSettings(settings: ApplySettings): void {
    const settingsJson = JSON.stringify(settings);
    // Round-trip through JSON, so that the settings equal those later read from the log or the store.
    this.#settings = JSON.parse(settingsJson) as ApplySettings;
    this.#handlerSettings.clear();
    this.editMeta().settingsJson = settingsJson;
  }

  get limitRules(): ReadonlyMap<string, LimitRule> {
    return this.#limits.rules;
  }

  get limits(): LimitRuleIndex {
    return this.#limits;
  }

  /** Returns true if a limit rule names this service or one of its handlers or keys. */
  hasRulesFor(service: string): boolean {
    const { services } = this.#limits;
    return services.size > 0 && services.has(service);
  }

  /** Call after the rules change. Their row is pinned in memory, so the index can keep a reference to it. */
  refreshLimitRules(): void {
    this.#limits = indexLimitRules(this.#limitRules.get(LIMIT_RULES_KEY));
  }

  editLimitRules(): LimitRulesRow {
    if (this.#limitRules.get(LIMIT_RULES_KEY) === undefined)
      this.#limitRules.insert(LIMIT_RULES_KEY, { version: 0, rules: new Map() });
    return this.#limitRules.edit(LIMIT_RULES_KEY);
  }

  get tagPaths(): readonly TagJsonPath[] {
    return this.#tagPaths.get(TAG_PATHS_KEY)?.paths ?? [];
  }

  setTagPaths(paths: readonly TagJsonPath[]): void {
    if (this.#tagPaths.get(TAG_PATHS_KEY) === undefined) this.#tagPaths.insert(TAG_PATHS_KEY, { paths });
    else this.#tagPaths.edit(TAG_PATHS_KEY).paths = paths;
    this.refreshServices();
  }

  /** Undefined if the handler has no tags. */
  tagSources({ service, handler }: HandlerTarget): HandlerTagPaths | undefined {
    return this.#hasTags ? this.#services.get(service)?.tagSources.get(handler) : undefined;
  }

  get services(): ReadonlyMap<string, ServiceEntry> {
    return this.#services;
  }

  service(name: string): ServiceEntry | undefined {
    return this.#services.get(name);
  }

  get routingFacts(): RoutingFacts {
    return this.#facts;
  }

  /** Stores the facts if they differ, so that a server without any has no row. Does not refresh the services. */
  setRoutingFacts(changes: Partial<RoutingFacts>): void {
    const facts = { ...this.#facts, ...changes };
    if (JSON.stringify(facts) === JSON.stringify(this.#facts)) return;
    if (this.#routingFacts.get(ROUTING_FACTS_KEY) !== undefined) this.#routingFacts.delete(ROUTING_FACTS_KEY);
    this.#routingFacts.insert(ROUTING_FACTS_KEY, facts);
    this.#facts = facts;
  }

  retirement(service: string): Retirement | undefined {
    return this.#facts.retired.find((each) => each.service === service);
  }

  /** The order depends on whether the tables were loaded from a checkpoint. */
  deploymentRows(): Array<Readonly<DeploymentRow>> {
    return [...this.deployments.loaded()].flatMap(([, row]) => row ?? []);
  }

  /** Returns the key of a service in `releases`. */
  releasesKey(service: string): string {
    return this.#services.get(service)?.releasesKey ?? releaseHistoryKey(service);
  }

  /** The handlers that each event starts, by event name. */
  get subscribers(): ReadonlyMap<string, readonly EventSubscriber[]> {
    return this.#subscribers;
  }

  /** The handlers that have `cancelOn`, by event name. */
  get cancelledHandlers(): ReadonlyMap<string, readonly EventSubscriber[]> {
    return this.#cancelledHandlers;
  }

  /** Rebuilds the data that is derived from the deployments. */
  refreshServices(): void {
    const services = new Map<string, ServiceEntry>();
    const { tagPaths } = this;
    for (const [name, route] of routeServices(this.deploymentRows(), this.#facts)) {
      const row = must(this.deployments.peek(route.deployment), "routed deployment");
      const manifest = asConfigured(row, route.manifest);
      services.set(name, {
        ...route,
        manifest,
        handlers: new Map(manifest.handlers.map((handler) => [handler.name, handler])),
        usesRestateSdk: isRestateEndpoint(row.manifest),
        tagSources: indexHandlerTagPaths(manifest, tagPaths),
        releasesKey: releaseHistoryKey(name),
      });
    }
    this.#services = services;
    const manifests = [...services.values()].map(({ manifest }) => manifest);
    this.#subscribers = indexSubscribers(activeManifests(services), "on");
    this.#cancelledHandlers = indexSubscribers(manifests, "cancelOn");
    this.#hasTags = [...services.values()].some(({ tagSources }) => tagSources.size > 0);
    this.#handlerSettings.clear();
  }

  /**
   * Returns the effective options of a handler on a deployment. The order of precedence is operator overrides, handler
   * options, service options, and the server's defaults.
   */
  handlerSettings(deployment: string | undefined, service: string, handler: string): HandlerSettings {
    const cached = innerMap(innerMap(this.#handlerSettings, deployment ?? ""), service);
    const known = cached.get(handler);
    if (known !== undefined) return known;
    const pinned = deployment === undefined ? undefined : this.deployments.peek(deployment);
    const manifest = (pinned && configuredService(pinned, service)) ?? this.service(service)?.manifest;
    const handlerManifest = manifest?.handlers.find((candidate) => candidate.name === handler);
    const settings = {
      ...resolveHandlerSettings(handlerManifest ?? {}, manifest ?? {}, this.#settings),
      manifest: handlerManifest,
    };
    cached.set(handler, settings);
    return settings;
  }

  /** Returns the options of a service or one of its handlers, with the server's defaults applied. */
  settingsOf(service: ServiceManifest, handler: HandlerOptions = {}): HandlerSettings {
    return resolveHandlerSettings(handler, service, this.#settings);
  }

  invocationSettings({ deployment, target }: Readonly<Invocation>): HandlerSettings {
    return this.handlerSettings(deployment, target.service, target.handler);
  }

  /** Returns the invocation unless it has completed. */
  inFlight(id: string): Readonly<Invocation> | undefined {
    const row = this.invocations.get(id);
    return row?.status === "completed" ? undefined : row;
  }

  /** Returns the whole journal, or its first `limit` entries. Entries that are not in memory are read from the store. */
  journal(row: Readonly<Invocation>, limit: number = row.journalLength): JournalEntry[] {
    const stored = row.journalLength - row.tail.length;
    const entries: JournalEntry[] = [];
    for (const first of row.chunks) {
      if (first >= stored || entries.length >= limit) break;
      for (const entry of this.#storedChunk(row, first)) entries.push(entry);
    }
    for (const entry of row.tail) entries.push(entry);
    return entries.length > limit ? entries.slice(0, limit) : entries;
  }

  /**
   * Returns the chunk of entries that contains `index`, and the index of its first entry. Intended for reading long
   * journals.
   */
  journalPart(row: Readonly<Invocation>, index: number): JournalEntrySlice {
    const stored = row.journalLength - row.tail.length;
    if (index >= stored) {
      const from = index - stored - ((index - stored) % JOURNAL_CHUNK_ENTRIES_MAX);
      return { first: stored + from, entries: row.tail.slice(from, from + JOURNAL_CHUNK_ENTRIES_MAX) };
    }
    const first = row.chunks.findLast((each) => each <= index) ?? 0;
    return { first, entries: this.#storedChunk(row, first) };
  }

  #storedChunk({ id, result }: Readonly<Invocation>, first: number): JournalEntry[] {
    const value = this.#source.get("journal", journalChunkKey(id, first));
    return decodeJournalChunk(must(value, `journal chunk ${id}/${first}`), result);
  }

  journalFromEnd(row: Readonly<Invocation>): Iterable<JournalEntry> {
    return journalInReverse(row, (first) => this.#source.get("journal", journalChunkKey(row.id, first)));
  }

  /** Removes an invocation and its journal, without loading the row. The caller must have read it during the current record. */
  removeInvocation({ id, chunks }: Readonly<Invocation>): void {
    if (this.invocations.isLoaded(id)) this.removeJournal(id);
    else for (const first of chunks) this.#journal.delete(journalChunkKey(id, first));
    this.invocations.delete(id);
  }

  /** Removes the journal of an invocation, and keeps its outcome. */
  removeJournal(id: string): void {
    // Call `edit` first, so that a checkpoint in progress encodes the row and adds the new journal chunk to `row.chunks`.
    // The next checkpoint then deletes that chunk too.
    const row = this.invocations.edit(id);
    for (const first of row.chunks) this.#journal.delete(journalChunkKey(id, first));
    row.chunks.length = 0;
    row.tail = [];
    row.storing = 0;
    row.journalLength = 0;
    row.journalBytes = 0;
    row.commandCount = 0;
  }

  /** Call before a record is applied. */
  begin(): void {
    this.#scope.isApplying = true;
  }

  /** Call after a record has been applied. */
  end(): void {
    this.#scope.isApplying = false;
    this.invocations.end();
    // The other tables seal no rows.
    if (!this.#scope.hasLoadedRows) return;
    this.#scope.hasLoadedRows = false;
    this.objects.end();
    this.buckets.end();
    this.groups.end();
  }

  /** The number of row accesses so far. The increase during a record measures the work of that record. */
  get touched(): number {
    return this.#all().reduce((sum, table) => sum + table.accesses, 0);
  }

  get dirtyCount(): number {
    return (
      this.invocations.dirtyCount +
      this.objects.dirtyCount +
      this.timers.dirtyCount +
      this.inbox.dirtyCount +
      this.schedules.dirtyCount +
      this.partitions.messages.dirtyCount +
      this.sequences.pages.dirtyCount
    );
  }

  #all(): readonly CheckpointedTable[] {
    return [
      this.#journal,
      this.invocations,
      this.objects,
      this.inbox,
      this.timers,
      this.deployments,
      this.buckets,
      this.groups,
      this.documents,
      this.releases,
      ...this.schedules.tables,
      this.tasks.pages,
      this.deadlocks.searches,
      this.deadlocks.counters,
      this.restarts.table,
      ...this.sequences.tables,
      ...this.events.tables,
      ...this.partitions.tables,
      this.#limitRules,
      this.#tagPaths,
      this.#routingFacts,
      this.#backlogs,
      this.#meta,
    ];
  }

  freeze(): void {
    for (const table of this.#all()) table.freeze();
  }

  /** Encodes frozen rows, up to about the given numbers of rows and bytes. Returns true if all are encoded. */
  encodeFrozen(rows: number, bytes = Number.POSITIVE_INFINITY): boolean {
    const budget = { rows, bytes };
    return this.#all().every((table) => table.encodeFrozen(budget));
  }

  frozenWrites(): PackedCheckpointWrites {
    return PackedCheckpointWrites.joined(this.#all().map((table) => table.frozenWrites()));
  }

  /** Evicts up to `limit` rows from each table. Returns true when it has finished. */
  thaw(limit = Number.POSITIVE_INFINITY): boolean {
    return this.#all().every((table) => table.thaw(limit));
  }
}

/** Returns a deployment's service, with operator overrides applied to its manifest. */
function configuredService(row: Readonly<DeploymentRow>, name: string): ServiceManifest | undefined {
  const service = row.manifest.services.find((candidate) => candidate.name === name);
  return service === undefined ? undefined : asConfigured(row, service);
}

function asConfigured(row: Readonly<DeploymentRow>, service: ServiceManifest): ServiceManifest {
  const overrides = Object.hasOwn(row.overrides, service.name) ? row.overrides[service.name] : undefined;
  if (overrides === undefined) return service;
  const handlers = service.handlers.map((handler) => ({ ...handler, ...overrides }));
  return { ...service, ...overrides, handlers };
}

/** The inner map for a key, created if necessary. */
function innerMap<Key, Value>(maps: Map<string, Map<Key, Value>>, key: string): Map<Key, Value> {
  const known = maps.get(key);
  if (known !== undefined) return known;
  const created = new Map<Key, Value>();
  maps.set(key, created);
  return created;
}

/** Creates a table that only tracks chunks to delete. The invocation table writes chunks, and `Tables.journal` reads them. */
function journalTable(source: StoreReader): Table<never> {
  return new Table<never>(source, {
    name: "journal",
    decode: () => must<never>(undefined, "journal chunks are not read as rows"),
    encode: () => must<never>(undefined, "journal chunks are not written as rows"),
    encodeDelete: (key, writes) => writes.push({ table: "journal", key, value: undefined }),
  });
}
