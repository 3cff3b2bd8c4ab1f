/**
 * A view of the invocations for one incident check. Searches run in the store's thread against the last checkpoint. A
 * bounded number of current rows is then read, yielding to other work in between. No checkpoint is forced, so new
 * invocations appear a few seconds late.
 */

import { toObjectRowKey, invocationTags, type Invocation } from "@holdfast/engine";
import {
  OPEN_STATUSES,
  TagCounter,
  countNoun,
  pluralNoun,
  formatTagFilter,
  type IncidentTagValues,
  type Tags,
} from "@holdfast/protocol";
import type { InvocationCount, SlowCallQuery } from "@holdfast/storage";

import { wasMoveRejected } from "../../admin/index.ts";
import type { Engine } from "../../runtime/index.ts";
import { formatHandler, consoleHref, type Finding, type HandlerName, type KnownIncident } from "./finding.ts";

/** Each search reads its share of `ROWS_SHARED` rows, clamped between `ROWS_MIN` and `ROWS_MAX`. */
const ROWS_SHARED = 2_000;
const ROWS_MIN = 20;
const ROWS_MAX = 500;
/** Limits for one check: the maximum number of handlers for each kind of search, and the maximum number of callers. */
const HANDLERS_MAX = 100;
const CALLERS_MAX = 2_000;
const TAGS_SHOWN = 3;
const VALUES_SHOWN = 20;
const SERVICES_SHOWN = 3;
/** Matches the names of tags that identify people or organizations. These tags are listed first. */
const OF_PEOPLE = /customer|tenant|user|account|client|team|org/i;

export type IncidentCall = Readonly<Invocation>;

/** The fields that are kept from a row. A whole row can be several megabytes. */
export type ScannedCall = {
  readonly id: string;
  readonly service: string;
  readonly tags: Tags | undefined;
  readonly callers: readonly string[];
  /** The queue length of the key whose lock the invocation holds. */
  readonly queued: number;
  /** The number of calls that were dropped because the invocation is a singleton. */
  readonly dropped: number;
  readonly wasMoveRejected: boolean;
};

export type FindingImpact = Pick<Finding, "calls" | "callIds" | "tags" | "page"> & {
  /** A phrase such as "90 calls from 20 customers". */
  readonly who: string;
  /** A phrase such as "; 90 calls to orders are blocked by them", or "". */
  readonly behind: string;
  /** The number of calls that are waiting for a key, or were dropped because of a singleton. */
  readonly queued: number;
};

/** The calls in one partition of a handler that is failing in any partition. */
export type FailingCallSample = {
  /** The calls that began to fail most recently. `since` is the time at which they did. */
  readonly failing: ReadonlyArray<Pick<ScannedCall, "tags"> & { readonly since: number }>;
  /** The newest calls that are failing or have succeeded. */
  readonly newest: ReadonlyArray<{ readonly createdAt: number; readonly isFailing: boolean }>;
};

/** The observations that the detectors of several partitions exchange. */
export type SharedScanData = {
  /** This partition's samples, by handler name. */
  readonly failing: Map<string, FailingCallSample>;
  /** The samples of the other partitions in the previous check. */
  readonly elsewhere: ReadonlyArray<ReadonlyMap<string, FailingCallSample>>;
  /** For each finding about permanent failures, by identity, the command at which most calls failed. */
  readonly failedAt: Map<string, string>;
  /** The IDs of the affected invocations that block a caller in another partition. */
  readonly awaitedRemotely: Set<string>;
};

export class InvocationScan {
  readonly engine: Engine;
  readonly now: number;
  readonly groups: readonly InvocationCount[];
  /** The incidents that are not closed, by identity. */
  readonly known: ReadonlyMap<string, KnownIncident>;
  /** The IDs of the invocations that already belong to a finding. Later detectors do not report them again. */
  readonly explained: Set<string> = new Set();
  /** Undefined if there is only one partition. */
  readonly sharing: SharedScanData | undefined;
  #callersLeft = CALLERS_MAX;

  constructor(engine: Engine, known: ReadonlyMap<string, KnownIncident>, sharing?: SharedScanData) {
    this.sharing = sharing;
    this.engine = engine;
    this.known = known;
    this.now = engine.now();
    this.groups = engine.store.countInvocations().filter(({ count }) => count > 0);
  }

  count(wants: (group: InvocationCount) => boolean): number {
    return this.groups.reduce((sum, group) => sum + (wants(group) ? group.count : 0), 0);
  }

  /**
   * Returns the handlers that have matching invocations, ordered by descending count, each with the number of rows that may
   * be read for it.
   */
  handlers(wants: (group: InvocationCount) => boolean): ReadonlyArray<readonly [HandlerName, limit: number]> {
    const sorted = this.groups.filter(wants).toSorted((a, b) => b.count - a.count);
    const found = new Map(
      sorted.map(({ service, handler }) => [`${service}/${handler}`, { service, handler }]),
    );
    const limit = Math.max(ROWS_MIN, Math.min(ROWS_MAX, Math.floor(ROWS_SHARED / found.size)));
    return [...found.values()].slice(0, HANDLERS_MAX).map((handler) => [handler, limit]);
  }

  /**
   * Yields the current rows of a search. A row may have changed since the checkpoint, so it might no longer match the
   * conditions.
   */
  async *rows(
    conditions: Omit<SlowCallQuery, "order" | "limit">,
    limit: number = ROWS_MAX,
    order: "oldest" | "newest" = "oldest",
  ): AsyncGenerator<IncidentCall, void, void> {
    const hits = await this.engine.store.searchInvocations({ ...conditions, order, limit });
    yield* this.rowsOf(hits.map(({ id }) => id));
  }

  async *rowsOf(ids: readonly string[]): AsyncGenerator<IncidentCall, void, void> {
    for (const id of ids.slice(0, ROWS_MAX)) {
      await this.engine.pause();
      const row = this.engine.tables.invocations.get(id);
      if (row !== undefined) yield row;
    }
  }

  summarize(row: IncidentCall): ScannedCall {
    const { id, target, waiters } = row;
    const { tables } = this.engine;
    const object = target.kind === "plain" ? undefined : tables.objects.get(toObjectRowKey(target));
    const queued = object?.holder === id ? object.inboxLength : 0;
    return {
      id,
      service: target.service,
      tags: invocationTags(row),
      callers: waiters.map((one) => one.id),
      queued,
      dropped: this.engine.meters.dropped.causedBy(row),
      wasMoveRejected: wasMoveRejected(tables, row),
    };
  }

  /**
   * Computes the impact of these stopped invocations, including the calls that they are blocking. `list` is the query of the
   * console page that lists the invocations, and `unread` is the number of further invocations that were not read.
   */
  async impactOf(
    own: readonly ScannedCall[],
    list: Readonly<Record<string, string>>,
    unread = 0,
  ): Promise<FindingImpact> {
    for (const { id } of own) this.explained.add(id);
    const { callers, isWhole } = await this.#callersOf(own);
    const isRemote = (id: string): boolean => this.engine.tables.partitions.remoteOwnerOf(id) !== undefined;
    if (this.sharing !== undefined)
      for (const one of [...own, ...callers])
        if (one.callers.some(isRemote)) this.sharing.awaitedRemotely.add(one.id);
    const waiting = new Map<string, number>();
    const add = (service: string, count: number): void =>
      void (count > 0 && waiting.set(service, (waiting.get(service) ?? 0) + count));
    for (const { service } of callers) add(service, 1);
    for (const { service, queued } of [...own, ...callers]) add(service, queued);
    const behind = [...waiting.values()].reduce((sum, count) => sum + count, 0);
    const dropped = [...own, ...callers].reduce((sum, one) => sum + one.dropped, 0);
    const ownTags = affectedTags(own, list);
    const tags = ownTags.length > 0 ? ownTags : affectedTags(callers, { status: OPEN_STATUSES.join() });
    const services = [...waiting.keys()].slice(0, SERVICES_SHOWN).join(", ");
    const them = own.length + unread === 1 ? "it" : "them";
    const atLeast = unread > 0 || !isWhole ? "at least " : "";
    const blocked = `; ${atLeast}${countNoun(behind, "call")} to ${services}${waiting.size > SERVICES_SHOWN ? " and others" : ""} ${behind === 1 ? "is" : "are"} blocked by ${them}`;
    const lost = `; ${countNoun(dropped, "later call was", "later calls were")} dropped by the singleton option`;
    return {
      calls: own.length + unread + behind + dropped,
      callIds: [...own, ...callers].map(({ id }) => id),
      tags,
      page: consoleHref(["invocations"], list),
      who: countNoun(own.length + unread, "call") + tenantPhrase(tags, unread > 0),
      behind: (behind === 0 ? "" : blocked) + (dropped === 0 ? "" : lost),
      queued: behind - callers.length + dropped,
    };
  }

  async #callersOf(
    own: readonly ScannedCall[],
  ): Promise<{ callers: readonly ScannedCall[]; isWhole: boolean }> {
    const callers: ScannedCall[] = [];
    // The list grows during the iteration.
    const ids = own.flatMap((one) => one.callers);
    for (const id of ids) {
      if (this.explained.has(id)) continue;
      if (this.#callersLeft-- <= 0) return { callers, isWhole: false };
      await this.engine.pause();
      const row = this.engine.tables.invocations.get(id);
      if (row === undefined || row.status === "completed") continue;
      this.explained.add(id);
      const seen = this.summarize(row);
      callers.push(seen);
      ids.push(...seen.callers.slice(0, CALLERS_MAX));
    }
    return { callers, isWhole: true };
  }
}

export function sameHandlerFilter(handler: HandlerName): (group: HandlerName) => boolean {
  return (group) => formatHandler(group) === formatHandler(handler);
}

/** Returns a label such as "customer ada". Prefers a tag that identifies people. */
export function tenantLabel(tags: Tags | undefined): string | undefined {
  const entries = Object.entries(tags ?? {});
  return (entries.find(([name]) => OF_PEOPLE.test(name)) ?? entries[0])?.join(" ");
}

/** Returns a phrase such as " from 20 customers" or " from customer ada", or "". */
export function tenantPhrase([tag]: readonly IncidentTagValues[], isPart: boolean): string {
  if (tag === undefined) return "";
  if (tag.distinct === 1 && !isPart) return ` from ${tag.name} ${tag.values[0]?.value}`;
  return ` from ${isPart ? "at least " : ""}${countNoun(tag.distinct, tag.name, pluralNoun(tag.name))}`;
}

export function affectedTags(
  all: ReadonlyArray<Pick<ScannedCall, "tags">>,
  list: Readonly<Record<string, string>>,
): IncidentTagValues[] {
  const tally = new TagCounter();
  for (const { tags } of all) tally.add(tags);
  return tally
    .counts()
    .toSorted((a, b) => Number(OF_PEOPLE.test(b.name)) - Number(OF_PEOPLE.test(a.name)))
    .slice(0, TAGS_SHOWN)
    .map(({ name, distinct, values }) => {
      const page = (value: string): string =>
        consoleHref(["invocations"], { ...list, tags: formatTagFilter({ [name]: value }) });
      return {
        name,
        distinct,
        values: values.slice(0, VALUES_SHOWN).map((one) => ({ ...one, page: page(one.value) })),
      };
    });
}
