/**
 * The rows of the engine's tables. They hold the whole state of a partition; everything else is derived from them. Times are
 * milliseconds since the Unix epoch, set by the proposer of the record.
 */
import type {
  AwaitingSet,
  EndpointManifest,
  Failure,
  HandlerKind,
  HandlerDurations,
  HandlerFlags,
  HandlerOptions,
  InvocationStatus,
  KeptKeys,
  Queueing,
  Rate,
  Result,
  RuleLimits,
  RetryPolicy,
  TagPath,
  Tags,
} from "@holdfast/protocol";

export type Target = {
  readonly service: string;
  readonly handler: string;
  /** "" for plain services. */
  readonly key: string;
  readonly kind: HandlerKind;
  /** Scope: keys and idempotency keys are separate in each one, and limit rules apply to it. */
  readonly scope?: string;
  /** "a" or "a/b": divides the scope, for limit rules only. */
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
   * Origin of a notification: "timer", "ingress", "admin", an invocation id, or one of `step-cause.ts`. For the input, the stamp of
   * `schema-stamp.ts`; "" for other commands.
   */
  readonly cause: string;
};

/** A command that waits for its completion, by completion id. Removed when the completion is appended. */
export type OpenOperation = {
  readonly kind: "run" | "sleep" | "call" | "promise" | "attach";
  /** Name of the step or promise, or id of the called or attached invocation. */
  readonly detail: string;
  readonly since: number;
  /** Key of the timer of a sleep. */
  readonly timer: string;
  /** Number of failed executions of a step, and the last failure. */
  failures: number;
  lastFailure: string;
  nextTryAt: number;
};

/** An operation that waits for an invocation to complete. */
export type Waiter = {
  readonly id: string;
  readonly completionId: number;
  readonly kind: "call" | "attach";
};

export type InvocationSource = {
  readonly kind: "ingress" | "invocation" | "restart" | "schedule" | "outbox";
  /** The calling invocation, the restarted one, the schedule, or the row's id. For the ingress, the principal; "" without authentication. */
  readonly id: string;
};

/** An event of an invocation that is not in its journal. */
export type InvocationEvent = {
  readonly kind: "attempt-failed" | "paused" | "resumed" | "suspended" | "cancel-requested" | "restarted";
  readonly at: number;
  /** Journal length at that time. */
  readonly afterEntry: number;
  /** Error code of the catalogue, or another reason; for a restart, the id of the new invocation. */
  readonly code: string;
  readonly message: string;
  readonly stacktrace: string;
  readonly relatedCommandIndex: number;
  readonly relatedCommandName: string;
  /** Number of times that the event happened in a row. */
  count: number;
};

/** A time in which an invocation that had begun had no attempt. */
export type Break = {
  readonly why: "suspended" | "ready" | "backing-off" | "paused";
  readonly from: number;
  /** 0 while it lasts. */
  readonly to: number;
};

/** What an invocation takes over from an earlier one whose work it goes on with, so that nothing is done twice. */
export type Inheritance = {
  readonly keys: KeptKeys;
  /** Calls and sends of the earlier one that this one has not made again yet. */
  readonly calls: readonly InheritedCall[];
  /** Seed of the earlier one, if the random numbers are to be the same. */
  readonly seedId?: string;
  /** Awakeables and signals that are addressed to the earlier one reach this one. */
  readonly takesSignals?: true;
};

/** A call or send of the earlier invocation. */
export type InheritedCall = {
  /** Hashes of its handler and key, and of its input. */
  readonly target: number;
  readonly input: number;
  /** A call with another input stands for it too. */
  readonly takesAnyInput: boolean;
  /** A call with the same input joins this invocation, if it is still there. */
  readonly callee?: string;
  /** What a new callee inherits otherwise. */
  readonly inherited: Inheritance;
};

/**
 * What only some calls have. The record `invoke` stores it as one JSON object, and `submit` copies it to the invocation. Every field is
 * optional and survives JSON; its name is on disk.
 */
export type CallExtras = {
  /** In an invocation, with the defaults that limit rules gave it when it was created. */
  readonly queueing?: Queueing;
};

/** What only some invocations have, stored like `CallExtras`. `setExtras` in rules/fold.ts changes it. */
export type InvocationExtras = CallExtras & {
  /** Fields of the input by which people find it: see `rules/tags.ts`. Never empty. The store searches for their JSON. */
  readonly tags?: Tags;
  /** Key of the timer that ends it if it has not begun by then. */
  readonly expiry?: string;
  /** Key of the bucket of its handler, while it has a slot there or waits for one. */
  readonly handlerBucket?: string;
  readonly claim?: Claim;
  /** Number of the release that counts it as stalled: see `rules/release-outcomes.ts`. */
  readonly stalledOn?: number;
};

/** The second place of an invocation that waits for its handler and its scope: see `rules/limit-queues.ts`. */
export type Claim = {
  /** Key of the bucket that takes no turns meanwhile. */
  readonly parked: string;
  readonly bucket: string;
  readonly seq: number;
};

export type Invocation = {
  readonly id: string;
  readonly target: Target;
  readonly source: InvocationSource;
  readonly idempotencyKey: string | undefined;
  /** Hash of the input's bytes. Two calls with the same idempotency key must have the same hash. */
  readonly inputHash: number;
  /**
   * Text from which the handler's random seed is derived: its id, or the seed of the invocation whose work it continues. An id that
   * can be used again has a suffix: see `rules/identity.ts`.
   */
  readonly seedId: string;
  inherited: Inheritance | undefined;
  /** Never an empty object. */
  extras: InvocationExtras | undefined;
  readonly createdAt: number;
  modifiedAt: number;
  status: InvocationStatus;
  /** Time of a delayed start; 0 without a delay. */
  scheduledAt: number;
  startedAt: number;
  completedAt: number;
  /** Deployment on which its attempts run, chosen at the first attempt. */
  deployment: string | undefined;
  /**
   * Version of Restate's service protocol for its attempts, chosen at the first one; 0 if the deployment uses another protocol.
   * The handler's random numbers depend on it, so it does not change with the deployment's manifest.
   */
  restateVersion: number;
  /** Number of the newest attempt; messages of any other are refused. */
  attempt: number;
  /** Failed attempts since the last stored command or step result. */
  retryCount: number;
  /**
   * Failed attempts since the newest command was stored, including those with a delay of their own. Restate's SDKs count the
   * executions of a step by this. Unlike `retryCount`, the result of a step does not reset it.
   */
  failuresSinceCommand: number;
  nextRetryAt: number;
  /** Key of the timer for a scheduled start or a retry; "" if there is none. */
  timer: string;
  /** True if it occupies a concurrency slot in the buckets of its scope and its handler. */
  hasSlot: boolean;
  /** Place in the inbox: of its object while queued, of its bucket while ready; 0 otherwise. */
  inboxSeq: number;
  /**
   * Notifications that start the next attempt: while suspended, and while backing off if the handler waits for something beside
   * the failed step.
   */
  awaiting: AwaitingSet | undefined;
  /**
   * The newest failure, and how many in a row had its code. Progress clears it. A crash of the engine stays here through attempts
   * that could not reach the handler.
   */
  lastFailure: InvocationEvent | undefined;
  events: InvocationEvent[];
  readonly open: Map<number, OpenOperation>;
  readonly waiters: Waiter[];
  /** Indexes of the awakeables that have an outcome, and that of the cancel while one is held (`rules/cancel-signal.ts`). */
  readonly settledSignals: Set<number>;
  /** Number of signals in the journal, by name. */
  readonly namedSignals: Map<string, number>;
  /** Attempt in which the newest cancel was appended; 0 without a cancel. */
  cancelledInAttempt: number;
  /**
   * Result in the newest Output command of the journal, whichever attempt recorded it, because a replay does not send it again.
   */
  output: Result | undefined;
  result: Result | undefined;
  /** In order. Of many, some are joined. */
  readonly breaks: Break[];
  /**
   * Time at which retention next removes something: the end of the journal or `keptUntil`, whichever is first. 0 until it completes.
   * `retain` in rules/completion.ts sets both.
   */
  nextRemovalAt: number;
  /** Time until which the outcome is kept for attaching and idempotency; 0 until it completes. */
  keptUntil: number;
  /** Deployment that recorded the newest command; "" before the first. */
  recordedOn: string;
  /** Number of attempts in a row that failed without the handler's fault (no connection, engine restart). */
  lostAttempts: number;
  /** Number of entries in the journal, and of commands among them. */
  journalLength: number;
  commandCount: number;
  journalBytes: number;
  lastEntryAt: number;
  /**
   * Newest entries of the journal, which the store does not have yet. The first `journalLength - tail.length` entries are in
   * `chunks`.
   */
  tail: JournalEntry[];
  /** Number of first entries of `tail` that a running checkpoint is storing. Not part of the stored row. */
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
  readonly state: Map<string, Uint8Array>;
  stateBytes: number;
  /** Increases by one with every change of `state`. */
  stateVersion: number;
  /** For a workflow: the invocation of `run`, and after a restart the newest one. */
  runId: string | undefined;
  readonly promises: Map<string, PromiseRow>;
};

export type InboxRow = { readonly id: string };

/** The places of an inbox: head <= n < tail, with gaps for invocations that left before their turn. */
export type Places = { head: number; tail: number; length: number };

/**
 * A scope, or the part of it that a limit key selects: `s`, `s/a`, `s/a/b`. An invocation counts in the bucket of its scope and
 * limit key, and in all buckets above. Rules for services and handlers have buckets too: see `rules/limit-rules.ts`.
 */
export type BucketRow = {
  /** Number of invocations with a slot, in this bucket and below. */
  running: number;
  /** Number of ready invocations, in this bucket and below. */
  waiting: number;
  /** Ready invocations of this bucket itself: `begun` have had an attempt; `fresh` have not. */
  readonly begun: Places;
  readonly fresh: Places;
  /**
   * Where invocations wait, in the order of their turns: buckets below, by the last part of their name; "" for this bucket's own
   * inbox.
   */
  readonly turns: Set<string>;
  /** Like `fresh`: the lines of other priorities, and that of claims. None is empty. */
  readonly lines: Map<string, Places>;
  /** Starts that it has had since its turn came. */
  startsInTurn: number;
  /** Consecutive turns of its own lines that went to retries and resumptions. 0 while those lines are empty. */
  resumeStreak: number;
  /** It takes no turns, because an invocation in it has a claim. */
  isParked: boolean;
  /** Number of invocations that have a slot here and still wait for their handler. The rate keeps a start for each. */
  promised: number;
  debt: Debt | undefined;
  /** Key of the timer for its debt; "" if there is none. */
  timer: string;
};

/** The starts that time has not made up for yet, as of `at`: see `rules/limit-rates.ts`. */
export type Debt = { readonly amount: number; readonly at: number; readonly rate: Rate };

/** The calls of a group with `debounce` or `singleton` that have not ended, by id; "" for none. */
export type GroupRow = {
  /** It waits for its start, and the first that it has superseded came at `since`. */
  debounced: string;
  since: number;
  /** The singleton, and the one that starts when it has ended. */
  active: string;
  next: string;
};

type Described = RuleLimits & { readonly description: string; readonly disabled: boolean };

export type RuleContent = Described & {
  /** For the server, in a rule that is a pause: the rule that takes its place at the end of the pause, or `null`. */
  readonly afterPause?: Described | null;
};

/** Limits how many invocations run at the same time, and how fast they start, in each bucket that the pattern matches. */
export type LimitRule = RuleContent & {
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
  /** Increases with every change of any rule, so that a rule that is removed and created again never gets an old version. */
  version: number;
  /** By pattern. */
  readonly rules: Map<string, LimitRule>;
};

/** The tags that operators have set, of all services: one row. */
export type TagPathsRow = { paths: readonly TagPath[] };

/** A text of the server around the engine. The fold does not read it. */
export type DocumentRow = { text: string };

export type TimerRow = {
  /** `promises`: the time at which promises of a workflow that has not started expire. */
  readonly kind: "sleep" | "start" | "retry" | "promises" | "schedule" | "expiry" | "rate";
  /** Id of the invocation; for `promises`, the key of the workflow's row; for `schedule`, its name; for `rate`, that of the bucket. */
  readonly id: string;
  /** Completion id of a sleep; 0 otherwise. */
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
  /** Revision that this deployment gave each of its services. */
  readonly revisions: Readonly<Record<string, number>>;
  /** Options of an operator that override those of the manifest, by service. */
  overrides: Readonly<Record<string, ServiceOverrides>>;
  /** Number of invocations that are pinned to it and have not completed. */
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
export type MetaRow = {
  /** Largest time of any record: the partition's clock, which never goes back. */
  now: number;
  nextTimerSeq: number;
  epoch: number;
  settingsJson: string;
};

export type HandlerSettings = HandlerDurations &
  HandlerFlags & {
    readonly retryPolicy: RetryPolicy;
    /** True if the abort timeout is the default and was not set: then a running step may take longer. */
    readonly isAbortDefault: boolean;
  };

export type { AwaitingSet, EndpointManifest, Failure, InvocationStatus };
