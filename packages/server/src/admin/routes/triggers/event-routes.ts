/** The routes under `/events`. Partition 0 has every event and every open batch, so it serves them. */

import {
  hasReceivedEvent,
  isEventMissedBy,
  knownEventRecipients,
  EVENT_POSITIONS_PER_MS,
  splitTopicKey,
  type EventPointer,
  type ApplyOutcomeDetail,
  type RecordBody,
} from "@holdfast/engine";
import {
  HoldfastError,
  isErrorCode,
  type DeletedEvents,
  type EventInfo,
  type Page,
  type RedeliveredEvents,
} from "@holdfast/protocol";

import {
  asBoolean,
  asTimestamp,
  invalidRequest,
  oneOf,
  readFields,
  required,
  text,
  toIso,
} from "../../../base/index.ts";
import {
  auditEntryWrite,
  callAllPartitions,
  syncPartitions,
  type EngineAccess,
  removeEventMarkers,
  type Rpc,
} from "../../../runtime/index.ts";
import { auditToLogEntry } from "../../operations/access/operator-action-log.ts";
import { redactPayloads } from "../../operations/access/payload-redaction.ts";
import {
  findBatchedEvents,
  findEvents,
  matchesEventTopic,
  type ParsedEventFilter,
  type FoundEvent,
} from "../../operations/events/find-events.ts";
import { findNewestEvents } from "../../operations/events/newest-events.ts";
import { whenDurable } from "../../operations/journal/cooperative-work.ts";
import { previewValue } from "../../operations/values/value-preview.ts";
import {
  type AdminRequest,
  type AdminResponse,
  jsonBody,
  parsePageSize,
  booleanParam,
  readQuery,
} from "../request-context.ts";

const PAGE_DEFAULT = 50;
/** The number of events, and the bytes of their payloads, that a request changes in one tick. */
const CHUNK_EVENTS = 100;
const CHUNK_BYTES = 4 * 1024 * 1024;
const POLL_MS = 5;
const SELECTION = ["name", "key", "scope", "id", "before"] as const;

export async function listEvents(exchange: AdminRequest): Promise<AdminResponse> {
  const {
    limit,
    cursor,
    sort = "key",
    ...filter
  } = readQuery(exchange, ...SELECTION, "after", "missed", "sort", "limit", "cursor");
  const query = { ...withTimes(filter), missed: booleanParam(filter.missed, "missed") };
  const pageSize = parsePageSize(limit, PAGE_DEFAULT);
  const items: EventInfo[] = [];
  let nextCursor: string | undefined;
  // A filter by ID selects few events, so their payloads are shown in full.
  const isBrief = filter.id === undefined;
  const previous = cursor === undefined ? undefined : pointerOf(cursor);
  const events =
    oneOf("key", "time")(sort, "sort") === "time"
      ? findNewestEvents(exchange.engine, query, previous?.[1])
      : findEvents(exchange.engine, query, previous);
  for await (const found of events) {
    if (items.length === pageSize) return { body: { items, nextCursor } };
    items.push(redactPayloads(exchange.operator, infoOf(found, isBrief)));
    nextCursor = Buffer.from(found.pointer.toReversed().join(" ")).toString("base64url");
  }
  return { body: { items } satisfies Page<EventInfo> };
}

function pointerOf(cursor: string): EventPointer {
  const [, position, topic] =
    /^(\d{1,16}) (topics\/.*)$/s.exec(Buffer.from(cursor, "base64url").toString()) ?? [];
  if (topic === undefined) throw invalidRequest('"cursor" is not a valid cursor for this list');
  return [topic, Number(position)];
}

function infoOf({ topic, row }: FoundEvent, isBrief: boolean): EventInfo {
  const deliveredTo = knownEventRecipients(row);
  return {
    name: topic.name,
    key: topic.key,
    ...(topic.scope !== undefined && { scope: topic.scope }),
    id: row.id,
    acceptedAt: toIso(Math.floor(row.position / EVENT_POSITIONS_PER_MS)),
    value: previewValue(row.value, isBrief),
    ...(deliveredTo && { deliveredTo }),
    ...((row.isMissed ?? row.missedBy) && { missed: true }),
  };
}

function withTimes({
  after,
  before,
  ...rest
}: Partial<Record<(typeof SELECTION)[number] | "after", string>>): ParsedEventFilter {
  return {
    ...rest,
    after: after === undefined ? undefined : asTimestamp(after, "after"),
    before: before === undefined ? undefined : asTimestamp(before, "before"),
  };
}

/** Takes no filter that would leave many gaps in a topic, because a wait skips deleted events one by one. */
export async function deleteEventsRoute(exchange: AdminRequest): Promise<AdminResponse> {
  const { engine } = exchange;
  const { dryRun, ...filter } = readQuery(exchange, ...SELECTION, "dryRun");
  // An empty key or scope, as from an unset shell variable, must not select the events of every name.
  if (!filter.name && !filter.key && !filter.scope) throw invalidRequest('specify "name", "key" or "scope"');
  const query = withTimes(filter);
  const isDryRun = booleanParam(dryRun, "dryRun");
  const change = auditedChange(exchange, "delete events", describe(filter));
  const remove = async (events: readonly EventPointer[], batched: readonly EventPointer[]): Promise<number> =>
    isDryRun
      ? events.length + batched.length
      : ((await change.propose({ kind: "delete-events", events, batched })).removed ?? 0);
  let [deleted, removedFromBatches] = [0, 0];
  for await (const chunk of inChunks(findEvents(engine, query)))
    deleted += await remove(
      chunk.map(({ pointer }) => pointer),
      [],
    );
  await awaitPendingStarts(engine);
  for await (const batched of findBatchedEvents(engine, query))
    removedFromBatches += await remove([], batched);
  await change.finish(`deleted ${deleted}; removed ${removedFromBatches} from batches`);
  if (!isDryRun) await syncPartitions(engine, "has not deleted the events yet", "Repeat the request.");
  if (!isDryRun && query.id === undefined) await callAllPartitions(engine, PURGE_EXPIRED_EVENTS_RPC, query);
  return { body: { deleted, removedFromBatches } satisfies DeletedEvents };
}

/** Removes the markers of a partition's expired events, because they contain the keys. */
export const PURGE_EXPIRED_EVENTS_RPC: Rpc<ParsedEventFilter, void> = {
  name: "admin.forget-events",
  run: (engine, query) =>
    removeEventMarkers(
      engine,
      (topic, { position }) =>
        matchesEventTopic(query, splitTopicKey(topic)) &&
        position < (query.before ?? Infinity) * EVENT_POSITIONS_PER_MS,
    ),
};

/** Waits until the events that have been accepted are in their invocations or batches. The queue holds copies of them. */
async function awaitPendingStarts(engine: EngineAccess): Promise<void> {
  const { log } = engine.tables.events;
  for (const { tail } = log; log.head < tail; await engine.delay(POLL_MS))
    await whenDurable(engine, undefined);
}

const REDELIVERY = {
  name: text,
  key: text,
  scope: text,
  id: text,
  after: text,
  before: text,
  missed: asBoolean,
  service: text,
  handler: text,
  again: asBoolean,
  dryRun: asBoolean,
};

export async function redeliverEvents(exchange: AdminRequest): Promise<AdminResponse> {
  const { engine } = exchange;
  const { again = false, dryRun = false, ...fields } = readFields(jsonBody(exchange), REDELIVERY);
  const { service: _service, handler: _handler, ...filter } = fields;
  const [service, handler] = [required(fields.service, "service"), required(fields.handler, "handler")];
  const subscriber = `${service}/${handler}`;
  const kind = subscriberKind(engine, required(filter.name, "name"), subscriber);
  const change = auditedChange(exchange, "redeliver events", `${describe(filter)} to ${subscriber}`);
  const skipped = { alreadyDelivered: 0, unknown: 0, withoutKey: 0 };
  const deliver = async ({ pointer, topic: { name, key, scope }, row }: FoundEvent): Promise<boolean> => {
    if (filter.missed === true && !isEventMissedBy(engine.tables, row, subscriber)) return false;
    const received = !again && hasReceivedEvent(engine.tables, name, row, subscriber);
    if (received !== false) skipped[received ? "alreadyDelivered" : "unknown"] += 1;
    else if (kind !== "plain" && key === "") skipped.withoutKey += 1;
    else if (dryRun) return true;
    else {
      const address = { service, handler, key: kind === "plain" ? "" : key, scope, isRun: kind === "run" };
      const recipient = { service, handler, id: engine.invocationIdFor({ ...address, isSpread: true }) };
      return !(await change.propose({ kind: "redeliver-event", event: pointer, recipient, again })).unchanged;
    }
    return false;
  };
  let delivered = 0;
  for await (const chunk of inChunks(findEvents(engine, { ...withTimes(filter), missed: filter.missed })))
    delivered += (await Promise.all(chunk.map(deliver))).filter(Boolean).length;
  await change.finish(`delivered ${delivered}${again ? "; including earlier deliveries" : ""}`);
  return { body: { delivered, skipped } satisfies RedeliveredEvents };
}

function subscriberKind({ tables }: EngineAccess, name: string, subscriber: string): string {
  const all = tables.subscribers.get(name) ?? [];
  const names = all.map(({ service, handler }) => `${service}/${handler}`);
  const kind = all[names.indexOf(subscriber)]?.kind;
  if (kind !== undefined) return kind;
  const others =
    names.length === 0 ? "Register a subscriber first" : `Its subscribers are ${names.join(", ")}`;
  throw invalidRequest(`${subscriber} does not subscribe to the event "${name}". ${others}`, {
    field: "handler",
  });
}

async function* inChunks(
  events: AsyncIterable<FoundEvent>,
): AsyncGenerator<readonly FoundEvent[], void, void> {
  let [chunk, bytes] = [[] as FoundEvent[], 0];
  for await (const event of events) {
    bytes += event.row.value.length;
    if (chunk.push(event) < CHUNK_EVENTS && bytes < CHUNK_BYTES) continue;
    yield chunk;
    [chunk, bytes] = [[], 0];
  }
  if (chunk.length > 0) yield chunk;
}

function describe(filter: object): string {
  return Object.entries(filter)
    .map(([field, value]) => `${field}=${String(value)}`)
    .join(" ");
}

type AuditedChange = {
  propose(body: RecordBody): Promise<ApplyOutcomeDetail>;
  /** Adds the totals to the audit entry, if anything has changed. */
  finish(detail: string): Promise<void>;
};

/** Gives the records of a request one audit entry. Each record carries it, so a crash cannot leave a change without it. */
function auditedChange(exchange: AdminRequest, action: string, target: string): AuditedChange {
  const { engine, audit, operator, settings } = exchange;
  const entry = audit.entryOf(operator, { action, target }, "incomplete");
  let hasChanged = false;
  return {
    async propose(body) {
      const outcome = await engine.propose(body, [auditEntryWrite(entry)]);
      if (!outcome.ok) {
        const { code, message } = outcome;
        throw new HoldfastError(isErrorCode(code) ? code : "internal-error", {}, { message });
      }
      hasChanged ||= outcome.detail?.unchanged !== true;
      return outcome.detail ?? {};
    },
    async finish(detail) {
      if (!hasChanged) return;
      const done = { ...entry, detail, outcome: "done" };
      await engine.propose({ kind: "keep-documents" }, [auditEntryWrite(done)]);
      settings.onAction?.(auditToLogEntry(done));
    },
  };
}
