/** Admin API bodies for the keys of objects and workflows: their state, queues and promises. */

import type { BlockedBy, FailureInfo, InvocationSummary, ValuePreview } from "./invocations.ts";

/**
 * The state of one object or workflow, in its stored JSON form. `version` is 0 while the key has no entries and no lists.
 * Any other version is higher than all earlier versions of the key.
 */
export type StateInfo = {
  readonly service: string;
  readonly key: string;
  /** The scope of the key. The same key in a different scope has separate state. */
  readonly scope?: string;
  readonly version: number;
  /**
   * The state entries. A value that is not JSON has the form `{"$raw": "<base64>"}`, in both responses and requests. A value
   * that the token's role is not allowed to see has the form `{"$hidden": <number of bytes>}`.
   */
  readonly entries: Readonly<Record<string, unknown>>;
  /** The key's lists. `bytes` is the stored size. Absent if there are none. */
  readonly lists?: ReadonlyArray<{ readonly name: string; readonly length: number; readonly bytes: number }>;
  /** Invocation that holds the key's lock. */
  readonly lockedBy?: string;
  /** The number of invocations that are waiting for the lock. */
  readonly queued: number;
};

/** `PUT` replaces all entries and keeps the lists. `PATCH` sets the given entries, and removes those in `remove`. */
export type StateChangeRequest = {
  /** Rejects the change if the state has a different version. */
  readonly expectedVersion?: number;
  readonly entries?: Readonly<Record<string, unknown>>;
  /** `PATCH` only. As in `ctx.state.clear`, a name can also be that of a list. */
  readonly remove?: readonly string[];
};

export type StateChangeResponse = { readonly version: number };

/** One key of an object or workflow in a list. */
export type StateKeyInfo = {
  readonly key: string;
  readonly version: number;
  readonly entries: number;
  readonly bytes: number;
  /** The number of lists, which `entries` and `bytes` do not include. Absent if there are none. */
  readonly lists?: number;
  readonly lockedBy?: string;
  readonly queued: number;
};

export type PromiseInfo = {
  readonly service: string;
  readonly key: string;
  readonly scope?: string;
  readonly name: string;
  readonly status: "pending" | "resolved" | "rejected";
  readonly value?: ValuePreview;
  readonly failure?: FailureInfo;
  readonly completedAt?: string;
  /** Set if the workflow has not started. The promise is deleted at this time unless the workflow starts first. */
  readonly unclaimedUntil?: string;
  /** The ids of the invocations that are waiting for the promise. */
  readonly waiting: readonly string[];
};

/** One key in `GET /objects`. */
export type ObjectInfo = StateKeyInfo & {
  readonly service: string;
  readonly scope?: string;
  /** The handler that holds the lock, and the time at which the lock was acquired. */
  readonly heldBy?: string;
  readonly heldSince?: string;
};

/** The keys that have state or are locked by an invocation, longest queue first. */
export type ObjectList = { readonly items: readonly ObjectInfo[]; readonly hasMore: boolean };

/** The invocation that holds a key's lock, and the invocations that are waiting for the lock. */
export type KeyQueue = {
  readonly service: string;
  readonly key: string;
  readonly scope?: string;
  /** The blocking chain, starting with the invocation that holds the key's lock. Absent if the lock is free. */
  readonly blockedBy?: BlockedBy;
  /** The number of invocations that are waiting for the key's lock. */
  readonly queued: number;
  /** The first few waiting invocations, in queue order. */
  readonly queue: readonly InvocationSummary[];
  readonly version: number;
};
