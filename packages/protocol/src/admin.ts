/**
 * Bodies of the admin API, the HTTP API for operators and the command line. Unsuccessful responses have a `ProblemJson` body.
 * Times are ISO dates in UTC with milliseconds; durations are whole milliseconds with the unit in the name.
 */

import type { HandlerDurations, RetryPolicy } from "./handler-options.ts";
import type { InvocationStatus, WaitReason } from "./invocation-filter.ts";
import type { EndpointManifest, HandlerKind, ServiceKind } from "./manifest.ts";

/** One page of a list. Pass `nextCursor` as `cursor` to get the next page. It is absent on the last page. */
export type Page<Item> = {
  readonly items: readonly Item[];
  readonly nextCursor?: string;
};

// -- deployments and services ---------------------------------------------------------------------------------------

export type Wire = EndpointManifest["wires"][number];

export type DeploymentInfo = {
  readonly id: string;
  /** Address; absent for handlers in the server's own process. */
  readonly url?: string;
  readonly wire: Wire;
  /** E.g. "holdfast-sdk-typescript/0.1.0". */
  readonly sdk: string;
  /** E.g. "node/24.21.0". */
  readonly runtime: string;
  readonly createdAt: string;
  /** `draining`: only old invocations use it. `drained`: none does, so it can be removed. */
  readonly status: "active" | "draining" | "drained";
  readonly services: ReadonlyArray<{
    readonly name: string;
    readonly revision: number;
    readonly handlers: readonly string[];
  }>;
  /** Number of invocations that are bound to it and have not completed. */
  readonly activeInvocations: number;
  readonly reachability: DeploymentReachability;
  /** Names of the additional headers of every request to it. Their values are never shown. */
  readonly additionalHeaders?: readonly string[];
  readonly metadata?: Readonly<Record<string, string>>;
};

export type DeploymentReachability = {
  readonly status: "reachable" | "unreachable" | "unknown";
  readonly since?: string;
  readonly lastError?: string;
};

/** `POST /deployments`. */
export type RegisterDeploymentRequest = {
  readonly url: string;
  readonly additionalHeaders?: Readonly<Record<string, string>>;
  /** Replace the deployment that is registered for this URL. */
  readonly force?: boolean;
  /** Accept changes that would otherwise be refused as `breaking-change`. */
  readonly breaking?: boolean;
  /** Report what would happen, and change nothing. */
  readonly dryRun?: boolean;
  readonly metadata?: Readonly<Record<string, string>>;
};

export type RegisterDeploymentResponse = {
  /** Absent after a dry run for a new deployment. */
  readonly deployment?: DeploymentInfo;
  /** False if the same deployment was already registered, and after a dry run. */
  readonly created: boolean;
  readonly dryRun: boolean;
  readonly changes: readonly ServiceChange[];
};

/** What a registration changes for one service. */
export type ServiceChange = {
  readonly service: string;
  readonly change: "added" | "updated" | "unchanged" | "removed";
  readonly revision: number;
  readonly handlersAdded: readonly string[];
  readonly handlersRemoved: readonly string[];
  /** Changes that can cause errors for callers or running invocations. */
  readonly warnings: readonly string[];
};

export type ServiceInfo = {
  readonly name: string;
  readonly kind: ServiceKind;
  readonly revision: number;
  /** Deployment that new invocations go to. */
  readonly deployment: string;
  readonly public: boolean;
  readonly documentation?: string;
  readonly metadata?: Readonly<Record<string, string>>;
  readonly handlers: readonly HandlerInfo[];
  /**
   * Every deployment that serves it, the newest first, with the number of active invocations that are bound to that deployment.
   */
  readonly deployments: ReadonlyArray<{
    readonly id: string;
    readonly revision: number;
    readonly activeInvocations: number;
  }>;
};

/** A handler with its options as they apply, including defaults. */
export type HandlerInfo = Omit<HandlerDurations, "workflowRetentionMs"> & {
  readonly name: string;
  readonly kind: HandlerKind;
  readonly public: boolean;
  readonly documentation?: string;
  readonly metadata?: Readonly<Record<string, string>>;
  readonly inputSchema?: unknown;
  /** Media type that a handler of Restate's SDKs asks for, such as "application/*". */
  readonly inputContentType?: string;
  readonly outputSchema?: unknown;
  readonly promises?: Readonly<Record<string, unknown>>;
  readonly workflowRetentionMs?: number;
  readonly lazyState: boolean;
  readonly retryPolicy: RetryPolicy;
};

// -- invocations ----------------------------------------------------------------------------------------------------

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
  | { readonly kind: "schedule"; readonly name: string };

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

// -- state and promises ---------------------------------------------------------------------------------------------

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

// -- limit rules ----------------------------------------------------------------------------------------------------

/**
 * A limit rule: how many invocations may run at the same time in each scope, or part of a scope by limit key, that the pattern
 * matches.
 */
export type LimitRuleInfo = {
  /** "s", "s/a" or "s/a/b"; "*" matches any single part. */
  readonly pattern: string;
  /** Absent: no limit. */
  readonly concurrency?: number;
  readonly description?: string;
  /** A disabled rule is ignored: the next less specific one applies. */
  readonly disabled: boolean;
  /** Changes whenever the limit changes. */
  readonly version: number;
  readonly modifiedAt: string;
};

/** A rule with the invocations under it. Of several matching rules, only the most specific one applies. */
export type LimitRuleUse = LimitRuleInfo & {
  /** Number of scopes, or parts of scopes by limit key, that it limits and in which invocations run or wait. */
  readonly lanes: number;
  /** Number of invocations that run there, and of those that wait for a concurrency slot. */
  readonly running: number;
  readonly waiting: number;
};

/** `PUT /limits/rules`: replaces the rule with this pattern, or creates it. */
export type LimitRuleRequest = Pick<LimitRuleInfo, "pattern" | "concurrency" | "description"> & {
  readonly disabled?: boolean;
  /** Refuse the change if the rule has another version; 0: if it exists. */
  readonly expectedVersion?: number;
};

// -- queries --------------------------------------------------------------------------------------------------------

/** `POST /query`: one SELECT over the documented views. */
export type QueryRequest = {
  readonly query: string;
  /** Values for the question marks in the query. */
  readonly parameters?: ReadonlyArray<string | number | null>;
};

/** With `accept: application/vnd.holdfast.table+json`. */
export type QueryResponse = {
  readonly columns: readonly string[];
  readonly rows: ReadonlyArray<readonly QueryValue[]>;
};

/** Times and durations are texts in ISO 8601, bytes are hexadecimal. */
export type QueryValue = string | number | boolean | null | ReadonlyArray<string | number>;

// -- the server -----------------------------------------------------------------------------------------------------

export type VersionInfo = {
  readonly version: string;
  readonly commit?: string;
  readonly runtime: string;
  /** Supported versions of the native wire, the Restate protocol and the admin API. */
  readonly nativeWire: readonly number[];
  readonly restateProtocol: readonly number[];
  readonly adminApi: number;
  readonly ingressUrl: string;
  /** Public key for the signatures of requests to handlers: for `identityKeys` of `serve`. Absent if requests are not signed. */
  readonly identityKey?: string;
  /** The same key, in the form that Restate's SDKs take. */
  readonly restateIdentityKey?: string;
};

export type LimitInfo = {
  readonly name: string;
  readonly value: number;
  readonly default: number;
  readonly unit: "bytes" | "ms" | "count";
  readonly configKey: string;
  readonly source: "default" | "file" | "environment" | "argument";
  readonly meaning: string;
  /** Error code of requests that exceed the limit. */
  readonly code: string;
};

export type ConfigEntryInfo = {
  readonly key: string;
  /** "(secret)" for secrets. */
  readonly value: string;
  readonly default?: string;
  /** Of a number. */
  readonly unit?: "bytes" | "ms" | "count";
  readonly source: "default" | "file" | "environment" | "argument";
  readonly meaning: string;
};

export type HealthInfo = {
  readonly status: "ok" | "degraded" | "starting" | "stopping" | "failed";
  readonly startedAt: string;
  readonly partitions: readonly PartitionInfo[];
  readonly runningAttempts: number;
  /** Only with `?counts=true`, because counting takes time if there are very many. */
  readonly invocations?: Readonly<Partial<Record<InvocationStatus, number>>>;
  readonly deployments: { readonly total: number; readonly unreachable: number };
  readonly disk?: { readonly usedBytes: number; readonly freeBytes: number; readonly logBytes: number };
  readonly memory: { readonly residentBytes: number };
  /** Also problems around the server, such as handlers that cannot be reached. Those do not change `status`. */
  readonly problems: ReadonlyArray<{
    readonly code: string;
    readonly message: string;
    readonly since?: string;
    /** Id of the deployment that has the problem. */
    readonly deployment?: string;
    /** Path of the certificate that has the problem. */
    readonly certificate?: string;
  }>;
};

/** The servers that share a log. */
export type ClusterInfo = {
  /** How many times a server has begun to lead. */
  readonly epoch: number;
  /** Newest entry of the log. */
  readonly position: number;
  /** The newest checkpoint that all servers can read; 0 if there is none yet. */
  readonly checkpointPosition: number;
  /** The leading one first. */
  readonly servers: readonly ClusterServerInfo[];
};

export type ClusterServerInfo = {
  readonly name: string;
  /** At which the other servers reach it. */
  readonly address: string;
  readonly role: "leading" | "following";
  /** When it began to lead or follow, by its own clock. */
  readonly since: string;
  readonly position: number;
  /** Entries that it has not read yet. */
  readonly behind: number;
  readonly version: string;
  /** Why it cannot lead well, as part of a sentence. It then leads only while no other one can. */
  readonly unfit?: string;
};

export type PartitionInfo = {
  readonly id: number;
  readonly status: "recovering" | "active" | "failed";
  readonly appliedPosition: number;
  readonly durablePosition: number;
  readonly checkpointPosition: number;
  readonly checkpointedAt?: string;
};
