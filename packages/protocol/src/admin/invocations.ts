/** Admin API bodies for invocations: summaries, details, waits and journals. */

import type { CancellationDetails, InvocationEnding } from "../cancellation.ts";
import type { InvocationStatus, WaitReason } from "../invocation-filter.ts";
import type { QueueOptions } from "../queue-options.ts";
import type { StepEffectOutcome } from "../step-outcome.ts";
import type { StreamRef } from "../streams.ts";
import type { Tags } from "../tags.ts";

/** A failure, as it is shown to operators. */
export type FailureInfo = CancellationDetails & {
  readonly code: number;
  readonly message: string;
  /** The code from the error catalog, if the failure has one. */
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
    /**
     * The position in the journal, or the journal's length if the command was not recorded. Present only in invocation
     * details.
     */
    readonly entryIndex?: number;
  };
  /** True if a string was truncated or part of the metadata was omitted. */
  readonly truncated?: boolean;
};

/** A description of one thing that an invocation is waiting for, such as `{kind: "timer", detail: "sleep until 12:00"}`. */
export type CallWaitInfo = {
  readonly kind:
    | "timer"
    | "call"
    | "promise"
    | "event"
    | "awakeable"
    | "signal"
    | "lock"
    | "limit"
    | "retry"
    | "step"
    | "outside-ctx"
    | "deployment"
    | "operator";
  readonly detail: string;
  readonly since: string;
  /** The time at which the wait ends automatically, if there is one. */
  readonly until?: string;
  /** Journal entry of the wait. */
  readonly entryIndex?: number;
  /** The invocation being waited for: the callee, or the holder of the lock. */
  readonly invocationId?: string;
  readonly awakeableId?: string;
  readonly name?: string;
};

/** The wait reason, with times relative to the response, such as: waiting for promise "approval" (2h so far). */
export type WaitReasonInfo = { readonly kind: WaitReason; readonly text: string };

export type InvokedBy =
  | { readonly kind: "ingress" }
  | {
      readonly kind: "invocation";
      readonly id: string;
      readonly target?: string;
      readonly entryIndex?: number;
    }
  | { readonly kind: "restart"; readonly id: string }
  /** The invocation is the failure handler of the invocation `id`. */
  | { readonly kind: "failure"; readonly id: string }
  | { readonly kind: "schedule"; readonly name: string }
  | {
      readonly kind: "subscription";
      readonly id: string;
      readonly topic: string;
      readonly partition: number;
      readonly offset: string;
    }
  | { readonly kind: "outbox"; readonly row: string }
  /** For a batch, its last event. */
  | { readonly kind: "event"; readonly name: string; readonly eventId: string };

export type InvocationSummary = {
  readonly id: string;
  /** "Service/handler" or "Service/key/handler". */
  readonly target: string;
  readonly service: string;
  readonly handler: string;
  readonly key?: string;
  /** Set on the run of a workflow and on its restarts, but not on the calls of the workflow's other handlers. */
  readonly isWorkflowRun?: true;
  /**
   * The scope of the call. Each scope has its own object keys and idempotency keys. Limit rules can restrict how many
   * invocations run in a scope.
   */
  readonly scope?: string;
  readonly limitKey?: string;
  /** The queueing options of the call, including defaults from limit rules. */
  readonly queue?: QueueOptions;
  /** Input fields by which the invocation can be searched, such as `{ customer: "ada" }`. */
  readonly tags?: Tags;
  readonly status: InvocationStatus;
  readonly createdAt: string;
  readonly modifiedAt: string;
  readonly scheduledAt?: string;
  readonly startedAt?: string;
  readonly completedAt?: string;
  readonly deployment?: string;
  readonly attempt: number;
  /** The number of failed attempts since the invocation last made progress. */
  readonly retryCount: number;
  readonly nextRetryAt?: string;
  readonly lastFailure?: FailureInfo;
  /** The invocation is paused after a step whose result was not stored. Unlike `resume`, `complete-step` does not repeat it. */
  readonly hasUnstoredResult?: true;
  /** The invocation is paused by a question about lost commits. `resolve-commit` answers it, and `resume` only repeats it. */
  readonly hasCommitQuestion?: true;
  /** Absent if the invocation has completed, or is running and not waiting for anything. */
  readonly reason?: WaitReasonInfo;
  /** What the invocation is waiting for. Limited to 100 entries in lists and 1,000 in details. */
  readonly waitingFor?: readonly CallWaitInfo[];
  /** The total number of waits. Present only if `waitingFor` is truncated. */
  readonly waitingForCount?: number;
  readonly idempotencyKey?: string;
  readonly invokedBy?: InvokedBy;
  readonly restartedFrom?: string;
  /** The id of the invocation's latest restart. */
  readonly restartedAs?: string;
  /** The time at which a `timeout` cancels the invocation. */
  readonly deadline?: string;
  /** The id of the invocation that `onFailure` started. */
  readonly failureHandler?: string;
  readonly result?: "success" | "failure";
  /** How the invocation ended. Absent while it is in flight. */
  readonly ending?: InvocationEnding;
  /** True if an undo step failed, or if the cleanup after a cancellation did. */
  readonly cleanupFailed?: boolean;
  /** Set if the failure is the result of cancelling or killing this invocation, as opposed to one of its callees. */
  readonly endedBy?: "cancel" | "kill";
  /** The failure that the invocation completed with. */
  readonly failure?: FailureInfo;
  readonly journalEntries: number;
  readonly cancelRequested?: boolean;
  /** The number of cancelled callees that must end before this failed invocation completes. */
  readonly waitingForCallees?: number;
};

/** A preview of a stored value: its beginning, or the whole value if it is small. */
export type ValuePreview = {
  readonly bytes: number;
  /** The parsed JSON; absent if the value is not JSON or too large. */
  readonly json?: unknown;
  /** The value as text if there is no `json`, possibly truncated. */
  readonly text?: string;
  /** The value's bytes if they are not text, possibly truncated. */
  readonly base64?: string;
  /** True if `text` or `base64` is truncated. */
  readonly truncated?: boolean;
  /** True if the token's role is not allowed to see the value. In that case, only `bytes` is included. */
  readonly hidden?: boolean;
};

export type JournalEntryInfo = {
  /** The position in the journal, counting both commands and notifications. */
  readonly index: number;
  /** Position among the commands, as a replay counts them. */
  readonly commandIndex?: number;
  readonly kind: "command" | "notification";
  /** E.g. "Run", "Call", "SleepCompletion", "Signal". */
  readonly type: string;
  readonly name?: string;
  /** True for the signal that records the start of a step. */
  readonly isStepStart?: true;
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
  /** The invocation that the command called, sent or signaled. */
  readonly invocationId?: string;
  /** In invocation details, set if the awaited callee was cancelled or killed, and is retained in the same partition. */
  readonly endedBy?: "cancel" | "kill";
  readonly inputHash?: number;
  /** For a step, the idempotency key that its function receives. Absent with Restate's SDKs. */
  readonly idempotencyKey?: string;
  /** For a step, the number of known executions in this invocation. 0 if a restart kept its result, or copied its command and is not known to have reached it. */
  readonly executions?: number;
  /**
   * For a step, the number of attempts that may have executed it without recording a result. Each such attempt may add
   * one execution that `executions` does not count.
   */
  readonly executionsUnknown?: number;
  /**
   * For a step of a completed invocation, what is known about its effect. Also set for a call or send that was recorded as undone.
   * Absent for clock reads and tickets, and if the journal is larger than 64 MiB.
   */
  readonly outcome?: StepEffectOutcome;
  /** Set if an operator recorded `outcome`. */
  readonly isOutcomeRecorded?: true;
  /** For a step, the number of failed executions so far, and the last failure. */
  readonly stepFailures?: number;
  readonly lastStepFailure?: FailureInfo;
};

/** An event of an invocation that is not in its journal. */
export type InvocationEventInfo = {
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
  /** The number of consecutive occurrences. Absent if the event occurred once. */
  readonly count?: number;
  /** Length of the journal at that time. */
  readonly afterEntry?: number;
  readonly attempt?: number;
  readonly failure?: FailureInfo;
};

/** An invocation that other invocations are waiting for. */
export type Blocker = {
  /**
   * How this invocation blocks the previous one in the chain: it holds the key that the previous one needs, or the previous
   * one awaits its result.
   */
  readonly via: "key" | "call";
  readonly invocation: InvocationSummary;
};

/** The reason why an invocation is blocked by another one. */
export type BlockedBy = {
  /**
   * A description of the chain, such as: "cart/ada" is held by cart/ada/pay, which waits for bank/charge, whose step
   * "charge" failed 5 times, …
   */
  readonly text: string;
  /** The chain from the directly awaited invocation to the root cause. */
  readonly chain: readonly Blocker[];
  /** In a deadlock, the index in `chain` of the invocation that the last element of `chain` is waiting for. */
  readonly circleFrom?: number;
};

/** An unsettled promise or awakeable that an invocation is waiting for, and that must be settled externally. */
export type DecisionInfo = {
  /** The name of the promise or the id of the awakeable. Exactly one is present. */
  readonly promise?: string;
  readonly awakeable?: string;
  readonly since: string;
  /** The time at which the wait ends automatically. */
  readonly until?: string;
  /** JSON Schema of the value, if the workflow declares one. */
  readonly schema?: unknown;
};

/** An item of `GET /decisions`, with the waiting invocation. A promise belongs to that invocation's workflow. */
export type OpenDecision = DecisionInfo & { readonly invocation: InvocationSummary };

/** A transaction that was committed in the period that a restore lost. */
export type LostCommitInfo = {
  /** The answer that reuses this commit. */
  readonly id: string;
  readonly invocationId: string;
  /** "service/handler/step". */
  readonly step: string;
  readonly committedAt: string;
  /** The start of the input and of the last results before the transaction, one on each line. Absent for viewers. */
  readonly evidence?: string;
  /** The start of the result. Absent for viewers. */
  readonly result?: string;
  /** The result has been erased, so it cannot be reused. `complete-step` supplies one instead. */
  readonly isErased?: true;
};

/** Asks whether a paused transaction is one of the commits that a restore lost. */
export type CommitQuestionInfo = {
  readonly step: string;
  /** Like that of a lost commit. Absent for viewers. */
  readonly evidence?: string;
  /** Those of the same request, row or event come first. Empty if they have expired, or if other transactions have reused them. */
  readonly lost: readonly LostCommitInfo[];
  /** True if `lost` is truncated. */
  readonly hasMore: boolean;
};

export type InvocationDetail = InvocationSummary & {
  readonly commitQuestion?: CommitQuestionInfo;
  /** The undo step that has started and has no result, with the number of its failed executions. `skipUndo` skips it. */
  readonly pendingUndo?: { readonly commandIndex: number; readonly name: string; readonly failures: number };
  /** The name of the release that runs or ran the invocation, if it has one. */
  readonly release?: string;
  /** The result of an invocation that succeeded. It remains available after the journal has been removed. */
  readonly value?: ValuePreview;
  /** Absent if the invocation is not waiting for another one. */
  readonly blockedBy?: BlockedBy;
  /** While the invocation waits for a concurrency slot, up to ten of the invocations that hold one, oldest first. */
  readonly slotHolders?: readonly InvocationSummary[];
  /** The promises and awakeables that the invocation is waiting for, which must be settled externally. */
  readonly decisions?: readonly DecisionInfo[];
  /** True for an in-flight run of a workflow that declares promises. */
  readonly hasPromises?: boolean;
  /** Empty if the journal is no longer retained. Fetch the rest of a long journal with `GET /invocations/{id}/journal?from=`. */
  readonly journal: readonly JournalEntryInfo[];
  readonly journalKept: boolean;
  readonly journalBytes: number;
  readonly events: readonly InvocationEventInfo[];
  /**
   * The periods during which no attempt was running, since the invocation started. `to` is absent for an ongoing period. If
   * there are many periods, some are merged.
   */
  readonly breaks?: ReadonlyArray<{
    readonly why: "suspended" | "ready" | "backing-off" | "paused";
    readonly from: string;
    readonly to?: string;
  }>;
  /** The invocations that this one has called, limited to the first 10,000. */
  readonly callees: ReadonlyArray<{
    readonly id: string;
    readonly target: string;
    readonly entryIndex: number;
  }>;
  /** The total number of callees. Present only if `callees` is truncated. */
  readonly calleeCount?: number;
  /** The streams that the invocation has written to. Absent if there are none. */
  readonly streams?: readonly StreamRef[];
  readonly retentionUntil?: string;
  readonly headers?: ReadonlyArray<readonly [name: string, value: string]>;
};

/** The newest items that the current execution of a running step has written to one stream. */
export type StepOutput = {
  /** The `completionId` of the step's journal entry. */
  readonly completionId: number;
  readonly stream: StreamRef;
  /** Oldest first. An encrypted item has only its size. */
  readonly items: ReadonlyArray<ValuePreview & { readonly encrypted?: true }>;
  /** True if earlier items are omitted. */
  readonly truncated: boolean;
};
