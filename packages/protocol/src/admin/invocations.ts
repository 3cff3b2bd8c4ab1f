/** Bodies of the admin API about invocations: in lists and in full, what they wait for, and their journals. */

import type { InvocationStatus, WaitReason } from "../invocation-filter.ts";
import type { QueueOptions } from "../queue-options.ts";
import type { Tags } from "../tags.ts";

/** A failure, as it is shown to operators. */
export type FailureInfo = {
  readonly code: number;
  readonly message: string;
  /** Code of the error catalogue, if the failure has one. */
  readonly errorCode?: string;
  readonly hint?: string;
  readonly stacktrace?: string;
  readonly metadata?: Readonly<Record<string, string>>;
  readonly at?: string;
  readonly relatedEntry?: {
    /** Position among the commands. */
    readonly index: number;
    readonly type: string;
    readonly name?: string;
    /** In the details of an invocation: position in the journal. Its length, if the command was not recorded. */
    readonly entryIndex?: number;
  };
  /** True if a text is shortened, or a part of the metadata is left out. */
  readonly truncated?: boolean;
};

/** One thing that an invocation waits for, as text: {kind: "timer", detail: "sleep until 12:00"}. */
export type WaitInfo = {
  readonly kind:
    | "timer"
    | "call"
    | "promise"
    | "awakeable"
    | "signal"
    | "lock"
    | "limit"
    | "retry"
    | "step"
    | "deployment"
    | "operator";
  readonly detail: string;
  readonly since: string;
  /** Time at which the wait ends by itself, if it does. */
  readonly until?: string;
  /** Journal entry of the wait. */
  readonly entryIndex?: number;
  /** Invocation that is waited for: the callee, or the holder of the lock. */
  readonly invocationId?: string;
  readonly awakeableId?: string;
  /** Name of the promise. */
  readonly name?: string;
};

/** The reason in one sentence, with times as of the answer: "waits for promise `approval` since 2h". */
export type InvocationReason = { readonly kind: WaitReason; readonly text: string };

export type InvokedBy =
  | { readonly kind: "ingress" }
  | {
      readonly kind: "invocation";
      readonly id: string;
      readonly target?: string;
      readonly entryIndex?: number;
    }
  | { readonly kind: "restart"; readonly id: string }
  | { readonly kind: "schedule"; readonly name: string }
  | { readonly kind: "outbox"; readonly row: string };

export type InvocationSummary = {
  readonly id: string;
  /** "Service/handler" or "Service/key/handler". */
  readonly target: string;
  readonly service: string;
  readonly handler: string;
  readonly key?: string;
  /**
   * Scope of the call: keys and idempotency keys are separate in each scope, and limit rules bound how many invocations run in
   * it.
   */
  readonly scope?: string;
  readonly limitKey?: string;
  /** Its options for its wait: those of the call, and those that rules gave it. */
  readonly queue?: QueueOptions;
  /** Fields of its input by which it is found: `{ customer: "ada" }`. */
  readonly tags?: Tags;
  readonly status: InvocationStatus;
  readonly createdAt: string;
  readonly modifiedAt: string;
  readonly scheduledAt?: string;
  readonly startedAt?: string;
  readonly completedAt?: string;
  readonly deployment?: string;
  readonly attempt: number;
  /** Failed attempts since the last progress. */
  readonly retryCount: number;
  readonly nextRetryAt?: string;
  readonly lastFailure?: FailureInfo;
  /** Absent if it has completed, or runs and waits for nothing. */
  readonly reason?: InvocationReason;
  /** What it waits for: the first 100 in a list, the first 1,000 in its details. */
  readonly waitingFor?: readonly WaitInfo[];
  /** Number of all waits, if there are more. */
  readonly waitingForCount?: number;
  readonly idempotencyKey?: string;
  readonly invokedBy?: InvokedBy;
  readonly restartedFrom?: string;
  /** The newest invocation as which it was restarted. */
  readonly restartedAs?: string;
  readonly result?: "success" | "failure";
  /** The failure with which it ended. */
  readonly failure?: FailureInfo;
  readonly journalEntries: number;
  readonly cancelRequested?: boolean;
};

/** The beginning of a stored value, or all of a small one. */
export type ValuePreview = {
  readonly bytes: number;
  /** The parsed JSON; absent if the value is not JSON or too large. */
  readonly json?: unknown;
  /** The text if there is no `json`, possibly shortened. */
  readonly text?: string;
  /** The bytes if they are not text, possibly shortened. */
  readonly base64?: string;
  /** True if `text` or `base64` is shortened. */
  readonly truncated?: boolean;
  /** True if the role of the token may not see it: then there is only the number of bytes. */
  readonly hidden?: boolean;
};

export type JournalEntryInfo = {
  /** Position in the journal, over commands and notifications. */
  readonly index: number;
  /** Position among the commands, as a replay counts them. */
  readonly commandIndex?: number;
  readonly kind: "command" | "notification";
  /** E.g. "Run", "Call", "SleepCompletion", "Signal". */
  readonly type: string;
  readonly name?: string;
  /** Description, e.g. "call Router/eu/promote". */
  readonly detail?: string;
  readonly at: string;
  readonly attempt: number;
  readonly deployment?: string;
  readonly callSite?: string;
  readonly completionId?: number;
  /** For commands that have a completion: whether it has arrived, in which entry, and when. */
  readonly completed?: boolean;
  readonly completedBy?: number;
  readonly completedAt?: string;
  readonly value?: ValuePreview;
  readonly failure?: FailureInfo;
  /** Origin of a notification: the operator, caller or invocation. */
  readonly cause?: string;
  /** The invocation that was called, sent, or signalled. */
  readonly invocationId?: string;
  readonly inputHash?: number;
  /** For a step: what its function gets. Absent with Restate's SDKs. */
  readonly idempotencyKey?: string;
  /** For a step: how often this invocation is known to have executed it. 0 if a restart has kept its result. */
  readonly executions?: number;
  /** For a step: attempts that broke off while it may have been running. Each can have executed it once more. */
  readonly executionsUnknown?: number;
  /** Number of failed executions of a run so far, and the last failure. */
  readonly stepFailures?: number;
  readonly lastStepFailure?: FailureInfo;
};

/** An event of an invocation that is not in its journal. */
export type InvocationEvent = {
  readonly at: string;
  readonly kind:
    | "created"
    | "scheduled"
    | "rescheduled"
    | "started"
    | "attempt-failed"
    | "step-failed"
    | "suspended"
    | "woken"
    | "paused"
    | "resumed"
    | "deployment-changed"
    | "cancel-requested"
    | "killed"
    | "restarted"
    | "completed";
  readonly detail: string;
  /** Number of times that it happened in a row; absent for one. */
  readonly count?: number;
  /** Length of the journal at that time. */
  readonly afterEntry?: number;
  readonly attempt?: number;
  readonly failure?: FailureInfo;
};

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
  /** While it waits for a slot of a limit: up to ten of those that hold one, those that began first. */
  readonly slotHolders?: readonly InvocationSummary[];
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
