/**
 * The optional fields of an invocation row. They are stored as one flat JSON object, so a field's name must never change, and its
 * value must survive a JSON round trip. A new invocation can receive fields with its request. After that, only the module that
 * a group names may write the group, which `tools/tidy` enforces. `check/check-extras.ts` has the legal combinations.
 */
import type {
  CancelReason,
  CommitAnswer,
  CommitQuestion,
  Failure,
  InvocationEnding,
  ManualStepOutcome,
  Queueing,
  Tags,
} from "@holdfast/protocol";

import type { CancelOnFilter } from "./cancel-on-key.ts";
import type { BacklogPosition } from "./dispatch-backlog-rows.ts";
import type { UndoneEvents } from "./restart-inheritance.ts";
import type { WrittenStreamRef } from "./stream-list-rows.ts";

export type InvocationExtras = OptionalCallFields &
  RequestFields &
  TagFields &
  OriginFields &
  StructInputFields &
  CommitQuestionFields &
  QueueFields &
  ExpiryFields &
  StatusFields &
  AdmissionFields &
  CallGroupFields &
  UndeliveredAttemptFields &
  InterruptionFields &
  ReleaseFields &
  DeadlineFields &
  CancellationFields &
  CalleeWaitFields &
  WaiterFields &
  EndingFields &
  FailureHandlerFields &
  UnhandledFailureFields &
  FailureRetentionFields &
  RestartFields &
  HeldRestartFields &
  OperatorOutcomeFields &
  StreamFields &
  ListFields &
  AliasFields &
  LateReplyFields &
  LateSignalFields &
  UndoneEventFields;

/**
 * Optional call fields. The `invoke` record stores them as one JSON object, and `submit` copies them to the invocation.
 * Written by `rules/core/request-fields.ts`.
 */
export type OptionalCallFields = {
  /** In an invocation row, this includes the defaults from the limit rules at the time of creation. */
  readonly queueing?: Queueing;
};

/** Written by `rules/core/request-fields.ts`. */
type RequestFields = {
  /**
   * Set if a send started the invocation, and a call could join it through its idempotency key or workflow key. Also set on the
   * restart of a detached invocation, which can outlive its original. See `isDetached`.
   */
  readonly isSent?: true;
  /** The position after which the invocation sees events, if `createdAt` does not determine it. See `callEventsStartPosition`. */
  readonly eventsAfter?: number;
  /** With several partitions, the invocation also sees all events after this position. See `withSeenEventPosition`. */
  readonly eventsSeen?: number;
  /** With several partitions, the ingress principal who started the chain of calls. */
  readonly principal?: string;
  /** The target of the calling invocation, if that is in another partition. Only SQL queries read it. */
  readonly caller?: Readonly<Record<"service" | "key" | "handler", string>>;
};

/** Written by `rules/core/tags.ts`. */
type TagFields = {
  /**
   * Input fields by which operators can search for the invocation (see `core/tags.ts`). Never empty. The store searches
   * their JSON.
   */
  readonly tags?: Tags;
};

/** Written by `rules/core/origins.ts`. */
type OriginFields = {
  /** Set with a restore window, unless the origin follows from the other fields. Read it with `originOf`. */
  readonly origin?: InvocationOrigin;
};

/** Written by `rules/core/struct-inputs.ts`. */
type StructInputFields = {
  /** The hash of the input without its zero and removed struct fields, if the idempotency key outlives the journal. */
  readonly structInputHash?: number;
};

/** Written by `rules/core/commit-question-fields.ts`. */
type CommitQuestionFields = {
  /** The last question about lost commits, until it is answered or the invocation completes. It contains payloads. */
  readonly commitQuestion?: CommitQuestion & { readonly attempt: number };
  /** The answers to those questions, until the invocation completes. */
  readonly commitAnswers?: ReadonlyArray<readonly [fingerprint: string, answer: CommitAnswer]>;
  /** The timeline on which the last question was asked. The answers belong to it too. */
  readonly commitTimeline?: number;
};

/** Written by `rules/core/queue-fields.ts`. */
type QueueFields = {
  /**
   * The key of the handler's bucket. Set while the invocation is holding or waiting for a slot in that bucket. While the
   * invocation is waiting for an in-flight limit, this is the slot bucket of that limit.
   */
  readonly handlerBucket?: string;
  /** The slot bucket in which the invocation holds a slot until it completes. See `limits/in-flight-slots.ts`. */
  readonly inFlightSlot?: string;
  readonly claim?: QueueClaim;
  /** Set while the invocation is in the backlog. See `dispatch/backlog.ts`. */
  readonly backlog?: BacklogPosition;
  /** Set while a new call that has left the backlog is in a limit queue. See `pickLimitQueue`. */
  readonly isReturned?: true;
};

/** Written by `rules/core/timers.ts`. */
type ExpiryFields = {
  /** The key of the timer that expires the invocation if it has not started in time. */
  readonly expiry?: string;
};

/** Written by `rules/core/apply-context.ts`. */
type StatusFields = {
  /** Set while a scheduled invocation is counted by `DeadlockTables.countAwaitedDelay`. */
  readonly isAwaitedDelay?: true;
  /** Set if an operator has paused an invocation that an error had already paused, until it leaves that status. */
  readonly isPauseRequested?: true;
};

/** Written by `rules/lifecycle/admission.ts`. */
type AdmissionFields = {
  /** Set if a newer call replaced this one on acceptance. It keeps its idempotency key, so a duplicate replaces nothing. */
  readonly isReplaced?: true;
};

/** Written by `rules/dispatch/call-groups.ts`. */
type CallGroupFields = {
  /** Set if the active call of its own singleton group sent the invocation. */
  readonly isNextRun?: true;
  /** The number of the group's latest replacement when the invocation joined it, or 0. See `dispatch/call-groups.ts`. */
  readonly seenReplacement?: number;
};

/** Written by `rules/dispatch/undelivered-attempts.ts`. */
type UndeliveredAttemptFields = {
  /** The number of initial attempts that did not reach a handler. See `dispatch/undelivered-attempts.ts`. */
  readonly unreachedAttempts?: number;
  /** Set if a request chose the deployment before any attempt reached a handler. */
  readonly hasRequestedDeployment?: true;
};

/** Written by `rules/dispatch/interrupted-attempts.ts`. */
type InterruptionFields = {
  /** The interruptions that precede `attempt`. Set if the attempt before it did not reach a handler. See `dispatch/interrupted-attempts.ts`. */
  readonly interruptions?: Readonly<Record<"attempt" | "failedEntries" | "lostEntries", number>>;
};

/** Written by `rules/deployments/release-outcomes.ts`. */
type ReleaseFields = {
  /** The number of the release that counts the invocation as stalled. See `deployments/release-outcomes.ts`. */
  readonly stalledOn?: number;
};

/** Written by `rules/calls/deadlines.ts`. */
type DeadlineFields = {
  /** The key of the timer that cancels the invocation. See `calls/deadlines.ts`. */
  readonly deadline?: string;
};

/** Written by `rules/core/cancellation-fields.ts`. */
type CancellationFields = {
  /** Set if the handler had `cancelOn` when the invocation was accepted, and the invocation has a key. */
  readonly cancelKey?: CancelOnFilter;
  /** The time of the last cancel signal. Absent after completion, and for signals from before the seventh edition. */
  readonly cancelledAt?: number;
  /** The number of cancel signals in the journal, including those that a restart copied. Counted from the seventh edition on. */
  readonly cancels?: number;
  /** The reason of the first cancellation, unless it was a request. It is kept after completion. */
  readonly cancelReason?: CancelReason;
  /** Set if a cancellation was requested after the invocation had failed, or after one with another reason. */
  readonly isCancelRequested?: true;
  /** Set once a deadline has cancelled the invocation. */
  readonly isPastDeadline?: true;
};

/** Written by `rules/calls/callee-wait-state.ts`. */
type CalleeWaitFields = {
  readonly ending?: WaitForCalleesState;
};

/** Written by `rules/calls/waiters.ts`. */
type WaiterFields = {
  /** The caller that stopped waiting before the invocation completed. */
  readonly abandonedBy?: string;
};

/** Written by `rules/lifecycle/record-ending.ts`. */
type EndingFields = {
  /** Set with every failure since the ninth edition. Read it with `endingOf`. */
  readonly endedAs?: InvocationEnding;
  readonly hasFailedCleanup?: true;
  /** Set once the handler has called `ctx.discardUndos`. */
  readonly hasDiscardedUndos?: true;
  /** Set from a step that only has the name of an undo step, until the first real undo step. See `isNamedUndoStep`. */
  readonly hasOrdinaryUndoName?: true;
};

/** Written by `rules/lifecycle/failure-handlers.ts`. */
type FailureHandlerFields = {
  /** The id of the invocation that `onFailure` started. */
  readonly failureHandler?: string;
};

/** Written by `rules/restarts/unhandled-failures.ts`. */
type UnhandledFailureFields = {
  /** The caller that received the failure. */
  readonly handledBy?: string;
  /** For a send, a handler that received the failure through an attach. */
  readonly attachedBy?: string;
  /** Set while a failure is waiting for an operator. The store searches for this name. See `restarts/unhandled-failures.ts`. */
  readonly isUnhandledFailure?: true;
  /** Set with that mark since the tenth edition, until the original request receives the failure. The store searches for this name. */
  readonly isUnreceivedFailure?: true;
};

/** Written by `rules/restarts/failure-retention.ts`. */
type FailureRetentionFields = {
  /** Set on a failure with a key, if its row and journal outlive `keptUntil`. See `restarts/failure-retention.ts`. */
  readonly restartableUntil?: number;
  /** Set once `keptUntil` has passed for such a failure. The next call with its key replaces it. */
  readonly isKeyReleased?: true;
};

/** Written by `rules/restarts/restart-fields.ts`. */
type RestartFields = {
  /** Set on a restart from the failed step. See `lifecycle/continuations.ts`. */
  readonly isContinuation?: true;
  /** Set on such a restart if the idempotency key of its original refers to it. */
  readonly inheritsKey?: true;
  /**
   * Set while a restart lacks part of its initial journal, and kept if the invocation is stopped during that time. "edited"
   * means that the restart replaces the input or a result. See `records/restart-slice.ts`.
   */
  readonly partial?: "copy" | "edited";
  /** Set on a restart that replaces the input or a result, if it validates its state. */
  readonly isEdited?: true;
  /** Set if the invocation ended before its first attempt, because its state had changed. See `restarts/state-validation.ts`. */
  readonly isOutdated?: true;
  /** The last restart of this invocation that ended in that way. It can be removed before this invocation. */
  readonly outdatedRestart?: { readonly id: string; readonly isEdited: boolean };
  /** The journal index from which the signals of an unstarted restart are not copies. See `records/restart-signals.ts`. */
  readonly ownSignalsFrom?: number;
};

/** Written by `rules/dispatch/held-restarts.ts`. */
type HeldRestartFields = {
  /** The failure handler that must complete before such a restart starts. */
  readonly startsAfter?: string;
  /** Set while such a restart is due, but may not start. See `dispatch/held-restarts.ts`. */
  readonly isHeld?: true;
};

/** Written by `rules/restarts/operator-outcomes.ts`. */
type OperatorOutcomeFields = {
  /** At most one for each command. They are removed with the journal. */
  readonly outcomes?: readonly OperatorStepOutcome[];
  /** Increases with every change of `outcomes`. */
  readonly outcomesVersion?: number;
};

/** Written by `rules/streams/cross-partition-streams.ts`. */
type StreamFields = {
  /** The streams that the invocation has written to. */
  readonly streams?: readonly WrittenStreamRef[];
};

/** Written by `rules/streams/state-lists.ts`. */
type ListFields = {
  /** The ids of the lists that the journal contains reads of. See `streams/state-lists.ts`. */
  readonly lists?: readonly number[];
  /** The size of the items of those reads, in bytes. A replay needs that much memory in addition to the journal. */
  readonly listBytes?: number;
};

/** Written by `rules/partitions/remote-tasks.ts`. */
type AliasFields = {
  /** The other IDs under which remote callers can stop the invocation. See `addInvocationAlias`. */
  readonly aliases?: readonly string[];
};

/** Written by `rules/journal/late-partition-replies.ts`. */
type LateReplyFields = {
  /** Set while requests to other partitions lack a reply after completion. `first` is the lowest request number. */
  readonly unconfirmed?: { readonly count: number; readonly first: number };
};

/** Written by `rules/core/late-signal-fields.ts`. */
type LateSignalFields = {
  /** Set on a failure since the tenth edition, while it has a journal. The signals from this index on arrived after the failure. */
  readonly lateSignalsFrom?: number;
  /** Set once such a signal has arrived. `indexes` are those of the awakeables. `isIncomplete` means that one exceeded the limits. */
  readonly lateSignals?: {
    readonly count: number;
    readonly bytes: number;
    readonly indexes: readonly number[];
    readonly isIncomplete?: true;
  };
};

/** Written by `rules/events/undone-events.ts`. */
type UndoneEventFields = {
  /** Set on a restart after an undo, and on the invocations that it starts. */
  readonly undoneEvents?: UndoneEvents;
  /** The name of the event that has paused the attempt, and the undone steps to which it may be a response. */
  readonly eventQuestion?: {
    readonly event: string;
    readonly labels: readonly string[];
    readonly attempt: number;
  };
};

/** The wait of a failed invocation for its callees. See `lifecycle/wait-for-callees-on-failure.ts`. */
export type WaitForCalleesState = {
  readonly since: number;
  /** The number of open calls, or 0 once the wait is over. */
  readonly calls: number;
  /** The key of the `ending` timer, or "". */
  readonly timer: string;
  /** The completion id of the handler's `EndCalls` command. */
  readonly completionId?: number;
  /** The outcome, if the engine failed the invocation. Its handler does not run again. */
  readonly failure?: Failure;
};

/** An operator's record of what a command really did. `value` is the step's result, in base64. */
export type OperatorStepOutcome = {
  readonly command: number;
  readonly outcome: ManualStepOutcome;
  readonly value?: string;
};

/** See `core/origins.ts`. */
export type InvocationOrigin = {
  readonly id: string;
  /** The fingerprint of the command that started the invocation, or "". */
  readonly context: string;
  /** The origins and objects through which other work can reach the same commits. Read them with `linksOf`. */
  readonly links?: readonly string[];
};

/**
 * A position in a scope's queue, held by an invocation that is also waiting in its handler's queue. See
 * `limits/limit-queues.ts`.
 */
export type QueueClaim = {
  /** The key of the bucket that is excluded from round-robin scheduling while the claim exists. */
  readonly parked: string;
  readonly bucket: string;
  readonly seq: number;
  /** The version of the limit rules under which the claim was made. Absent before the seventh edition. */
  readonly rulesVersion?: number;
};
