/**
 * The rows of the engine's tables. They hold the whole state of a partition; everything else is derived from them. Times are
 * milliseconds since the Unix epoch, set by the proposer of the record.
 */
import type {
  AwaitedIds,
  EndpointManifest,
  Failure,
  HandlerKind,
  HandlerDurationOptions,
  HandlerBooleanOptions,
  HandlerOptions,
  InvocationStatus,
  RateLimit,
  Result,
  RuleLimits,
  RetryPolicy,
  TagJsonPath,
  HandlerManifest,
} from "@holdfast/protocol";

import type { InvocationExtras } from "./invocation-extras.ts";
import type { RestartInheritance, InheritedCall } from "./restart-inheritance.ts";
import type { RetentionName } from "./settings.ts";

export type { RestartInheritance, InheritedCall };
export type {
  InvocationExtras,
  InvocationOrigin,
  OperatorStepOutcome,
  OptionalCallFields,
  QueueClaim,
  WaitForCalleesState,
} from "./invocation-extras.ts";

export type HandlerTarget = {
  readonly service: string;
  readonly handler: string;
  /** "" for plain services. */
  readonly key: string;
  readonly kind: HandlerKind;
  /** The scope. Keys and idempotency keys are separate in each scope, and limit rules apply to it. */
  readonly scope?: string;
  /** "a" or "a/b". Subdivides the scope, for limit rules only. */
  readonly limitKey?: string;
};

/** One entry of a journal: a command that the handler issued, or a notification that it received. Entries never change. */
export type JournalEntry = {
  /** Message type code. */
  readonly type: number;
  /** The message's body, byte for byte as it was received or first encoded. */
  readonly body: Uint8Array;
  readonly at: number;
  readonly attempt: number;
  /** Deployment that issued the command; "" for notifications and the input. */
  readonly deployment: string;
  /**
   * The origin of a notification: "timer", "ingress", "admin", an invocation id, or a cause from `encodeStepFailures`. For the
   * input, the stamp from `schema-stamp.ts`. "" for other commands.
   */
  readonly cause: string;
};

/** The cancellation of the caller cancels an `owned` call, but not a `cleanup` call. */
export type CallOwnershipMode = "owned" | "cleanup" | "cancelled";

/** A command that is waiting for its completion, keyed by completion id. Removed when the completion is appended. */
export type OpenCommand = {
  /** A `remote` operation is waiting for a reply from another partition. */
  readonly kind: "run" | "sleep" | "call" | "promise" | "attach" | "event" | "remote" | "end-calls";
  /** Absent for a call without a cancellation rule, and for other operations. */
  readonly mode?: CallOwnershipMode;
  /** Name of the step or promise, id of the called or attached invocation, or key of the event's topic. */
  readonly detail: string;
  readonly since: number;
  /** For a sleep, the key of its timer. For an event, the key of its waiter. Until a reply arrives, the request's number. */
  readonly timer: string;
  /** Number of failed executions of a step, and the last failure. */
  readonly failures: number;
  readonly lastFailure: string;
  readonly nextTryAt: number;
  /** For a call with a timeout, the key of its timer. */
  readonly deadline?: string | undefined;
};

/** An operation that is waiting for an invocation to complete. */
export type Waiter = {
  readonly id: string;
  readonly completionId: number;
  readonly kind: "call" | "attach";
};

export type InvocationSource = {
  readonly kind:
    | "ingress"
    | "invocation"
    | "restart"
    | "schedule"
    | "outbox"
    | "subscription"
    | "event"
    | "failure";
  /**
   * The id of the calling invocation, the restarted or failed one, the schedule or the outbox row. For the ingress, the
   * principal, or "" without authentication. For a Kafka subscription, "SUBSCRIPTION/TOPIC/PARTITION/OFFSET".
   * For an event, its name and its ID, separated by a space.
   */
  readonly id: string;
};

/** An event of an invocation that is not in its journal. */
export type CallHistoryEvent = {
  readonly kind: "attempt-failed" | "paused" | "resumed" | "suspended" | "cancel-requested" | "restarted";
  readonly at: number;
  /** The journal length when the event occurred. */
  readonly afterEntry: number;
  /** An error code from the catalog, or another reason. For a restart, the id of the new invocation. */
  readonly code: string;
  readonly message: string;
  readonly stacktrace: string;
  readonly relatedCommandIndex: number;
  readonly relatedCommandName: string;
  /** The number of consecutive occurrences of the event. */
  count: number;
};

/** A period during which a started invocation had no attempt. */
export type IdlePeriod = {
  readonly why: "suspended" | "ready" | "backing-off" | "paused";
  readonly from: number;
  /** 0 while the break is ongoing. */
  readonly to: number;
};

export type Invocation = {
  readonly id: string;
  readonly target: HandlerTarget;
  readonly source: InvocationSource;
  readonly idempotencyKey: string | undefined;
  /** The hash of the input, which detects a repeated idempotency key with a different input. */
  readonly inputHash: number;
  /**
   * The string from which the handler's random seed is derived. It is the invocation's id, or the `seedId` of the earlier
   * invocation whose work this invocation continues. An id that can be reused gets a suffix. See `restarts/restart-keys-and-lineage.ts`.
   */
  readonly seedId: string;
  inherited: RestartInheritance | undefined;
  /** The optional fields. Undefined, instead of an empty object, if none is set. */
  extras: InvocationExtras | undefined;
  readonly createdAt: number;
  /** Orders the invocations of one partition that have the same `createdAt`. 0 before the ninth edition. */
  readonly acceptanceNumber: number;
  modifiedAt: number;
  status: InvocationStatus;
  /** The start time of a delayed invocation, or 0 if there is no delay. */
  scheduledAt: number;
  startedAt: number;
  completedAt: number;
  /** The deployment that runs the invocation's attempts, chosen at the first attempt. */
  deployment: string | undefined;
  /**
   * The Restate service protocol version for all attempts, chosen at the first one. 0 if the deployment uses another
   * protocol. The handler's random numbers depend on the version, so it does not change with the deployment's manifest.
   */
  restateVersion: number;
  /** The number of the latest attempt. Messages from any other attempt are rejected. */
  attempt: number;
  /** Failed attempts since the last stored command or step result. */
  retryCount: number;
  /**
   * Failed attempts since the last command was stored, including those that specified their own retry delay. Restate's SDKs
   * use this to count the executions of a step. Unlike `retryCount`, it is not reset by a step result.
   */
  failuresSinceCommand: number;
  nextRetryAt: number;
  /** Key of the timer for a scheduled start or a retry; "" if there is none. */
  timer: string;
  /** True if the invocation holds a concurrency slot in the buckets of its scope and its handler. */
  hasSlot: boolean;
  /** The sequence number in the object's inbox while queued, or in the bucket's inbox while ready. 0 otherwise. */
  inboxSeq: number;
  /**
   * The notifications whose arrival starts the next attempt. Set while the invocation is suspended. Also set while it is
   * backing off, if the handler is waiting for something besides the failed step.
   */
  awaiting: AwaitedIds | undefined;
  /**
   * The last failure, with the number of consecutive failures that had the same code. Progress clears it. A recorded engine
   * crash is not overwritten by later attempts that could not reach the handler.
   */
  lastFailure: CallHistoryEvent | undefined;
  events: CallHistoryEvent[];
  readonly open: Map<number, OpenCommand>;
  readonly waiters: Waiter[];
  /**
   * The signal indexes of the settled awakeables. Also contains `CANCEL_SIGNAL_INDEX` while a repeated cancellation is being held
   * back (see `journal/cancel-signal.ts`).
   */
  settledSignals: ReadonlySet<number>;
  /** Number of signals in the journal, by name. */
  namedSignals: ReadonlyMap<string, number>;
  /** The attempt during which the last cancel was appended, or 0 if there was no cancel. */
  cancelledInAttempt: number;
  /**
   * The result in the journal's last Output command, from any attempt. It is stored in the row because the SDK does not
   * resend the command during a replay.
   */
  output: Result | undefined;
  result: Result | undefined;
  /** The periods without an attempt, in chronological order. If there are too many, adjacent ones are merged. */
  readonly breaks: IdlePeriod[];
  /**
   * The next time that retention removes something: the end of the journal's retention or `keptUntil`, whichever is earlier.
   * 0 until the invocation completes. `retain` in lifecycle/completion.ts sets both fields.
   */
  nextRemovalAt: number;
  /** The time until which the outcome is kept for attaching and idempotency. 0 until the invocation completes. */
  keptUntil: number;
  /** The deployment that recorded the last command, or "" before the first command. */
  recordedOn: string;
  /** The number of consecutive attempts that failed through no fault of the handler (no connection, engine restart). */
  lostAttempts: number;
  /** Number of entries in the journal, and of commands among them. */
  journalLength: number;
  commandCount: number;
  journalBytes: number;
  lastEntryAt: number;
  /**
   * The most recent journal entries, which are not in the store yet. The first `journalLength - tail.length` entries are in
   * `chunks`.
   */
  tail: JournalEntry[];
  /** The number of leading `tail` entries that a checkpoint in progress is storing. Not part of the stored row. */
  storing: number;
  /** First index of each chunk of the journal in the store, ascending. */
  readonly chunks: number[];
};

export type PromiseRow = {
  result: Result | undefined;
  settledAt: number;
  readonly waiters: Array<{ readonly id: string; readonly completionId: number }>;
};

/** Lock, queue, state and promises of one key of a virtual object or workflow. */
export type ObjectRow = {
  /** Invocation that holds the key's lock. */
  holder: string | undefined;
  /** The inbox has the sequence numbers head <= n < tail, with gaps for invocations that were cancelled. */
  inboxHead: number;
  inboxTail: number;
  inboxLength: number;
  /** This map and `promises` change through `empty-collections.ts`. */
  state: ReadonlyMap<string, Uint8Array>;
  stateBytes: number;
  /** Changes with every change of `state` or of a list. See `core/state-versions.ts`. */
  stateVersion: number;
  /** For a workflow: the id of the `run` invocation, or of its latest restart. */
  runId: string | undefined;
  promises: ReadonlyMap<string, PromiseRow>;
  /** The ids of the key's lists, by name. Absent, rather than empty, if there are none. */
  lists?: Map<string, number>;
};

export type InboxRow = { readonly id: string };

/** The sequence numbers of an inbox: head <= n < tail, with gaps for invocations that left the queue early. */
export type InboxRange = { head: number; tail: number; length: number };

/**
 * The counters and queues of a limit bucket. A bucket is a scope, or the part of a scope that a limit key selects: `s`,
 * `s/a`, `s/a/b`. An invocation counts in the bucket of its scope and limit key, and in all ancestor buckets. Service and
 * handler rules also have buckets. See `limits/limit-rules.ts`.
 */
export type BucketRow = {
  /** The number of invocations that hold a slot in this bucket or its descendants. */
  running: number;
  /** The number of ready invocations in this bucket and its descendants. */
  waiting: number;
  /** The ready invocations of this bucket itself. Those in `begun` have had an attempt, and those in `fresh` have not. */
  readonly begun: InboxRange;
  readonly fresh: InboxRange;
  /**
   * The round-robin order of the queues that have waiting invocations. A child bucket is listed by the last part of its
   * name, and this bucket's own inbox as "".
   */
  readonly turns: Set<string>;
  /** Additional queues like `fresh`: one for each non-default priority, and one for claims. Empty queues are removed. */
  readonly lines: Map<string, InboxRange>;
  /** The number of starts in this bucket's current round-robin turn. */
  startsInTurn: number;
  /**
   * The number of consecutive starts from this bucket's own queues that were retries or resumptions. 0 while those queues
   * are empty.
   */
  resumeStreak: number;
  /** True if the bucket is excluded from round-robin scheduling because one of its invocations holds a claim. */
  isParked: boolean;
  /**
   * The number of invocations that hold a slot in this bucket but are still waiting for a slot in their handler's bucket,
   * or in the backlog. The rate limit reserves a start for each of them.
   */
  promised: number;
  debt: RateDebt | undefined;
  /** The key of the timer for the bucket's debt, or "" if there is none. */
  timer: string;
  /** These three fields describe work that continues in later records. See `limits/deferred-queue-work.ts`. */
  isDraining?: true | undefined;
  sweep?: BucketSweepProgress | undefined;
  /** In a service's bucket, the running invocations that have yet to be counted toward a changed rule. */
  uncounted?: string[] | undefined;
  /** In the root of the service buckets, the counts that rule changes have requested. See `records/count-in-flight.ts`. */
  pendingCounts?: ReadonlyArray<readonly [pattern: string, rulesVersion: number]> | undefined;
};

/** The progress of a pass over a bucket and its descendants. */
export type BucketSweepProgress = {
  /** True if the pass reads each queued invocation, to move those that belong in a different queue. */
  readonly moves: boolean;
  /** The bucket that is being visited, and the next sequence number to read in each of its lines. */
  bucket: string;
  next: Record<string, number>;
  /** Set if another pass follows. */
  repeat?: { readonly moves: boolean };
};

/** The rate allowance that has been used and not yet replenished, as of `at`. See `limits/rate-limits.ts`. */
export type RateDebt = { readonly amount: number; readonly at: number; readonly rate: RateLimit };

/** The ids of the in-flight calls in a `debounce` or `singleton` group. "" means none. */
export type CallGroupRow = {
  /** The call that is waiting for its debounce period to end, and the arrival time of the first call in its series. */
  debounced: string;
  since: number;
  /** The active call of a `singleton` group, and the call that starts when the active call completes. */
  active: string;
  next: string;
  /** The call that itself set `singleton: "replace"`, and is waiting for its delay to end. */
  delayed?: string;
  /** The latest call that replaced the earlier ones. It may have completed. Replacements are numbered from 1. */
  replacement?: { readonly id: string; readonly number: number };
  /** The acceptance number of the latest debounced call. */
  lastDebounced?: number;
  /** The number of invocations that have `seenReplacement`, including failures. Never 0. */
  watchers?: number;
  /** The held restarts, oldest first. Never empty. */
  restarts?: string[];
};

type Described = RuleLimits & { readonly description: string; readonly disabled: boolean };

export type LimitRuleContent = Described & {
  /** Used by the server in a pause rule: the rule to restore when the pause ends, or `null` if there is none. */
  readonly afterPause?: Described | null;
};

/** Limits the concurrency and the start rate of invocations in each bucket that the pattern matches. */
export type LimitRule = LimitRuleContent & {
  /**
   * A scope, optionally with parts of a limit key: "s", "s/a", "s/a/b"; "*" matches any single part. Or "handler:" and "service/*",
   * "service/handler" or "service/key/*".
   */
  readonly pattern: string;
  /** Increases with every change of the rule. */
  readonly version: number;
  readonly modifiedAt: number;
};

export type LimitRulesRow = {
  /** Increases with every change of any rule, so that a deleted and recreated rule never reuses an old version. */
  version: number;
  /** By pattern. */
  readonly rules: Map<string, LimitRule>;
};

/** The operator-defined tag paths of all services, in one row. */
export type TagPathsRow = { paths: readonly TagJsonPath[] };

/** A string stored on behalf of the server. The state machine does not read it. */
export type StoredDocumentRow = { text: string };

/**
 * The timers that wait for a record with a budget left (see `core/work-budget.ts`). Positions in this list are stored, so only
 * append to it.
 */
export const CONTINUATION_TIMER_KINDS = [
  "limits",
  "limit-sweep",
  "tasks",
  "deadlock",
  "backlog",
  "probe",
  "stream",
  "list",
  "event",
  "event-waiters",
  "event-starts",
  "batch",
  "permit-report",
  "permit-grants",
  "ending",
  "event-cancels",
] as const;
export type WorkSliceTimerKind = (typeof CONTINUATION_TIMER_KINDS)[number];

export type TimerRow = {
  /** A `promises` timer expires the promises of a workflow that has not started. */
  readonly kind:
    | "sleep"
    | "start"
    | "retry"
    | "promises"
    | "schedule"
    | "expiry"
    | "rate"
    | "deadline"
    | WorkSliceTimerKind;
  /**
   * The invocation id. For `promises`, the key of the workflow's row. For `schedule`, the schedule's name. For `rate`, the
   * bucket's key. For a slice, the subject of the operation.
   */
  readonly id: string;
  /** Completion id of a sleep, or of a call with a deadline; 0 otherwise. */
  readonly completionId: number;
};

/** Scheme in the address of handlers that run in the server's own process. */
export const IN_PROCESS_SCHEME = "in-process:";

export type DeploymentRow = {
  readonly id: string;
  /** Base URL, or "in-process:<name>". */
  readonly url: string;
  readonly manifest: EndpointManifest;
  readonly createdAt: number;
  readonly metadata: Readonly<Record<string, string>>;
  readonly headers: Readonly<Record<string, string>>;
  /** The revision of each service on this deployment. */
  readonly revisions: Readonly<Record<string, number>>;
  /** Operator-set options that override the manifest, by service. */
  overrides: Readonly<Record<string, ServiceOverrides>>;
  /** The number of in-flight invocations that are pinned to this deployment. */
  live: number;
};

export type ServiceOverrides = Pick<
  HandlerOptions,
  | "ingressPrivate"
  | "idempotencyRetentionMs"
  | "workflowRetentionMs"
  | "journalRetentionMs"
  | "inactivityTimeoutMs"
  | "abortTimeoutMs"
>;

/** Counters and settings of the partition: one row. */
export type PartitionMetaRow = {
  /** The partition's clock: the latest time of any record. It never moves backward. */
  now: number;
  nextTimerSeq: number;
  epoch: number;
  settingsJson: string;
  /** The highest version of any deleted state. Never 0. See `core/state-versions.ts`. */
  deletedStateVersion?: number;
  /** The services in which a key has been cleared. Such a key has no row, but stays readable and writable after its service is removed. */
  clearedServices?: readonly string[];
  /** Set from the upgrade to the ninth edition until the last `drop-empty-objects` record. */
  mayHaveEmptyObjects?: true;
  /** For each service, the latest completion time of a removed success. Never empty. See `lifecycle/removed-successes.ts`. */
  removedSuccesses?: Map<string, number>;
};

export type HandlerSettings = HandlerDurationOptions &
  HandlerBooleanOptions & {
    readonly retryPolicy: RetryPolicy;
    /** True if the abort timeout was not set explicitly. In that case a running step may exceed it. */
    readonly isAbortDefault: boolean;
    /** True if the inactivity timeout was not set explicitly. In that case a handler with a long journal may exceed it. */
    readonly isInactivityDefault: boolean;
    /** The retention periods that are not set at any level. */
    readonly defaultRetentions: readonly RetentionName[];
    /** The manifest of the handler, for the options that have no default. */
    readonly manifest?: HandlerManifest | undefined;
  };

export type { AwaitedIds, EndpointManifest, Failure, InvocationStatus };
