/** Assigns each row of one old partition to new partitions. A row of an unknown kind is rejected, so none is lost. */
import { must } from "../assert.ts";
import { EVENT_BATCH_CODEC, CANCEL_ON_LINK_CODEC } from "../codec/event-codec.ts";
import { decodeInvocation, encodeInvocation } from "../codec/invocation-codec.ts";
import { journalChunkKey } from "../codec/journal-codec.ts";
import {
  decodeLimitBucket,
  decodeDeployment,
  decodeObjectRow,
  decodeTimer,
  encodeDeployment,
} from "../codec/row-codec.ts";
import { STREAM_CODEC } from "../codec/stream-list-codec.ts";
import { jsonCodec } from "../codec/versioned-row-codec.ts";
import type { EventBatchRow, EventWaiterRow, TopicRow } from "../event-rows.ts";
import {
  COORDINATOR_ID,
  partitionOfId,
  routeToPartition,
  callRoutingKey,
  type PartitionLayout,
} from "../partition-placement.ts";
import type { HandlerOutcomeCounts, ReleaseHistoryRow } from "../release-rows.ts";
import type { BucketRow, RateDebt, Invocation, TimerRow } from "../rows.ts";
import { isWaitingForCallees } from "../rules/calls/callee-wait-state.ts";
import { clearQueuePositions } from "../rules/core/queue-fields.ts";
import { setRemoteCaller, setChainPrincipal } from "../rules/core/request-fields.ts";
import { callGroupKey } from "../rules/dispatch/call-groups.ts";
import { heldInFlightBuckets } from "../rules/limits/in-flight-slots.ts";
import { resolveQueueOptions } from "../rules/limits/limit-rules.ts";
import { streamRoutingKey } from "../rules/streams/cross-partition-streams.ts";
import {
  CANCEL_ON_LINK_PREFIX,
  getCancelOnLink,
  cancelOnLinkKey,
  splitCancelOnLinkKey,
} from "../tables/cancel-on-index.ts";
import type { EventTables } from "../tables/event-tables.ts";
import { toIndexedColumns } from "../tables/invocation-table.ts";
import type { CheckpointWrite } from "../tables/packed-writes.ts";
import { scanPrefix } from "../tables/table.ts";
import {
  documentRowKey,
  CALL_GROUP_PREFIX,
  SERVICE_RULE_ROOT,
  splitObjectRowKey,
  type Tables,
} from "../tables/tables.ts";
import { GrowthError } from "./growth-error.ts";
import type { QuiescedPartitionRows } from "./quiesced-rows.ts";

/** Every partition keeps all exceptions in memory, and stores them in one row. */
const EXCEPTIONS_MAX = 10_000;
/** The ingress does not follow a longer chain of callers either. */
const CALLERS_MAX = 100;
/** The number of principals that are cached. IDs sort by time, so a caller is usually copied shortly before its callee. */
const PRINCIPALS_MAX = 100_000;
/** The server's documents that every part of a partition needs. */
const SHARED_DOCUMENTS: ReadonlySet<string> = new Set(
  [
    "ids-secret",
    "stream-tokens/secret",
    "incident-cursors/failed-undos",
    "restore/history",
    "restore/secret",
  ].map(documentRowKey),
);
/** The key prefixes of the incidents that operators see, with one partition and with several. */
const INCIDENTS = documentRowKey("incidents/");
const MERGED_INCIDENTS = documentRowKey("merged-incidents/");
const TOPIC = jsonCodec<TopicRow>("A topic");
const RELEASES = jsonCodec<ReleaseHistoryRow>("A release history");
const WAITER = jsonCodec<EventWaiterRow>("An event waiter");
const NO_OUTCOMES = { succeeded: 0, failed: 0, stalled: 0 };

type Write = readonly [partition: number, write: CheckpointWrite];
/** The new partitions of a row. The function form returns each partition's version of the row, if it has one. */
type Copies = number | "all" | "none" | ((partition: number) => Uint8Array | undefined);

/** The parts of a new partition that are recomputed instead of copied. */
export type RepartitionRebuiltRows = {
  readonly debts: Map<string, RateDebt>;
  /** The invocations that were running or waiting for an attempt. The other fields determine their order. */
  readonly admitted: Array<{
    readonly id: string;
    readonly rank: number;
    readonly priority: number;
    readonly seq: number;
  }>;
  /** The failed invocations whose callees may now be in other partitions. */
  readonly ending: string[];
  /** The number of in-flight slots that are held in each bucket. */
  readonly inFlightSlots: Map<string, number>;
  readonly pendingCounts: BucketRow["pendingCounts"];
  /** The numbers of pinned invocations, stalled invocations and event waiters. */
  readonly counts: Map<string, number>;
};

export type PartitionSplitOptions = {
  readonly tables: Tables;
  readonly rows: QuiescedPartitionRows;
  /** The number of the old partition. The new partition with the same number keeps the rows that belong to no key. */
  readonly partition: number;
  readonly oldCount: number;
  /** The new layout, to which this class adds exceptions. */
  readonly layout: PartitionLayout & { readonly exceptions: Record<string, number> };
};

export class PartitionSplitter {
  readonly #old: PartitionSplitOptions;
  readonly #rebuilt = new Map<number, RepartitionRebuiltRows>();
  /** The new partition of each list and stream, by its number. */
  readonly #sequences = new Map<number, number>();
  readonly #principals = new Map<string, string | undefined>();
  #exceptions = 0;

  constructor(options: PartitionSplitOptions) {
    this.#old = options;
    for (let to = options.partition; to < options.layout.count; to += options.oldCount)
      this.#rebuilt.set(to, {
        debts: new Map(),
        admitted: [],
        ending: [],
        inFlightSlots: new Map(),
        pendingCounts: this.#old.tables.buckets.get(SERVICE_RULE_ROOT)?.pendingCounts,
        counts: new Map(),
      });
  }

  /** Valid after all writes have been read. */
  rebuiltIn(partition: number): RepartitionRebuiltRows {
    return must(
      this.#rebuilt.get(partition),
      `partition ${partition} among the parts of ${this.#old.partition}`,
    );
  }

  *writes(): Generator<Write, void, void> {
    const { rows } = this.#old;
    this.#exceptions = Object.keys(this.#old.layout.exceptions).length;
    for (const [, value] of rows.all("invocations")) yield* this.#invocation(decodeInvocation(value));
    for (const [key, value] of rows.all("meta", "streams/"))
      this.#sequences.set(STREAM_CODEC.decode(value).id, this.#streamOwner(key));
    for (const [, value] of rows.all("meta", "event-waiters/")) {
      const { id, topic } = WAITER.decode(value);
      this.#count(this.#idOwner(id), topic);
    }
    for (const [, value] of rows.all("meta", "batches/")) this.#assignBatch(EVENT_BATCH_CODEC.decode(value));
    yield* splitCancelLists(this.#old.tables.events, (id) => this.#idOwner(id));
    const tables: Record<string, (key: string, value: Uint8Array) => Copies> = {
      objects: (key, value) => this.#object(key, value),
      // The other inboxes are limit queues and the backlog.
      inbox: (key) =>
        key.startsWith("\u0001") ? "none" : this.#objectOwner(key.slice(0, key.lastIndexOf("\u0000"))),
      timers: (_key, value) => this.#timer(decodeTimer(value)),
      deployments: (id, value) => (to) =>
        encodeDeployment({ ...decodeDeployment(value), live: this.#counted(to, id) }),
      meta: (key, value) => this.#meta(key, value),
    };
    for (const [table, copiesOf] of Object.entries(tables))
      for (const [key, stored] of rows.all(table)) {
        const copies = copiesOf(key, stored);
        if (copies === "none") continue;
        for (const to of typeof copies === "number" ? [copies] : this.#rebuilt.keys()) {
          const value = typeof copies === "function" ? copies(to) : stored;
          if (value !== undefined) yield [to, { table, key, value }];
        }
      }
    if (this.#old.oldCount > 1) return;
    for (const [key, value] of rows.all("meta", INCIDENTS))
      yield [COORDINATOR_ID, { table: "meta", key: MERGED_INCIDENTS + key.slice(INCIDENTS.length), value }];
  }

  *#invocation(row: Invocation): Generator<Write, void, void> {
    const { id, target } = row;
    const to = this.#assignPartition(row);
    this.#withdraw(row, to);
    const { inFlightSlots } = this.rebuiltIn(to);
    for (const bucket of heldInFlightBuckets(row))
      inFlightSlots.set(bucket, (inFlightSlots.get(bucket) ?? 0) + 1);
    if (row.source.kind === "invocation") this.#recordCaller(row);
    if (row.status !== "completed" && row.deployment !== undefined) this.#count(to, row.deployment);
    if (row.extras?.stalledOn !== undefined)
      this.#count(to, `releases/${target.service} ${row.extras.stalledOn} ${target.handler}`);
    for (const list of row.extras?.lists ?? []) this.#sequences.set(list, to);
    yield [
      to,
      { table: "invocations", key: id, value: encodeInvocation(row), columns: toIndexedColumns(row) },
    ];
    for (const key of row.chunks.map((first) => journalChunkKey(id, first)))
      yield [to, { table: "journal", key, value: must(this.#old.rows.chunk(key), `journal chunk ${key}`) }];
  }

  /** Stores what a callee can no longer look up if its callers end up in other partitions. */
  #recordCaller(row: Invocation): void {
    const target = this.#old.tables.invocations.get(row.source.id)?.target;
    if (target !== undefined) setRemoteCaller(row, target);
    const principal = this.#principalOf(row);
    setChainPrincipal(row, principal);
    if (this.#principals.size === PRINCIPALS_MAX) this.#principals.clear();
    this.#principals.set(row.id, principal);
  }

  /** Returns the ingress principal who started the chain of calls. */
  #principalOf(row: Readonly<Invocation>): string | undefined {
    let each: Readonly<Invocation> | undefined = row;
    for (let depth = 0; each !== undefined && depth < CALLERS_MAX; depth++) {
      const { kind, id }: Invocation["source"] = each.source;
      if (each.extras?.principal !== undefined) return each.extras.principal;
      if (kind === "ingress") return id || undefined;
      if (this.#principals.has(id)) return this.#principals.get(id);
      each = this.#old.tables.invocations.get(id);
    }
    return undefined;
  }

  /** Returns the new partition of an invocation, and adds an exception if its ID would select another one. */
  #assignPartition(row: Readonly<Invocation>): number {
    const { layout, partition } = this.#old;
    const requested = this.#homePartition(row);
    // An earlier exception can keep an invocation in a partition that does not have its slot.
    const to = this.#rebuilt.has(requested) ? requested : partition;
    if (to === partitionOfId(layout, row.id)) return to;
    if (
      row.idempotencyKey !== undefined &&
      callRoutingKey(layout, row.target) === undefined &&
      isGrouped(row)
    )
      throw new GrowthError(
        `${row.id} has both an idempotency key and debounce or singleton, which needs a scope with several partitions`,
        `Give the calls to ${row.target.service}/${row.target.handler} a scope, let the in-flight ones finish, and purge the failed ones.`,
      );
    if (++this.#exceptions > EXCEPTIONS_MAX)
      throw new GrowthError(
        `More than ${EXCEPTIONS_MAX} invocations must stay with their original or their debounce or singleton group`,
        "Purge completed restarts and failed grouped calls, let the grouped calls finish, and repeat the command.",
      );
    layout.exceptions[row.id] = to;
    return to;
  }

  /** A batch of events already has the ID of its future invocation, which must be with its key or group. */
  #assignBatch({ id, target }: EventBatchRow): void {
    const { layout, tables } = this.#old;
    const group = callGroupKey({
      target,
      extras: { queueing: resolveQueueOptions(tables, target, undefined) ?? {} },
    });
    const routingKey = callRoutingKey(layout, target) ?? group;
    const to = routingKey === undefined ? this.#idOwner(id) : routeToPartition(layout, routingKey);
    if (to !== partitionOfId(layout, id)) layout.exceptions[id] = to;
  }

  #homePartition(row: Readonly<Invocation>): number {
    const { layout, tables } = this.#old;
    for (let each = row; ;) {
      const routingKey =
        callRoutingKey(layout, each.target) ?? (isGrouped(each) ? callGroupKey(each) : undefined);
      if (routingKey !== undefined) return routeToPartition(layout, routingKey);
      // A restart receives the signals of its original.
      const original = each.source.kind === "restart" ? tables.invocations.get(each.source.id) : undefined;
      if (original === undefined) return this.#idOwner(each.id);
      each = original;
    }
  }

  /** Takes an invocation out of its concurrency slots and queues, and notes whether the new partition must admit it. */
  #withdraw(row: Invocation, to: number): void {
    const { backlog, queueing } = row.extras ?? {};
    if (isWaitingForCallees(row) && row.extras?.ending?.timer === "") this.rebuiltIn(to).ending.push(row.id);
    const isQueued = row.status === "ready" && row.inboxSeq !== 0;
    if (row.status === "running" || backlog !== undefined || isQueued) {
      const [rank, priority] = isQueued
        ? [row.attempt > 0 ? 2 : 3, row.attempt > 0 ? 0 : (queueing?.priority ?? 0)]
        : [backlog ? 1 : 0, 0];
      this.rebuiltIn(to).admitted.push({ id: row.id, rank, priority, seq: backlog?.[1] ?? row.inboxSeq });
      row.status = "ready";
      row.inboxSeq = 0;
    }
    if (this.#old.tables.backlog.queues.some(({ id, isNew }) => isNew && id === backlog?.[0]))
      row.deployment = undefined;
    row.hasSlot = false;
    clearQueuePositions(row);
  }

  #object(key: string, value: Uint8Array): number {
    const to = this.#objectOwner(key);
    for (const list of decodeObjectRow(value).lists?.values() ?? []) this.#sequences.set(list, to);
    return to;
  }

  #timer({ kind, id }: TimerRow): Copies {
    if (["sleep", "start", "retry", "expiry", "deadline", "ending"].includes(kind)) return this.#idOwner(id);
    if (["rate", "limits", "limit-sweep", "backlog", "probe"].includes(kind)) return "none";
    if (kind === "permit-report" || kind === "permit-grants") return "none";
    if (kind === "schedule" || kind === "batch") return this.#old.partition;
    if (kind === "promises") return this.#objectOwner(id);
    if (kind === "stream") return this.#streamOwner(id);
    if (kind === "event") return "all";
    throw unknownRow(`a timer of the kind ${kind}`);
  }

  #meta(key: string, value: Uint8Array): Copies {
    const { layout, partition, tables } = this.#old;
    const [kind = "", second = ""] = key.split("/");
    if (
      ["partition", "limit-rules", "tag-paths", "routing-facts", "event-log", "events", "event-ids"].includes(
        kind,
      )
    )
      return "all";
    if (kind === "expired-events") return "all";
    if (kind === "backlog" || kind === "log-mark" || kind === "cancel-links") return "none";
    if (kind === "batches" || kind.startsWith("schedule")) return partition;
    switch (kind) {
      case "lanes":
      case "shares":
        return this.#keepDebt(key, decodeLimitBucket(value).debt);
      case "groups": {
        const [service = "", , objectKey = "", scope = ""] = JSON.parse(
          key.slice(CALL_GROUP_PREFIX.length),
        ) as string[];
        return routeToPartition(
          layout,
          callRoutingKey(layout, { service, key: objectKey, scope: scope || undefined }) ?? key,
        );
      }
      case "documents":
        // A bulk action skips an invocation only if the invocation's own partition has the link.
        if (second === "audit-links") return this.#idOwner(key.split("/")[2] ?? "");
        return SHARED_DOCUMENTS.has(key) ? "all" : partition;
      case "releases":
        return (to) => this.#releasesIn(to, key, value);
      case "deadlock":
        return this.#objectOwner(JSON.parse(key.slice("deadlock/counters/".length)) as string);
      case "streams":
        return this.#streamOwner(key);
      case "lists":
      case "pages":
        return must(this.#sequences.get(Number(second)), `owner of ${key}`);
      case "topics":
        return (to) => {
          const topic = { ...TOPIC.decode(value), waiters: this.#counted(to, key) };
          return topic.waiters === 0 && topic.first === topic.next ? undefined : TOPIC.encode(topic);
        };
      case "event-waiters":
        return this.#idOwner(WAITER.decode(value).id);
      case "partitions":
        if (second === "aliases") return this.#idOwner(must(tables.partitions.aliases.get(key), key));
        if (second === "ledgers")
          for (const [bucket, debt] of Object.entries(
            tables.partitions.ledger(key.split("/")[2] ?? "")?.debts ?? {},
          ))
            this.#keepDebt(bucket, debt);
        if (["placement", "links", "outbox", "permits", "ledgers"].includes(second)) return "none";
    }
    throw unknownRow(`the row ${JSON.stringify(key)}`);
  }

  /** Each part keeps the whole debt of a service, so that growth does not grant a second burst. */
  #keepDebt(bucket: string, own: RateDebt | undefined): Copies {
    const [root, scope = ""] = bucket.split("/");
    const ledger = root === "shares" ? this.#old.tables.partitions.ledger(scope) : undefined;
    const debt = ledger?.debts[bucket] ?? own;
    if (debt === undefined || debt.amount <= 0) return "none";
    for (const [to, { debts }] of this.#rebuilt)
      if (root === "shares" || to === routeToPartition(this.#old.layout, scope)) debts.set(bucket, debt);
    return "none";
  }

  /** The outcomes stay in the old partition's number, except for the stalled invocations, which count where they run. */
  #releasesIn(to: number, key: string, value: Uint8Array): Uint8Array {
    const history = RELEASES.decode(value);
    for (const { number, handlers } of history.releases)
      for (const [index, outcomes] of handlers.entries()) {
        const { handler } = outcomes;
        const stalledIn = (each: number): number => this.#counted(each, `${key} ${number} ${handler}`);
        const moved = [...this.#rebuilt.keys()].reduce(
          (sum, each) => sum + (each === to ? 0 : stalledIn(each)),
          0,
        );
        const none: HandlerOutcomeCounts = {
          handler,
          ...NO_OUTCOMES,
          suspended: 0,
          opening: NO_OUTCOMES,
          streak: 0,
          streakSince: 0,
          lastFailureAt: 0,
        };
        handlers[index] =
          to === this.#old.partition
            ? { ...outcomes, stalled: outcomes.stalled - moved }
            : { ...none, stalled: stalledIn(to) };
      }
    return RELEASES.encode(history);
  }

  #idOwner(id: string): number {
    return partitionOfId(this.#old.layout, id) ?? routeToPartition(this.#old.layout, id);
  }

  #objectOwner(key: string): number {
    const { layout } = this.#old;
    return routeToPartition(layout, callRoutingKey(layout, splitObjectRowKey(key)) ?? "");
  }

  #streamOwner(key: string): number {
    return routeToPartition(this.#old.layout, streamRoutingKey(key));
  }

  #count(to: number, name: string): void {
    this.rebuiltIn(to).counts.set(name, this.#counted(to, name) + 1);
  }

  #counted(to: number, name: string): number {
    return this.rebuiltIn(to).counts.get(name) ?? 0;
  }
}

function isGrouped(row: Readonly<Invocation>): boolean {
  return (
    (row.status !== "completed" || row.extras?.seenReplacement !== undefined) &&
    callGroupKey(row) !== undefined
  );
}

function unknownRow(what: string): GrowthError {
  return new GrowthError(`This version cannot assign ${what} to a partition`, "Report this as a bug.");
}

// Divides the cancel lists of an old partition among its parts, and keeps their order.

function* splitCancelLists(
  events: EventTables,
  partitionOf: (id: string) => number,
): Generator<readonly [partition: number, write: CheckpointWrite], void, void> {
  for (const [key, head] of scanPrefix(events.cancelLinks, CANCEL_ON_LINK_PREFIX)) {
    const { topic, id: owner } = splitCancelOnLinkKey(key);
    // The heads sort before all other links.
    if (owner !== "") return;
    const lists = new Map<number, string[]>();
    for (let id = head.next; id !== ""; id = getCancelOnLink(events, topic, id).next) {
      const to = partitionOf(id);
      if (!lists.has(to)) lists.set(to, [""]);
      lists.get(to)?.push(id);
    }
    for (const [to, ids] of lists)
      for (const [index, id] of ids.entries()) {
        const value = CANCEL_ON_LINK_CODEC.encode({
          previous: ids.at(index - 1) ?? "",
          next: ids[index + 1] ?? "",
        });
        yield [to, { table: "meta", key: cancelOnLinkKey(topic, id), value }];
      }
  }
}
