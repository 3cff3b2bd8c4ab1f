/**
 * The statuses of invocations, and the filters that select them. The admin API and the command line are made from these tables, and
 * tests compare the documentation with them. A new filter in `InvocationFilter` does not compile until it is in `INVOCATION_FILTERS` and
 * the server has a condition for it.
 */

import type { Tags } from "./tags.ts";

export const INVOCATION_STATUSES = [
  /** Its start is in the future. */
  "scheduled",
  /** Waits for the lock of its key, which another invocation holds. */
  "queued",
  /** Waits for a concurrency slot, because the limits of its scope are reached. */
  "ready",
  "running",
  /** An attempt failed, and the next one is scheduled. */
  "backing-off",
  /** Waits for an event, without an attempt. */
  "suspended",
  /** Stopped until an operator resumes, cancels or kills it. */
  "paused",
  "completed",
] as const;

export type InvocationStatus = (typeof INVOCATION_STATUSES)[number];

/** Of invocations that have not ended. */
export const OPEN_STATUSES: readonly InvocationStatus[] = INVOCATION_STATUSES.filter(
  (status) => status !== "completed",
);

/** What an open invocation waits for, in one word. Each has exactly one of them, and one that has completed has none. */
export const INVOCATION_REASONS = [
  /** A promise or an awakeable, which someone outside settles. */
  "decision",
  /** Stopped until an operator resumes, cancels or kills it. */
  "paused",
  /** An attempt is due, and no process serves the deployment that it is bound to. */
  "no-process",
  /** An attempt or a step failed, and is tried again. */
  "retry",
  /** Another invocation holds the lock of its key. */
  "key",
  /** The limits of its scope are reached. */
  "limit",
  /** A sleep. */
  "timer",
  /** The result of another invocation. */
  "call",
  "signal",
  /** Its start is in the future. */
  "scheduled",
  /** Its handler executes a step, or its own code. */
  "running",
] as const;

export type WaitReason = (typeof INVOCATION_REASONS)[number];

/** Selects invocations, in the query of a list and in the body of a bulk action. All given conditions must match. */
export type InvocationFilter = {
  readonly ids?: readonly string[];
  /** First characters of the id. */
  readonly idPrefix?: string;
  readonly service?: string;
  readonly handler?: string;
  readonly key?: string;
  readonly scope?: string;
  /** It has all of these tags: `{ customer: "ada" }`. */
  readonly tags?: Tags;
  readonly status?: readonly InvocationStatus[];
  readonly reason?: readonly WaitReason[];
  readonly deployment?: string;
  readonly result?: "success" | "failure";
  readonly createdBefore?: string;
  readonly createdAfter?: string;
  /** Completed ones that took longer than this from creation to completion: "5s". */
  readonly longerThan?: string;
  readonly shorterThan?: string;
  readonly idempotencyKey?: string;
  /** Text in the message of the last failure. */
  readonly failureContains?: string;
  /** Failures with one cause, by the id in `GET /invocations/failures`. */
  readonly failureGroup?: string;
  /** Id of the invocation whose handler called it. */
  readonly caller?: string;
};

/** In JSON a text, a list or an object. In a query and on the command line a list is one text with commas. */
export type FilterKind = "text" | "texts" | "tags" | "statuses" | "reasons" | "result" | "time" | "duration";

export type FilterInfo = {
  readonly kind: FilterKind;
  /** The option of `holdfast invocations`. Absent where ids are arguments. */
  readonly option?: string;
  /** Stands for the value in the option's help. */
  readonly value?: string;
  readonly help?: string;
};

export const INVOCATION_FILTERS = {
  ids: { kind: "texts" },
  idPrefix: { kind: "text" },
  service: { kind: "text", option: "service", value: "NAME", help: "of this service" },
  handler: { kind: "text", option: "handler", value: "NAME", help: "of this handler" },
  key: { kind: "text", option: "key", value: "KEY", help: "of this object or workflow key" },
  scope: { kind: "text", option: "scope", value: "SCOPE", help: "in this scope" },
  tags: { kind: "tags", option: "tag", value: "NAME=VALUE", help: "with this tag: customer=ada; repeatable" },
  status: {
    kind: "statuses",
    option: "status",
    value: "STATUS",
    help: `in this status: ${INVOCATION_STATUSES.join(", ")}; separate several by commas`,
  },
  reason: {
    kind: "reasons",
    option: "reason",
    value: "REASON",
    help: `waiting for this: ${INVOCATION_REASONS.join(", ")}; separate several by commas`,
  },
  deployment: { kind: "text", option: "deployment", value: "ID", help: "bound to this deployment" },
  result: { kind: "result", option: "result", value: "success|failure", help: "completed with this result" },
  createdBefore: {
    kind: "time",
    option: "before",
    value: "TIME",
    help: "created before this time, or longer ago than this: 2h",
  },
  createdAfter: {
    kind: "time",
    option: "after",
    value: "TIME",
    help: "created after this time, or within the last: 2h",
  },
  longerThan: {
    kind: "duration",
    option: "longer-than",
    value: "DURATION",
    help: "completed after more than this: 5s",
  },
  shorterThan: {
    kind: "duration",
    option: "shorter-than",
    value: "DURATION",
    help: "completed after less than this: 5s",
  },
  idempotencyKey: {
    kind: "text",
    option: "idempotency-key",
    value: "KEY",
    help: "started with this idempotency key",
  },
  failureContains: {
    kind: "text",
    option: "failure",
    value: "TEXT",
    help: "with this text in the last failure",
  },
  failureGroup: {
    kind: "text",
    option: "failure-group",
    value: "ID",
    help: "failures with one cause, as listed by invocations failures",
  },
  caller: { kind: "text", option: "caller", value: "ID", help: "called by this invocation" },
} as const satisfies Readonly<Record<keyof InvocationFilter, FilterInfo>>;

export type FilterName = keyof typeof INVOCATION_FILTERS;

/**
 * What `GET /invocations` can sort by. By duration, it lists those that have completed. By start, it lists those that are
 * delayed, and only with the soonest first. By a text, the newest of each text come first.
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

/** "desc" begins with the newest, with the longest, or with Z. */
export const SORT_DIRECTIONS = ["desc", "asc"] as const;
export type SortDirection = (typeof SORT_DIRECTIONS)[number];

/** The direction of a list that gives none: texts begin with A. */
export function usualDirection(sort: InvocationSort): SortDirection {
  return sort === "created" || sort === "duration" ? "desc" : "asc";
}

/** What `GET /invocations/count` can count by. */
export const COUNTED_BY = ["status", "service", "handler", "deployment", "reason"] as const;
/** Before the name of a tag, to count by its values. */
export const BY_TAG = "tag:";
export type CountedBy = (typeof COUNTED_BY)[number] | `${typeof BY_TAG}${string}`;

/** `GET /invocations/count`: how many invocations match, in groups of one status, service, handler, deployment, reason or value of a tag. */
export type InvocationCounts = {
  readonly by: CountedBy;
  readonly total: number;
  /** By a tag: the number of its values. `items` has the thousand most frequent, and last those without the tag. */
  readonly distinct?: number;
  /** The largest group first. */
  readonly items: readonly InvocationCount[];
};

export type InvocationCount = {
  readonly status?: InvocationStatus;
  /** By service and by handler. */
  readonly service?: string;
  readonly handler?: string;
  /** By deployment; absent for those that have not begun. */
  readonly deployment?: string;
  /** By reason; absent for those that have completed. */
  readonly reason?: WaitReason;
  /** By a tag: its value; absent for those without it. */
  readonly value?: string;
  readonly count: number;
  /** When the oldest of them was created. */
  readonly oldest: string;
  /** By reason: the services that they are of, the one with the most first. */
  readonly services?: readonly string[];
};
