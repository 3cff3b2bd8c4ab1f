/**
 * Invocation statuses, and the filters that select invocations. The admin API and the CLI are generated from these tables,
 * and tests check the documentation against them. A new filter in `InvocationFilter` does not compile until it is in
 * `INVOCATION_FILTERS` and the server has a condition for it.
 */

import type { Tags } from "./tags.ts";

export const INVOCATION_STATUSES = [
  /** Has a start time in the future. */
  "scheduled",
  /** The invocation is waiting for its key's lock, which another invocation holds. */
  "queued",
  /** The invocation is waiting for a concurrency slot, because its scope has reached a limit. */
  "ready",
  "running",
  /** An attempt failed, and the next one is scheduled. */
  "backing-off",
  /** The invocation is waiting for an event, and no attempt is running. */
  "suspended",
  /** Stopped until an operator resumes, cancels or kills it. */
  "paused",
  "completed",
] as const;

export type InvocationStatus = (typeof INVOCATION_STATUSES)[number];

/** The statuses of in-flight invocations. */
export const OPEN_STATUSES: readonly InvocationStatus[] = INVOCATION_STATUSES.filter(
  (status) => status !== "completed",
);

/**
 * The reasons why an invocation can be waiting. Every in-flight invocation has exactly one, and a completed invocation has
 * none.
 */
export const WAIT_REASONS = [
  /** The invocation is waiting for a promise or an awakeable that must be settled externally. */
  "decision",
  /** Stopped until an operator resumes, cancels or kills it. */
  "paused",
  /** An attempt is due, but no process serves the deployment that the invocation is pinned to. */
  "no-process",
  /** An attempt or a step failed and will be retried. */
  "retry",
  /** Another invocation holds the lock for this invocation's key. */
  "key",
  /** The invocation's scope has reached a limit. */
  "limit",
  /** The invocation is sleeping. */
  "timer",
  /** The invocation is waiting for the result of another invocation. */
  "call",
  /** The invocation has failed, and is waiting for its cancelled callees to end. */
  "callees",
  "signal",
  /** The start time is in the future. */
  "scheduled",
  /** The handler is executing a step or its own code. */
  "running",
] as const;

export type WaitReason = (typeof WAIT_REASONS)[number];

/** Selects invocations, in the query of a list and in the body of a bulk action. All given conditions must match. */
export type InvocationFilter = {
  readonly ids?: readonly string[];
  /** First characters of the id. */
  readonly idPrefix?: string;
  readonly service?: string;
  readonly handler?: string;
  readonly key?: string;
  readonly scope?: string;
  /** Matches invocations that have all of these tags, such as `{ customer: "ada" }`. */
  readonly tags?: Tags;
  readonly status?: readonly InvocationStatus[];
  readonly reason?: readonly WaitReason[];
  readonly deployment?: string;
  readonly result?: "success" | "failure";
  readonly createdBefore?: string;
  readonly createdAfter?: string;
  /** Matches completed invocations that took longer than this duration from creation to completion, such as "5s". */
  readonly longerThan?: string;
  readonly shorterThan?: string;
  readonly idempotencyKey?: string;
  /** Text in the message of the last failure. */
  readonly failureContains?: string;
  /** Matches invocations whose failure belongs to this group. The group id comes from `GET /invocations/failures`. */
  readonly failureGroup?: string;
  /** The id of the calling invocation. */
  readonly caller?: string;
  /** The event that started the invocation, alone or in a batch: its name, optionally followed by a space and its ID. */
  readonly event?: string;
};

/**
 * The type of a filter's value. In JSON it is a string, an array or an object. In a query string and in the CLI, a list is
 * comma-separated.
 */
export type FilterType = "text" | "texts" | "tags" | "statuses" | "reasons" | "result" | "time" | "duration";

export type InvocationFilterSpec = {
  readonly kind: FilterType;
  /** The option of `holdfast invocations`. Absent for ids, which are positional arguments. */
  readonly option?: string;
  /** The placeholder for the value in the option's help. */
  readonly value?: string;
  readonly help?: string;
};

export const INVOCATION_FILTERS = {
  ids: { kind: "texts" },
  idPrefix: { kind: "text" },
  service: { kind: "text", option: "service", value: "NAME", help: "only invocations of this service" },
  handler: { kind: "text", option: "handler", value: "NAME", help: "only invocations of this handler" },
  key: {
    kind: "text",
    option: "key",
    value: "KEY",
    help: "only invocations with this object or workflow key",
  },
  scope: { kind: "text", option: "scope", value: "SCOPE", help: "only invocations in this scope" },
  tags: {
    kind: "tags",
    option: "tag",
    value: "NAME=VALUE",
    help: "only invocations with this tag, such as customer=ada; repeatable",
  },
  status: {
    kind: "statuses",
    option: "status",
    value: "STATUS",
    help: `only invocations with one of these comma-separated statuses: ${INVOCATION_STATUSES.join(", ")}`,
  },
  reason: {
    kind: "reasons",
    option: "reason",
    value: "REASON",
    help: `only invocations with one of these comma-separated wait reasons: ${WAIT_REASONS.join(", ")}`,
  },
  deployment: {
    kind: "text",
    option: "deployment",
    value: "ID",
    help: "only invocations pinned to this deployment",
  },
  result: {
    kind: "result",
    option: "result",
    value: "success|failure",
    help: "only invocations that completed with this result",
  },
  createdBefore: {
    kind: "time",
    option: "before",
    value: "TIME",
    help: "only invocations created before this time; a duration such as 2h means that long ago",
  },
  createdAfter: {
    kind: "time",
    option: "after",
    value: "TIME",
    help: "only invocations created after this time; a duration such as 2h means that long ago",
  },
  longerThan: {
    kind: "duration",
    option: "longer-than",
    value: "DURATION",
    help: "only completed invocations that took longer than this, such as 5s",
  },
  shorterThan: {
    kind: "duration",
    option: "shorter-than",
    value: "DURATION",
    help: "only completed invocations that took less time than this, such as 5s",
  },
  idempotencyKey: {
    kind: "text",
    option: "idempotency-key",
    value: "KEY",
    help: "only invocations with this idempotency key",
  },
  failureContains: {
    kind: "text",
    option: "failure",
    value: "TEXT",
    help: "only invocations whose last failure contains this text",
  },
  failureGroup: {
    kind: "text",
    option: "failure-group",
    value: "ID",
    help: "only invocations in this failure group, as listed by invocations failures",
  },
  caller: { kind: "text", option: "caller", value: "ID", help: "only invocations called by this invocation" },
  event: {
    kind: "text",
    option: "event",
    value: "EVENT",
    help: 'only invocations started by this event, as NAME or "NAME ID"',
  },
} as const satisfies Readonly<Record<keyof InvocationFilter, InvocationFilterSpec>>;

export type CallFilterName = keyof typeof INVOCATION_FILTERS;

/**
 * The sort keys of `GET /invocations`. Sorting by duration lists only completed invocations. Sorting by start lists only
 * delayed invocations, and always puts the soonest first. When sorting by a string, ties are ordered newest first.
 */
export const INVOCATION_SORTS = [
  "created",
  "duration",
  "start",
  "status",
  "reason",
  "service",
  "handler",
  "deployment",
] as const;
export type InvocationSort = (typeof INVOCATION_SORTS)[number];

/** The sort directions. "desc" sorts newest first, longest first, or from Z to A. */
export const SORT_DIRECTIONS = ["desc", "asc"] as const;
export type SortDirection = (typeof SORT_DIRECTIONS)[number];

/** Returns the default direction for a sort key. Strings sort from A to Z. */
export function defaultSortDirection(sort: InvocationSort): SortDirection {
  return sort === "created" || sort === "duration" ? "desc" : "asc";
}

/** The fields that `GET /invocations/count` can group by. */
export const COUNT_GROUP_BY_FIELDS = ["status", "service", "handler", "deployment", "reason"] as const;
/** The prefix that selects grouping by a tag's values, as in "tag:customer". */
export const GROUP_BY_TAG_PREFIX = "tag:";
export type CountedBy = (typeof COUNT_GROUP_BY_FIELDS)[number] | `${typeof GROUP_BY_TAG_PREFIX}${string}`;

/**
 * The response of `GET /invocations/count`: the number of matching invocations, grouped by status, service, handler,
 * deployment, reason or tag value.
 */
export type InvocationCounts = {
  readonly by: CountedBy;
  readonly total: number;
  /**
   * When grouping by a tag, the number of distinct values. `items` contains the 1,000 most frequent values, followed by one
   * item for the invocations without the tag.
   */
  readonly distinct?: number;
  /** The largest group first. */
  readonly items: readonly InvocationGroupCount[];
};

export type InvocationGroupCount = {
  readonly status?: InvocationStatus;
  /** Set when grouping by service or by handler. */
  readonly service?: string;
  readonly handler?: string;
  /** Set when grouping by deployment. Absent for invocations that have not started. */
  readonly deployment?: string;
  /** Set when grouping by reason. Absent for completed invocations. */
  readonly reason?: WaitReason;
  /** The tag's value when grouping by a tag. Absent for invocations without the tag. */
  readonly value?: string;
  readonly count: number;
  /** The creation time of the oldest invocation in the group. */
  readonly oldest: string;
  /** When grouping by reason, the services in the group, most frequent first. */
  readonly services?: readonly string[];
};
