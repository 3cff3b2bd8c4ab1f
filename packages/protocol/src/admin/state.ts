/** Bodies of the admin API about the keys of objects and workflows: their state, queues and promises. */

import type { BlockedBy, FailureInfo, InvocationSummary, ValuePreview } from "./invocations.ts";

/** State of one object or workflow, in its stored JSON form. Every change increases `version`; 0 if there was never any state. */
export type StateInfo = {
  readonly service: string;
  readonly key: string;
  /** Scope of the key. The same key in another scope has other state. */
  readonly scope?: string;
  readonly version: number;
  /**
   * A value that is not JSON has the form `{"$raw": "<base64>"}`, also in requests. One that the role of the token may not see is
   * `{"$hidden": <number of bytes>}`.
   */
  readonly entries: Readonly<Record<string, unknown>>;
  /** Invocation that holds the key's lock. */
  readonly lockedBy?: string;
  /** Number of invocations that wait for the lock. */
  readonly queued: number;
};

/** `PUT` replaces the whole state. `PATCH` sets the given entries, and removes those in `remove`. */
export type StateChangeRequest = {
  /** Refuse the change if the state has another version. */
  readonly expectedVersion?: number;
  readonly entries?: Readonly<Record<string, unknown>>;
  /** `PATCH` only. */
  readonly remove?: readonly string[];
};

export type StateChangeResponse = { readonly version: number };

/** One key of an object or workflow in a list. */
export type StateKeyInfo = {
  readonly key: string;
  readonly version: number;
  readonly entries: number;
  readonly bytes: number;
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
  /** The workflow has not started. The promise is deleted at this time if the workflow does not start before. */
  readonly unclaimedUntil?: string;
  /** Invocations that wait for it. */
  readonly waiting: readonly string[];
};

/** One key in `GET /objects`. */
export type ObjectInfo = StateKeyInfo & {
  readonly service: string;
  readonly scope?: string;
  /** The handler that has the lock, and since when. */
  readonly heldBy?: string;
  readonly heldSince?: string;
};

/** Keys that have state, or that an invocation holds: the longest queues first. */
export type ObjectList = { readonly items: readonly ObjectInfo[]; readonly hasMore: boolean };

/** Who holds a key, and who waits for it. */
export type KeyQueue = {
  readonly service: string;
  readonly key: string;
  readonly scope?: string;
  /** Begins with the invocation that holds the key's lock. Absent if the lock is free. */
  readonly blockedBy?: BlockedBy;
  /** Number of invocations that wait for the key. */
  readonly queued: number;
  /** The first of them, in their order. */
  readonly queue: readonly InvocationSummary[];
  /** Version of the state. */
  readonly version: number;
};
