/**
 * Encodes the smaller rows. Format 1 is the original format of each row. Format 2 is used for a deployment with option
 * overrides, and for buckets and rules that have more than a concurrency limit. It appends the extra fields as JSON.
 */
import type { EndpointManifest } from "@holdfast/protocol";

import {
  CONTINUATION_TIMER_KINDS,
  type DeploymentRow,
  type StoredDocumentRow,
  type CallGroupRow,
  type InboxRow,
  type BucketRow,
  type LimitRule,
  type LimitRulesRow,
  type PartitionMetaRow,
  type ObjectRow,
  type InboxRange,
  type PromiseRow,
  type TagPathsRow,
  type ServiceOverrides,
  type TimerRow,
} from "../rows.ts";
import { BinaryReader, BinaryWriter, DecodeError } from "./binary.ts";
import { readOptionalBinaryResult, writeOptionalBinaryResult } from "./result-codec.ts";
import { readBinaryEnum, writeEnumIndex } from "./target-codec.ts";
import { readRowVersion, readCountedArray } from "./versioned-row-codec.ts";

const VERSION = 1;
const DEPLOYMENT_VERSION = 2;
const LIMITS_VERSION = 2;
/** Used only for an object that has lists. */
const LISTS_VERSION = 2;
/** Used only for a meta row that has one of its optional fields. */
const META_VERSION = 2;
/** Used only for a meta row that has `removedSuccesses`. */
const REMOVED_SUCCESSES_VERSION = 3;
/** Positions in `TIMER_KINDS` are stored, so newer slice kinds follow "deadline". */
const SLICES_BEFORE_DEADLINE = 14;
const TIMER_KINDS: ReadonlyArray<TimerRow["kind"]> = [
  "sleep",
  "start",
  "retry",
  "promises",
  "schedule",
  "expiry",
  "rate",
  ...CONTINUATION_TIMER_KINDS.slice(0, SLICES_BEFORE_DEADLINE),
  "deadline",
  ...CONTINUATION_TIMER_KINDS.slice(SLICES_BEFORE_DEADLINE),
];

const writer = new BinaryWriter();

/** Starts a row, discarding any partial output of a failed write. */
function begin(version = VERSION): void {
  writer.truncate(0);
  writer.byte(version);
}

function open(value: Uint8Array, what: string): BinaryReader {
  const reader = new BinaryReader(value);
  readRowVersion(reader, VERSION, what);
  return reader;
}

export function encodeObjectRow(row: ObjectRow): Uint8Array {
  begin(row.lists === undefined ? VERSION : LISTS_VERSION);
  writer.optionalString(row.holder);
  writer.uint(row.inboxHead);
  writer.uint(row.inboxTail);
  writer.uint(row.inboxLength);
  writer.uint(row.state.size);
  for (const [key, value] of row.state) {
    writer.string(key);
    writer.bytes(value);
  }
  writer.uint(row.stateVersion);
  writer.optionalString(row.runId);
  writer.uint(row.promises.size);
  for (const [name, promise] of row.promises) {
    writer.string(name);
    writeOptionalBinaryResult(writer, promise.result);
    writer.uint(promise.settledAt);
    writer.uint(promise.waiters.length);
    for (const waiter of promise.waiters) {
      writer.string(waiter.id);
      writer.uint(waiter.completionId);
    }
  }
  if (row.lists !== undefined) writer.json([...row.lists]);
  return writer.takeShared();
}

export function decodeObjectRow(value: Uint8Array): ObjectRow {
  const reader = new BinaryReader(value);
  const version = readRowVersion(reader, LISTS_VERSION, "An object");
  const holder = reader.optionalString();
  const inboxHead = reader.uint();
  const inboxTail = reader.uint();
  const inboxLength = reader.uint();
  const state = new Map<string, Uint8Array>();
  let stateBytes = 0;
  const entries = reader.uint();
  for (let i = entries; i > 0; i--) {
    const key = reader.string();
    const bytes = reader.bytes();
    state.set(key, bytes);
    stateBytes += key.length + bytes.length;
  }
  if (state.size !== entries) throw new DecodeError("An object has a duplicate state key");
  const stateVersion = reader.uint();
  const runId = reader.optionalString();
  const promises = new Map<string, PromiseRow>();
  for (let i = reader.uint(); i > 0; i--) promises.set(reader.string(), readPromise(reader));
  const row = { holder, inboxHead, inboxTail, inboxLength, state, stateBytes, stateVersion, runId, promises };
  return version < LISTS_VERSION ? row : { ...row, lists: new Map(reader.json() as Array<[string, number]>) };
}

function readPromise(reader: BinaryReader): PromiseRow {
  const result = readOptionalBinaryResult(reader);
  const settledAt = reader.uint();
  const waiters = readCountedArray(reader, (r) => ({ id: r.string(), completionId: r.uint() }));
  return { result, settledAt, waiters };
}

export function encodeInboxRow(row: InboxRow): Uint8Array {
  begin();
  writer.string(row.id);
  return writer.takeShared();
}

export function decodeInboxRow(value: Uint8Array): InboxRow {
  return { id: open(value, "An inbox entry").string() };
}

export function encodeTimer(row: TimerRow): Uint8Array {
  begin();
  writeEnumIndex(writer, TIMER_KINDS, row.kind);
  writer.string(row.id);
  writer.uint(row.completionId);
  return writer.takeShared();
}

export function decodeTimer(value: Uint8Array): TimerRow {
  const reader = open(value, "A timer");
  return { kind: readBinaryEnum(reader, TIMER_KINDS), id: reader.string(), completionId: reader.uint() };
}

/** Uses format 1 if nothing is overridden, so that older programs can read the row. */
export function encodeDeployment(row: DeploymentRow): Uint8Array {
  const hasOverrides = Object.keys(row.overrides).length > 0;
  begin(hasOverrides ? DEPLOYMENT_VERSION : VERSION);
  writer.string(row.id);
  writer.string(row.url);
  writer.json(row.manifest);
  writer.uint(row.createdAt);
  writer.json(row.metadata);
  writer.json(row.headers);
  writer.json(row.revisions);
  writer.uint(row.live);
  if (hasOverrides) writer.json(row.overrides);
  return writer.takeShared();
}

export function decodeDeployment(value: Uint8Array): DeploymentRow {
  const reader = new BinaryReader(value);
  const version = readRowVersion(reader, DEPLOYMENT_VERSION, "A deployment");
  return {
    id: reader.string(),
    url: reader.string(),
    manifest: reader.json() as EndpointManifest,
    createdAt: reader.uint(),
    metadata: reader.json() as Record<string, string>,
    headers: reader.json() as Record<string, string>,
    revisions: reader.json() as Record<string, number>,
    live: reader.uint(),
    overrides: version === 1 ? {} : (reader.json() as Record<string, ServiceOverrides>),
  };
}

type BucketExtras = Pick<
  BucketRow,
  | "startsInTurn"
  | "resumeStreak"
  | "isParked"
  | "promised"
  | "debt"
  | "timer"
  | "isDraining"
  | "sweep"
  | "uncounted"
  | "pendingCounts"
> & {
  readonly lines: ReadonlyArray<readonly [string, InboxRange]>;
};

const NO_EXTRAS: BucketExtras = {
  lines: [],
  startsInTurn: 0,
  resumeStreak: 0,
  isParked: false,
  promised: 0,
  debt: undefined,
  timer: "",
};

/**
 * Serializes a bucket's extra fields. A `resumeStreak` of 0 is omitted, so that the row's bytes match those written by
 * versions that predate the field.
 */
function encodeBucketExtras(extras: BucketExtras): string {
  const { lines, startsInTurn, isParked, promised, debt, timer, isDraining, sweep, uncounted } = extras;
  const { pendingCounts } = extras;
  const optional = { resumeStreak: extras.resumeStreak || undefined, isDraining, sweep, uncounted };
  return JSON.stringify({ lines, startsInTurn, isParked, promised, debt, timer, ...optional, pendingCounts });
}

export function encodeLimitBucket(row: BucketRow): Uint8Array {
  const rest = encodeBucketExtras({ ...row, lines: [...row.lines] });
  const hasRest = rest !== encodeBucketExtras(NO_EXTRAS);
  begin(hasRest ? LIMITS_VERSION : VERSION);
  writer.uint(row.running);
  writer.uint(row.waiting);
  for (const { head, tail, length } of [row.begun, row.fresh]) {
    writer.uint(head);
    writer.uint(tail);
    writer.uint(length);
  }
  writer.uint(row.turns.size);
  for (const turn of row.turns) writer.string(turn);
  if (hasRest) writer.string(rest);
  return writer.takeShared();
}

export function decodeLimitBucket(value: Uint8Array): BucketRow {
  const reader = new BinaryReader(value);
  const version = readRowVersion(reader, LIMITS_VERSION, "A bucket");
  const readRange = (): InboxRange => ({ head: reader.uint(), tail: reader.uint(), length: reader.uint() });
  const running = reader.uint();
  const waiting = reader.uint();
  const begun = readRange();
  const fresh = readRange();
  const turns = new Set(readCountedArray(reader, (r) => r.string()));
  const rest = version === VERSION ? NO_EXTRAS : { ...NO_EXTRAS, ...(reader.json() as BucketExtras) };
  if (!Array.isArray(rest.lines) || rest.lines.some((line) => !Array.isArray(line)))
    throw new DecodeError("A bucket has invalid queue data");
  return { ...rest, running, waiting, begun, fresh, turns, lines: new Map(rest.lines) };
}

export function encodeCallGroup(row: CallGroupRow): Uint8Array {
  begin();
  for (const id of [row.debounced, row.active, row.next]) writer.string(id);
  writer.uint(row.since);
  const { delayed, replacement, lastDebounced, watchers, restarts } = row;
  const hasExtras = (replacement ?? lastDebounced ?? watchers ?? restarts) !== undefined;
  if (delayed !== undefined || hasExtras) writer.string(delayed ?? "");
  if (hasExtras) writer.json({ replacement, lastDebounced, watchers, restarts });
  return writer.takeShared();
}

export function decodeCallGroup(value: Uint8Array): CallGroupRow {
  const reader = open(value, "A group of calls");
  const row = {
    debounced: reader.string(),
    active: reader.string(),
    next: reader.string(),
    since: reader.uint(),
  };
  const delayed = reader.done ? "" : reader.string();
  const extras = reader.done ? {} : (reader.json() as Partial<CallGroupRow>);
  return { ...row, ...(delayed !== "" && { delayed }), ...extras };
}

/** Returns the fields that format 1 cannot store, as JSON. */
function encodeRuleExtras(rule: LimitRule): string {
  const {
    pattern: _p,
    concurrency: _c,
    description: _d,
    disabled: _o,
    version: _v,
    modifiedAt: _m,
    ...rest
  } = rule;
  return JSON.stringify(rest);
}

export function encodeLimitRules(row: LimitRulesRow): Uint8Array {
  const hasRest = [...row.rules.values()].some((rule) => encodeRuleExtras(rule) !== "{}");
  begin(hasRest ? LIMITS_VERSION : VERSION);
  writer.uint(row.version);
  writer.uint(row.rules.size);
  for (const rule of row.rules.values()) {
    writer.string(rule.pattern);
    writer.bool(rule.concurrency !== undefined);
    if (rule.concurrency !== undefined) writer.uint(rule.concurrency);
    writer.string(rule.description);
    writer.bool(rule.disabled);
    writer.uint(rule.version);
    writer.uint(rule.modifiedAt);
    if (hasRest) writer.string(encodeRuleExtras(rule));
  }
  return writer.takeShared();
}

export function decodeLimitRules(value: Uint8Array): LimitRulesRow {
  const reader = new BinaryReader(value);
  const format = readRowVersion(reader, LIMITS_VERSION, "The limit rules row");
  const version = reader.uint();
  const rules = new Map<string, LimitRule>();
  for (let i = reader.uint(); i > 0; i--) {
    const rule = readLimitRule(reader);
    rules.set(rule.pattern, format === VERSION ? rule : { ...rule, ...(reader.json() as object) });
  }
  return { version, rules };
}

function readLimitRule(reader: BinaryReader): LimitRule {
  return {
    pattern: reader.string(),
    concurrency: reader.bool() ? reader.uint() : undefined,
    description: reader.string(),
    disabled: reader.bool(),
    version: reader.uint(),
    modifiedAt: reader.uint(),
  };
}

export function encodeDocumentRow(row: StoredDocumentRow): Uint8Array {
  begin();
  writer.string(row.text);
  return writer.takeShared();
}

export function decodeDocumentRow(value: Uint8Array): StoredDocumentRow {
  return { text: open(value, "A document").string() };
}

export function encodeTagPaths(row: TagPathsRow): Uint8Array {
  begin();
  writer.json(row.paths);
  return writer.takeShared();
}

export function decodeTagPaths(value: Uint8Array): TagPathsRow {
  return { paths: open(value, "The tag paths row").json() as TagPathsRow["paths"] };
}

export function encodePartitionMetaRow(row: PartitionMetaRow): Uint8Array {
  const { deletedStateVersion = 0, mayHaveEmptyObjects = false, clearedServices = [] } = row;
  const { removedSuccesses } = row;
  const olderVersion =
    deletedStateVersion > 0 || mayHaveEmptyObjects || clearedServices.length > 0 ? META_VERSION : VERSION;
  const version = removedSuccesses === undefined ? olderVersion : REMOVED_SUCCESSES_VERSION;
  begin(version);
  writer.uint(row.now);
  writer.uint(row.nextTimerSeq);
  writer.uint(row.epoch);
  writer.string(row.settingsJson);
  if (version >= META_VERSION) {
    writer.uint(deletedStateVersion);
    writer.bool(mayHaveEmptyObjects);
    writer.uint(clearedServices.length);
    for (const service of clearedServices) writer.string(service);
  }
  if (removedSuccesses !== undefined) {
    writer.uint(removedSuccesses.size);
    for (const [service, time] of removedSuccesses) {
      writer.string(service);
      writer.uint(time);
    }
  }
  return writer.takeShared();
}

export function decodePartitionMetaRow(value: Uint8Array): PartitionMetaRow {
  const reader = new BinaryReader(value);
  const version = readRowVersion(reader, REMOVED_SUCCESSES_VERSION, "The partition's meta row");
  const row: PartitionMetaRow = {
    now: reader.uint(),
    nextTimerSeq: reader.uint(),
    epoch: reader.uint(),
    settingsJson: reader.string(),
  };
  if (version < META_VERSION) return row;
  const deletedStateVersion = reader.uint();
  if (deletedStateVersion > 0) row.deletedStateVersion = deletedStateVersion;
  if (reader.bool()) row.mayHaveEmptyObjects = true;
  const clearedServices: string[] = [];
  for (let left = reader.uint(); left > 0; left--) clearedServices.push(reader.string());
  if (clearedServices.length > 0) row.clearedServices = clearedServices;
  if (version < REMOVED_SUCCESSES_VERSION) return row;
  row.removedSuccesses = new Map();
  for (let left = reader.uint(); left > 0; left--) row.removedSuccesses.set(reader.string(), reader.uint());
  return row;
}
