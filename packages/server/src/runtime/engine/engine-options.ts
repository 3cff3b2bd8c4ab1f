import type { KeyObject } from "node:crypto";

import type { ApplyOutcome, ApplySettings, LogRecord, OwnPartition, Tables } from "@holdfast/engine";
import type { HandlerEndpoint, EndpointManifest } from "@holdfast/protocol";
import type { CheckpointStore, PartitionLog } from "@holdfast/storage";

import type { Clock } from "../../base/index.ts";
import type { DiscoveryOptions } from "../invoker/discovery.ts";
import type { EgressSettings } from "../invoker/egress-rules.ts";
import type { AttemptFailureSink, AttemptFailureLogOptions } from "../invoker/failure-log.ts";
import type { WasCodeReplaced } from "../invoker/incompatible-code.ts";
import type { RunIfLeader, DeploymentLink } from "../invoker/transport.ts";
import type { CheckpointThresholds } from "../processor/checkpointer.ts";
import type { CompletionWaiters } from "../processor/completion-waiters.ts";
import type { InvocationIdSecret } from "../processor/id-secret.ts";
import type { LogLocation } from "../restores/log-location.ts";
import type { SpanSink } from "../tracing/invocation-tracer.ts";
import type { StartCompatibilityCheck } from "./compatibility-gate.ts";
import type { DeployedCode, EngineAccess } from "./engine-access.ts";

export type EngineLimits = {
  /** The size at which a batch is closed early, in bytes. */
  readonly batchBytesMax: number;
  /** The maximum number of bytes that are accepted but not yet durable. Further proposals are rejected as overload. */
  readonly pendingBytesMax: number;
  /**
   * The log counts as slow while a write has been pending for longer than this, in ms. The engine's health is then degraded, and
   * the leader of a shared log rejects new calls.
   */
  readonly logSlowAfterMs: number;
  readonly messageBytesMax: number;
  readonly attemptsMax: number;
  /** The total size of the large journals in flight at which further attempts with a large journal wait, in bytes. */
  readonly journalBudgetBytes: number;
  /** The total size of the long journals whose attempts stay open during waits of up to 15 minutes, in bytes. */
  readonly heldJournalBytes: number;
  /** The maximum disk space for completed invocations, in bytes. The oldest are removed first. 0 means no limit. */
  readonly diskBudgetBytes: number;
  /**
   * An invocation is suspected of causing crashes once it has been running during this many consecutive crashes without
   * finishing a step.
   */
  readonly crashesMax: number;
  /** The initial delay before a suspected invocation resumes after a crash, in ms. */
  readonly crashHoldMs: number;
};

/** Below this value, the ordinary writes of a healthy log would count as slow. */
export const LOG_SLOW_AFTER_MS_MIN = 100;

export const defaultEngineLimits: EngineLimits = {
  batchBytesMax: 1024 * 1024,
  pendingBytesMax: 64 * 1024 * 1024,
  // A healthy disk syncs in milliseconds, and a busy one in tenths of a second.
  logSlowAfterMs: 2_000,
  messageBytesMax: 32 * 1024 * 1024,
  attemptsMax: 100_000,
  journalBudgetBytes: 256 * 1024 * 1024,
  heldJournalBytes: 128 * 1024 * 1024,
  diskBudgetBytes: 20 * 1024 * 1024 * 1024,
  crashesMax: 20,
  crashHoldMs: 30_000,
};

export type EngineOptions = {
  /** The name under which the application identifies the code of `endpoints`. See `ReplayCheckCache`. */
  readonly release?: string | undefined;
  readonly clock: Clock;
  /**
   * The clock of a test server. It timestamps the records and fires the timers, and handlers receive its time. `clock` still
   * paces connections and background work, which must continue while this clock stands still. Retention runs only in
   * `Engine.removeExpired`.
   */
  readonly testClock?: Clock | undefined;
  readonly log: PartitionLog;
  readonly store: CheckpointStore;
  readonly settings?: ApplySettings;
  /** Makes the engine one partition of several. Default: it is the only one. */
  readonly placement?: OwnPartition | undefined;
  readonly limits?: Partial<EngineLimits>;
  readonly checkpoints?: Partial<CheckpointThresholds>;
  /** The in-process handler endpoints, keyed by a name that is stable across restarts. */
  readonly endpoints?: ReadonlyMap<string, HandlerEndpoint>;
  /**
   * The secret that makes IDs derived from keys unguessable. See `InvocationIdGenerator`. Default: no secret, and the engine does
   * not check whether the data requires one.
   */
  readonly idSecret?: InvocationIdSecret;
  /** The networks in which deployments are allowed. Default: all except those that `invokerNetworkRules` excludes. */
  readonly networks?: EgressSettings;
  /** The Ed25519 key that signs requests to handler endpoints. Default: requests are not signed. */
  readonly identity?: KeyObject;
  /** The ID by which handlers identify a log that several servers share. */
  readonly sharedLogId?: string;
  /** Set for a shared log, so that a copy of it under another name starts passive. */
  readonly logLocation?: LogLocation;
  /** The callers in this process that are already waiting for invocations to complete. Default: none. */
  readonly completions?: CompletionWaiters;
  /** Called for each record that is applied from the log, before its completions are announced. */
  readonly onReplayed?: ((record: LogRecord, outcome: ApplyOutcome) => void) | undefined;
  /**
   * True if the previous process that used this data crashed. Default: false, meaning that the previous process closed its
   * engine cleanly.
   */
  readonly wasCrash?: boolean;
  /** How long `close` waits for running steps, in ms. Default: `close` aborts them immediately. */
  readonly drainMs?: number;
  /** True if large bodies are processed in worker threads, which requires a real clock. Default: false. */
  readonly usesBodyThreads?: boolean;
  readonly bodyQueueBytesMax?: number;
  readonly retentionIntervalMs?: number;
  /**
   * True if an outbox feeds this engine. Idempotency keys and workflow runs then do not expire until `releaseKeys` allows
   * it.
   */
  readonly hasOutbox?: boolean;
  /** Called with the recovered tables before the engine starts. For assertions in tests. */
  readonly onRecovered?: (tables: Tables) => void;
  /** Replacements for the network and for randomness. For simulations. */
  readonly outside?: Partial<EngineEnvironment>;
  /** Receives a span for every invocation and attempt. Default: no tracing. */
  readonly spans?: SpanSink;
  /**
   * Receives attempt failures. With `AttemptFailureLogOptions`, only failures that the handler processes do not log themselves are
   * logged. A `AttemptFailureSink` receives all failures. Default: failures are not logged.
   */
  readonly failures?: AttemptFailureLogOptions | AttemptFailureSink;
  /**
   * Returns true if an invocation may have been started by different code. If the current code is incompatible with its
   * journal, such an invocation waits for compatible code. Without this option, the invocation's retry policy applies
   * instead.
   */
  readonly hadOtherCode?: WasCodeReplaced | undefined;
  /** See `delayRetryIfRejected`. */
  readonly followedUrl?: string | undefined;
  /** See `StartMessage.isDevelopment`. */
  readonly isDevelopment?: boolean | undefined;
  /** See `FirstAttemptReplayGate`. Without it, a delayed or queued call starts on the current code unchecked. */
  readonly checkStart?: StartCompatibilityCheck;
  /** Awaited before the engine registers one of its `endpoints` at `url`, while the tables have the earlier definitions. */
  readonly beforeRegistration?: (
    engine: EngineAccess,
    url: string,
    manifest: EndpointManifest,
  ) => Promise<void>;
  /** Called when the engine has failed. The process must exit, or the embedding program must discard the engine. */
  readonly onFailed: (reason: Error) => void;
  readonly onWarning: (message: string) => void;
  /** Receives the warnings about call options that have no effect. Defaults to `onWarning`. */
  readonly onOptionWarning?: (message: string) => void;
};

export type EngineEnvironment = {
  readonly connect: (deployment: DeployedCode, whenLeading: RunIfLeader | undefined) => DeploymentLink;
  readonly discover: (
    url: string,
    headers: Readonly<Record<string, string>>,
    options?: DiscoveryOptions,
  ) => Promise<EndpointManifest>;
  /** Fills `bytes` with secure random bytes, for ids. */
  readonly fillRandom: (bytes: Uint8Array) => void;
};
