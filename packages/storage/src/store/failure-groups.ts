/** Groups failed invocations by cause. `failureGroupId` in the engine decides which failures share a cause. */

import {
  decodeInvocation,
  journalInReverse,
  failureGroupId,
  findCurrentFailure,
  type Invocation,
} from "@holdfast/engine";
import { hasTags, type Tags } from "@holdfast/engine";

import type { FailureGroup, FailureGroupQuery } from "./checkpoint-store.ts";
import { TagValueCounter } from "./tag-counts.ts";

/**
 * The maximum number of groups in a response, largest first. There can be very many if every failure has a unique message,
 * and an operator would not read more.
 */
const GROUPS_MAX = 500;
export const LISTED_TAG_VALUES_MAX = 5;

/** The attributes that the failures in a group share. `message` and `at` come from the newest failure that was read. */
export type FailureGroupCause = Pick<FailureGroup, "id" | "service" | "handler" | "where" | "byRequest"> & {
  message: string;
  at: number;
};

export type StoredFailure = {
  readonly cause: FailureGroupCause;
  /** The times of the first (`since`) and newest (`at`) of the consecutive failed attempts. */
  readonly since: number;
  readonly at: number;
  /** True if the invocation is being retried or is paused. */
  readonly isOpen: boolean;
  /** True if the invocation has completed and was restarted. */
  readonly isRepeated: boolean;
  readonly tags: Tags | undefined;
};

/** Reads the failure of a stored invocation, if it has one. `chunkAt` reads a chunk of the invocation's journal. */
export function readStoredFailure(
  value: Uint8Array,
  chunkAt: (id: string, first: number) => Uint8Array | undefined,
): StoredFailure | undefined {
  const row = decodeInvocation(value);
  const seen = findCurrentFailure(row, () => journalInReverse(row, (first) => chunkAt(row.id, first)));
  if (seen === undefined) return undefined;
  const { service, handler } = row.target;
  const isOpen = row.result === undefined;
  return {
    cause: { id: failureGroupId(row, seen), service, handler, ...seen },
    since: isOpen ? Math.min(seen.at, failingSince(row)) : seen.at,
    at: seen.at,
    isOpen,
    isRepeated: !isOpen && row.events.some(({ kind }) => kind === "restarted"),
    tags: row.extras?.tags,
  };
}

/**
 * Returns the time at which the current series of failed attempts started. The time is derived from the recorded backoff
 * periods. If there are very many periods, some have been merged, and the result is slightly too early.
 */
export function failingSince({ breaks, retryCount }: Pick<Invocation, "breaks" | "retryCount">): number {
  const tries = breaks.slice(Math.max(0, breaks.length - retryCount));
  return tries.find(({ why }) => why === "backing-off")?.from ?? Number.POSITIVE_INFINITY;
}

type Deployment = { readonly id: string; count: number; first: number };
type Counted = {
  readonly cause: FailureGroupCause;
  count: number;
  open: number;
  repeated: number;
  first: number;
  newest: number;
  readonly parts: number[];
  readonly deployments: Map<string, Deployment>;
  readonly tags: Map<string, TagValueCounter>;
};

/** Returns the groups that have failures in the query's time range, largest first. */
export function largestFailureGroups<Group extends Pick<FailureGroup, "count" | "newest">>(
  groups: readonly Group[],
): Group[] {
  return groups
    .filter(({ count }) => count > 0)
    .toSorted((a, b) => b.count - a.count || b.newest - a.newest)
    .slice(0, GROUPS_MAX);
}

export class FailureGrouper {
  readonly #query: FailureGroupQuery;
  readonly #groups = new Map<string, Counted>();

  constructor(query: FailureGroupQuery) {
    this.#query = query;
  }

  add({ cause, since, at, isOpen, isRepeated, tags }: StoredFailure, deployment: string): void {
    if (!hasTags(tags, this.#query.tags ?? {})) return;
    const group = this.#groupOf(cause);
    group.first = Math.min(group.first, since);
    group.newest = Math.max(group.newest, at);
    const on = group.deployments.get(deployment) ?? { id: deployment, count: 0, first: since };
    group.deployments.set(deployment, on);
    on.count += 1;
    on.first = Math.min(on.first, since);
    const { after, until, parts } = this.#query;
    if (at < after || at > until) return;
    group.count += 1;
    for (const [name, value] of Object.entries(tags ?? {})) {
      const tally = group.tags.get(name) ?? new TagValueCounter();
      group.tags.set(name, tally);
      tally.add(value, at);
    }
    if (isOpen) group.open += 1;
    if (isRepeated) group.repeated += 1;
    const part = Math.min(parts - 1, Math.floor((parts * (at - after)) / Math.max(1, until - after)));
    group.parts[part] = (group.parts[part] ?? 0) + 1;
  }

  groups(): readonly FailureGroup[] {
    const { isWhole = false } = this.#query;
    const all = [...this.#groups.values()];
    const valuesOf = ([name, tally]: readonly [string, TagValueCounter]) =>
      [name, tally.top(isWhole ? Infinity : LISTED_TAG_VALUES_MAX)] as const;
    return (isWhole ? all : largestFailureGroups(all)).map(
      ({ cause: { at: _at, ...cause }, deployments, tags, ...group }) => ({
        ...cause,
        ...group,
        deployments: [...deployments.values()],
        ...(tags.size === 0 ? {} : { tags: Object.fromEntries([...tags].map(valuesOf)) }),
      }),
    );
  }

  #groupOf(cause: FailureGroupCause): Counted {
    const known = this.#groups.get(cause.id);
    if (known !== undefined) {
      if (cause.at > known.cause.at) Object.assign(known.cause, { message: cause.message, at: cause.at });
      return known;
    }
    const group = {
      cause: { ...cause },
      count: 0,
      open: 0,
      repeated: 0,
      first: Number.POSITIVE_INFINITY,
      newest: 0,
      parts: Array.from({ length: this.#query.parts }, () => 0),
      deployments: new Map<string, Deployment>(),
      tags: new Map<string, TagValueCounter>(),
    };
    this.#groups.set(cause.id, group);
    return group;
  }
}
