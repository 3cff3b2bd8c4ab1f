/** Bodies of the admin API about one invocation or one key in full: what it waits for, and who waits for it. */

import type { InvocationEvent, InvocationSummary, JournalEntryInfo, StateKeyInfo } from "./admin.ts";

/** One invocation that others wait for. */
export type Blocker = {
  /** What the one before it waits for: the key that this one holds, or its result. */
  readonly via: "key" | "call";
  readonly invocation: InvocationSummary;
};

/** Why an invocation does not go on, if it waits for another one. */
export type BlockedBy = {
  /** "`cart/ada` is held by cart/ada/pay, which waits for bank/charge, whose step `charge` failed 5 times, …" */
  readonly text: string;
  /** From the invocation that is waited for to the real cause. */
  readonly chain: readonly Blocker[];
  /** In a deadlock: the place in the chain for which its last one waits. */
  readonly circleFrom?: number;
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
  /** The holder of the key comes first. Absent if nobody has it. */
  readonly blockedBy?: BlockedBy;
  /** Number of invocations that wait for the key. */
  readonly queued: number;
  /** The first of them, in their order. */
  readonly queue: readonly InvocationSummary[];
  /** Version of the state. */
  readonly version: number;
};

/** An open promise or awakeable that an invocation waits for. Someone outside settles it. */
export type DecisionInfo = {
  /** Name of the promise, or id of the awakeable: one of the two. */
  readonly promise?: string;
  readonly awakeable?: string;
  readonly since: string;
  /** The wait ends by itself at this time. */
  readonly until?: string;
  /** JSON Schema of the value, if the workflow declares one. */
  readonly schema?: unknown;
};

/** One in `GET /decisions`, with the invocation that waits. A promise belongs to its workflow. */
export type OpenDecision = DecisionInfo & { readonly invocation: InvocationSummary };

export type InvocationDetail = InvocationSummary & {
  /** Absent if it waits for no other invocation. */
  readonly blockedBy?: BlockedBy;
  /** What it waits for that someone outside has to settle. */
  readonly decisions?: readonly DecisionInfo[];
  /** True for the open run of a workflow that declares promises. */
  readonly hasPromises?: boolean;
  /** Empty if the journal is no longer kept. A long one continues at `GET /invocations/{id}/journal?from=`. */
  readonly journal: readonly JournalEntryInfo[];
  readonly journalKept: boolean;
  readonly journalBytes: number;
  readonly events: readonly InvocationEvent[];
  /** When it had no attempt, since it began. `to` is absent while it lasts. Of very many, some are joined. */
  readonly breaks?: ReadonlyArray<{
    readonly why: "suspended" | "ready" | "backing-off" | "paused";
    readonly from: string;
    readonly to?: string;
  }>;
  /** The first 10,000. */
  readonly callees: ReadonlyArray<{
    readonly id: string;
    readonly target: string;
    readonly entryIndex: number;
  }>;
  /** Number of all callees, if there are more. */
  readonly calleeCount?: number;
  readonly retentionUntil?: string;
  readonly headers?: ReadonlyArray<readonly [name: string, value: string]>;
};
