/** Builds the input of replay checks, for in-flight invocations and for the next runs of schedules. */

import {
  checkCanRunOnDeployment,
  IN_PROCESS_SCHEME,
  neverReachedHandler,
  objectLists,
  toObjectRowKey,
  readListItems,
  findRetainedEvent,
  hasRequestedDeployment,
  invocationTags,
  unreachedAttemptsOf,
  type EventWaiterFields,
  type Tables,
  type HandlerTarget,
  deriveRandomSeed,
  type EventBatchRow,
  encodeSubscriberInput,
  type Invocation,
  type JournalEntry,
  replayCheckStartMessage,
  scheduledTargetKey,
  type ScheduleRow,
  scheduleSettings,
  usesRestateSdk,
  withListReadItems,
} from "@holdfast/engine";
import {
  decodeReceivedEvent,
  encodeReceivedEvent,
  eventWaitQueryKey,
  toEventWaitQuery,
  type LookAheadEventWait,
  type EventWaitQuery,
  type ListTail,
  type CheckedInvocation,
  encodeMessage,
  EVENT_LOOKUP_ROUNDS_MAX,
  FIRST_AWAKEABLE_INDEX,
  formatInvocationId,
  type HeaderPair,
  MessageType,
  MISSING_EVENTS_FINDING,
  pickFlowControl,
  RAW_INVOCATION_ID_BYTES,
  type ReplayCheckSubject,
  type Result,
  SCHEDULE_DUE_HEADER,
  SCHEDULE_NAME_HEADER,
  scheduleInputText,
  type StartMessage,
  type Verdict,
} from "@holdfast/protocol";

import type { EngineAccess, ReplayChecker } from "../../../runtime/index.ts";
import type { ParsedFilter } from "../invocations/invocation-search.ts";
import { eachOpenEventBatch } from "../triggers/list-triggers.ts";

/** A placeholder for the id of a schedule's next run. */
const NEXT_RUN_ID = formatInvocationId(new Uint8Array(RAW_INVOCATION_ID_BYTES));
const utf8 = new TextEncoder();

export type ReplayInput = {
  readonly start: StartMessage;
  readonly journal: readonly JournalEntry[];
  /** Absent without a look-ahead. */
  readonly events?: EventLookups;
};

export type ReplayCase = {
  readonly subject: ReplayCheckSubject;
  readonly invocation: CheckedInvocation;
  /** The deployment that runs the invocation if nothing changes. */
  readonly current: string | undefined;
  /** True if the invocation stays on `current` when code is registered at a new address. */
  readonly isPinned?: boolean;
  readonly createdAt: number;
  /** Reads the journal. The rows may change, so call this before any `await`. */
  readonly input: () => ReplayInput;
};

export function toReplayCase(
  engine: EngineAccess,
  row: Readonly<Invocation>,
  looksAhead: boolean,
): ReplayCase {
  const { tables } = engine;
  const { service, handler, kind } = row.target;
  return {
    subject: {
      service,
      handler,
      kind,
      usesRestateSdk: usesRestateSdk(row),
      ...(isAtCommand(row) && { isAtCommand: true }),
    },
    invocation: toReplayCheckCallRef(row),
    current: row.deployment ?? tables.service(service)?.deployment,
    isPinned: staysOnDeployment(tables, row),
    createdAt: row.createdAt,
    input() {
      const journal = tables.journal(row).map((entry) => withListReadItems(tables, entry));
      const start = replayCheckStartMessage(tables, row, journal, engine.now());
      if (!looksAhead) return { start, journal };
      const now = Math.max(engine.now(), row.status === "scheduled" ? row.scheduledAt : 0);
      const stored = lookAheadFields(tables, row.target, now);
      const sleeps = [...row.open].flatMap(([id, open]) =>
        open.kind === "sleep" ? [[id, open.since] as const] : [],
      );
      const events = new EventLookups(() => engine.tables, row);
      return { start: { ...start, ...stored, lookAhead: { ...stored.lookAhead, sleeps } }, journal, events };
    },
  };
}

function staysOnDeployment(tables: Tables, row: Readonly<Invocation>): boolean {
  const deployment = tables.deployments.get(row.deployment ?? "");
  // The code of an embedded engine is always replaced in place.
  if (deployment === undefined || deployment.url.startsWith(IN_PROCESS_SCHEME)) return false;
  return !followsRouting(row) && checkCanRunOnDeployment(tables, deployment.id, row) === undefined;
}

/** A call in the backlog, or one whose attempts have not connected, has a deployment but can still start on a newer one. */
function followsRouting(row: Readonly<Invocation>): boolean {
  const { status, attempt, commandCount } = row;
  const isReconnecting =
    status === "running" && commandCount === 1 && unreachedAttemptsOf(row) === attempt - 1;
  return (neverReachedHandler(row) || isReconnecting) && !hasRequestedDeployment(row);
}

function isAtCommand({ status, awaiting, open, namedSignals }: Readonly<Invocation>): boolean {
  if (namedSignals.size > 0) return false;
  if (status !== "suspended" || awaiting === undefined)
    return [...open.values()].some(({ kind }) => kind === "run");
  return (
    awaiting.namedSignals.length === 0 && awaiting.signals.every((index) => index < FIRST_AWAKEABLE_INDEX)
  );
}

/** Returns the Start message with the events that have been looked up so far. */
export function replayStartMessage({ start, events }: ReplayInput): StartMessage {
  return start.lookAhead && events
    ? { ...start, lookAhead: { ...start.lookAhead, events: events.all } }
    : start;
}

/** Runs a replay check, and repeats it for as long as the handler waits for retained events that it has not received. */
export async function runReplayCheckWithEvents(
  checker: ReplayChecker,
  input: ReplayInput,
  deployment: string,
): Promise<Verdict> {
  for (let round = 0; round <= EVENT_LOOKUP_ROUNDS_MAX; round++) {
    const verdict = await checker.check({ ...replayStartMessage(input), deployment }, input.journal);
    const outcome = input.events?.add(verdict.outlook?.eventQueries ?? []) ?? "none";
    if (outcome === "none") return verdict;
    if (outcome === "full") break;
  }
  return MISSING_EVENTS_FINDING;
}

export function toReplayCheckCallRef(row: Readonly<Invocation>): CheckedInvocation {
  const { id, target } = row;
  const tags = invocationTags(row);
  return {
    id,
    ...(target.kind === "plain" ? {} : { key: target.key }),
    ...(tags === undefined ? {} : { tags }),
  };
}

/** Returns the Start fields that enable the look-ahead. */
export function lookAheadFields(
  tables: Tables,
  target: HandlerTarget,
  now: number,
): Pick<StartMessage, "state" | "partialState"> & Required<Pick<StartMessage, "lookAhead">> {
  if (target.kind === "plain") return { state: [], partialState: true, lookAhead: { now } };
  const lists = newestListPages(tables, target);
  const object = tables.objects.get(toObjectRowKey(target));
  const state: Array<readonly [string, Uint8Array]> = [];
  let stateBytes = 0;
  for (const entry of object?.state ?? []) {
    stateBytes += entry[0].length + entry[1].length;
    if (stateBytes > REPLAY_DATA_BYTES_MAX) break;
    state.push(entry);
  }
  const promises: Array<readonly [string, Result]> = [];
  let promiseBytes = 0;
  for (const [name, { result }] of object?.promises ?? []) {
    if (result !== undefined) promises.push([name, result]);
    promiseBytes += name.length + (result?.kind === "value" ? result.value.length : 0);
  }
  return {
    state,
    partialState: stateBytes > REPLAY_DATA_BYTES_MAX,
    lookAhead: promiseBytes > REPLAY_DATA_BYTES_MAX ? { now, lists } : { now, lists, promises },
  };
}

/** Returns the approximate size of a replay check's messages. */
export function replayCheckInputBytes({ start, journal }: ReplayInput): number {
  let bytes = journal.reduce((sum, { body }) => sum + body.length, 0);
  for (const [, value] of start.state) bytes += value.length;
  for (const [, result] of start.lookAhead?.promises ?? [])
    if (result.kind === "value") bytes += result.value.length;
  for (const { items } of start.lookAhead?.lists ?? []) for (const item of items) bytes += item.length;
  return bytes;
}

/**
 * Yields the schedules that a check with this filter covers, pausing for other engine work in between. A filter with
 * conditions other than service and handler matches no schedule.
 */
export async function* replayCasesOfSchedules(
  engine: EngineAccess,
  { service, handler, ...others }: ParsedFilter,
  names?: ReadonlySet<string>,
): AsyncGenerator<ReplayCase, void, void> {
  if (Object.values(others).some((value) => value !== undefined)) return;
  if (!engine.tables.partitions.isCoordinator) return;
  const { schedules } = engine.tables;
  for (const { name } of schedules.all()) {
    await engine.pause();
    const row = names?.has(name) === false ? undefined : schedules.get(name);
    if (row === undefined || row.ended !== undefined) continue;
    // Skip a schedule that is declared in code, because the new code replaces it. The exception is an input set by an
    // operator, which is kept and must be checked.
    if (row.declared !== undefined && row.set.input === undefined) continue;
    const found = scheduleCase(engine, row);
    const { subject } = found;
    if ((service ?? subject.service) === subject.service && (handler ?? subject.handler) === subject.handler)
      yield found;
  }
}

function scheduleCase(engine: EngineAccess, row: Readonly<ScheduleRow>): ReplayCase {
  const { tables } = engine;
  const { name } = row;
  const settings = scheduleSettings(row);
  const { service, handler } = settings;
  const hasKey = (settings.key ?? "") !== "";
  const served = tables.service(service);
  const kind = served?.handlers.get(handler)?.kind ?? (hasKey ? "exclusive" : "plain");
  const schedule = { name, hasKey, isDeclared: row.declared !== undefined };
  return {
    subject: { service, handler, kind, usesRestateSdk: false, schedule },
    invocation: { id: `schedule ${name}` },
    current: served?.deployment,
    createdAt: row.createdAt,
    input() {
      const due = Math.max(engine.now(), row.next?.due ?? 0);
      const flow = pickFlowControl(settings);
      const target = {
        service,
        handler,
        kind,
        key: scheduledTargetKey(tables, name, settings, due),
        ...flow,
      };
      const headers: HeaderPair[] = [
        [SCHEDULE_NAME_HEADER, name],
        [SCHEDULE_DUE_HEADER, new Date(due).toISOString()],
      ];
      const value = utf8.encode(scheduleInputText(settings));
      const body = encodeMessage({ type: MessageType.Input, headers, value });
      const journal = [{ type: MessageType.Input, body, at: due, attempt: 0, deployment: "", cause: "" }];
      const start = {
        ...firstAttemptStartMessage(target, name),
        ...flow,
        ...lookAheadFields(tables, target, due),
      };
      return {
        start,
        journal,
        events: new EventLookups(() => engine.tables, { createdAt: due, extras: undefined }),
      };
    },
  };
}

export function firstAttemptStartMessage(
  { service, handler, key }: HandlerTarget,
  seed: string,
): Omit<StartMessage, "state" | "partialState"> {
  return {
    type: MessageType.Start,
    invocationId: NEXT_RUN_ID,
    knownEntries: 1,
    service,
    handler,
    key,
    attempt: 1,
    retryCount: 0,
    sinceLastEntryMs: 0,
    randomSeed: deriveRandomSeed(seed),
    stepFailures: [],
    recordedOn: "",
    deployment: "",
    takesSchemaNotes: true,
    endsCalls: true,
    takesEarlyUndos: true,
    isTrial: true,
  };
}

// Builds the input of replay checks for open batches, which are checked as the invocations that they will become.

/**
 * Yields the open batches that match the filter. A filter with conditions other than service, handler, key and IDs matches
 * none. Read the batches before the invocations, so that a batch that starts in the meantime is not missed.
 */
export async function* openBatchReplayCases(
  engine: EngineAccess,
  { service, handler, key, ids, ...others }: ParsedFilter,
): AsyncGenerator<ReplayCase, void, void> {
  if (Object.values(others).some((value) => value !== undefined)) return;
  for await (const batch of eachOpenEventBatch(engine)) {
    const { id, target } = batch;
    const isMatch =
      (service ?? target.service) === target.service &&
      (handler ?? target.handler) === target.handler &&
      (key ?? target.key) === target.key;
    if (isMatch && (ids?.includes(id) ?? true)) yield batchCase(engine, batch);
  }
}

function batchCase(engine: EngineAccess, { id, target, events }: Readonly<EventBatchRow>): ReplayCase {
  const { tables } = engine;
  const { service, handler, kind, key } = target;
  const now = engine.now();
  return {
    subject: { service, handler, kind, usesRestateSdk: false, isBatch: true },
    invocation: { id, ...(kind === "plain" ? {} : { key }) },
    current: tables.service(service)?.deployment,
    createdAt: now,
    input() {
      const body = encodeSubscriberInput(events, true);
      const journal = [{ type: MessageType.Input, body, at: now, attempt: 0, deployment: "", cause: "" }];
      const start = {
        ...firstAttemptStartMessage(target, id),
        invocationId: id,
        ...pickFlowControl(target),
        ...lookAheadFields(tables, target, now),
      };
      const reader = { createdAt: now, extras: { eventsAfter: events.at(-1)?.position ?? 0 } };
      return { start, journal, events: new EventLookups(() => engine.tables, reader) };
    },
  };
}

// Reads the retained events and the lists that a look-ahead needs.

/** The maximum size of each kind of stored data in one replay check: state, promises, lists and events. */
const REPLAY_DATA_BYTES_MAX: number = 1024 * 1024;
const LIST_ITEMS_MAX = 10_000;
const LOOKUPS_MAX = 1_000;
/** The number of consecutive events that are read for one query, so that a loop of waits needs few repetitions. */
const PREFETCH_MAX = 100;

/** Returns the newest pages of each list. Small lists come first, so that a large list does not displace them. */
function newestListPages(tables: Tables, target: HandlerTarget): readonly ListTail[] {
  const lists = [...objectLists(tables, tables.objects.get(toObjectRowKey(target)))];
  const left = { bytes: REPLAY_DATA_BYTES_MAX, items: LIST_ITEMS_MAX };
  return lists
    .toSorted(([, a], [, b]) => a.bytes - b.bytes)
    .map(([name, { id, next, pages }]) => {
      let from = next;
      for (const { first, bytes } of pages.toReversed()) {
        if (bytes > left.bytes || from - first > left.items) break;
        left.bytes -= bytes;
        left.items -= from - first;
        from = first;
      }
      return { name, length: next, items: readListItems(tables, id, from, next).items };
    });
}

/** The events that the replay checks of one invocation have asked for. The new and the current code see the same results. */
class EventLookups {
  readonly #tables: () => Tables;
  readonly #reader: EventWaiterFields;
  readonly #lookups = new Map<string, LookAheadEventWait>();
  #bytes = 0;

  constructor(tables: () => Tables, reader: EventWaiterFields) {
    this.#tables = tables;
    this.#reader = reader;
  }

  get all(): readonly LookAheadEventWait[] {
    return [...this.#lookups.values()];
  }

  /** Returns "none" if all of the waits would stay pending, and "full" if a result exceeds the limits of a replay check. */
  add(queries: readonly EventWaitQuery[]): "none" | "found" | "full" {
    let outcome: "none" | "found" = "none";
    const following: EventWaitQuery[] = [];
    for (const query of queries) {
      const position = this.#lookUp(query);
      if (position === undefined) return "full";
      if (position === 0) continue;
      outcome = "found";
      following.push({ ...query, after: position });
    }
    for (const query of following) this.#prefetch(query);
    return outcome;
  }

  /** Uses at most half of each limit, because the handler may never ask for these events. */
  #prefetch(query: EventWaitQuery): void {
    let { after } = query;
    for (let count = 1; after > 0 && count < PREFETCH_MAX; count++)
      after = this.#lookUp({ ...query, after }, 0.5) ?? 0;
  }

  /** Returns the event's position, 0 if there is no event, or undefined if the result exceeds this share of the limits. */
  #lookUp(input: EventWaitQuery, share = 1): number | undefined {
    const query = toEventWaitQuery(input);
    const key = eventWaitQueryKey(query);
    const known = this.#lookups.get(key);
    if (known !== undefined) return known.received ? decodeReceivedEvent(known.received).position : 0;
    const topic = { name: query.event, key: query.key, scope: query.scope || undefined };
    const event = findRetainedEvent(this.#tables(), this.#reader, topic, query);
    const bytes = this.#bytes + (event?.value.length ?? 0);
    if (bytes > REPLAY_DATA_BYTES_MAX * share || this.#lookups.size >= LOOKUPS_MAX * share) return undefined;
    this.#bytes = bytes;
    this.#lookups.set(key, { ...query, ...(event && { received: encodeReceivedEvent(event) }) });
    return event?.position ?? 0;
  }
}
