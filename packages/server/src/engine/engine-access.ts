/** The engine's interface for ingress, admin and queries. They never access its log, sessions or timers. */

import type {
  AwaitingSet,
  DeploymentRow,
  DocumentChange,
  Outcome,
  RecordBody,
  Tables,
} from "@holdfast/engine";
import type { EndpointManifest, HoldfastError, Result } from "@holdfast/protocol";
import type { CheckpointStore } from "@holdfast/storage";

import type { DiscoveryOptions } from "../invoker/discovery.ts";
import type { WholeAnswer } from "../invoker/restate/whole-answer.ts";
import type { Trials } from "../invoker/trials.ts";
import type { HandlerMeters } from "../metrics/handler-meters.ts";
import type { Sample } from "../metrics/sample.ts";
import type { Urgency } from "../partition/batcher.ts";
import type { InvocationAddress } from "../partition/invocation-ids.ts";

/** Handlers at an address, registered or not. */
export type Code = Readonly<Pick<DeploymentRow, "id" | "url" | "headers" | "manifest">>;

export interface EngineAccess {
  /** Present state, read-only. May be ahead of the log: do not answer a caller from it before `whenDurable`. */
  readonly tables: Tables;
  readonly meters: Pick<HandlerMeters, "rejected">;
  /** Rows of the newest checkpoint, for lists. Rows in `tables.invocations.loaded()` are newer. */
  readonly store: CheckpointStore;
  /** The partition's time, milliseconds since the epoch: see `EngineClock`. */
  now(): number;
  /** For long work that no call waits for: call it between small steps, and wait for the promise if there is one. See `SpareTime`. */
  pause(): Promise<void> | undefined;
  /**
   * Proposes a record and resolves with its outcome once it is durable. Rejects with a HoldfastError if it was not accepted
   * ("overloaded", "disk-full", "shutting-down", "request-invalid"); the record is then never applied.
   *
   * @param documents Kept in the same record, see `LogRecord`.
   */
  propose(body: RecordBody, documents?: readonly DocumentChange[]): Promise<Outcome>;
  /**
   * Like `propose`, without a promise, for the hot path. Throws the refusal. `done` is called once, never synchronously.
   * `urgency`: a record that only queues an invocation is "deferrable", because its caller waits for later records anyway.
   */
  submit(
    body: RecordBody,
    done: (outcome: Outcome) => void,
    urgency?: Urgency,
    documents?: readonly DocumentChange[],
  ): void;
  /**
   * Calls `tell` as soon as everything in `tables` now is durable. Wait for it before you answer from `tables`, because a crash
   * could undo newer changes. Calls `refuse` instead if this may take for ever ("disk-full", "shutting-down").
   */
  whenDurable(tell: () => void, refuse: (error: HoldfastError) => void): void;
  /** See `PartitionProcessor.whenLeading`. For answers that only another server could make untrue. */
  whenLeading(act: () => void, refuse: (error: HoldfastError) => void): void;
  /**
   * Calls `listener` once, when the invocation has completed durably. Register before proposing, or read `tables` right after
   * registering: earlier completions are not announced again. The returned function removes the listener.
   */
  onCompleted(id: string, listener: (result: Result) => void): () => void;
  /**
   * Id for a new invocation: random, or derived from the idempotency key, which always gives the same id. `runOf` finds the run that
   * a workflow has.
   */
  invocationIdFor(target: InvocationAddress): string;
  /** Id for a new deployment. */
  deploymentId(): string;
  /** Fetches and checks the manifest of an endpoint. Rejects with a HoldfastError whose status is never 5xx. */
  discover(
    url: string,
    headers: Readonly<Record<string, string>>,
    options?: DiscoveryOptions,
  ): Promise<EndpointManifest>;
  /**
   * Posts bytes to a path below the URL of a deployment with Restate's SDK. Rejects with `deployment-unreachable` if there is no
   * answer. The answer comes from an untrusted program.
   */
  askDeployment(id: string, path: string, body: Uint8Array): Promise<WholeAnswer>;
  /**
   * Asks the handlers of running invocations what they wait for, for display. Without ids, up to a thousand that have been silent for a
   * moment. The result lacks handlers that cannot tell, or that do not answer quickly.
   */
  askWhatFor(ids?: readonly string[]): Promise<ReadonlyMap<string, AwaitingSet>>;
  /** Asks the handler of a running invocation to suspend as soon as it only waits. */
  askToSuspend(id: string): void;
  /** Opens a wire of its own to the code, for verdicts on journals. Close it. */
  trialsOn(code: Code): Trials;
  /** Makes everything that is applied and durable visible in `store`. For queries that cannot read the tables as well. */
  checkpoint(): Promise<void>;
  /** Tells if proposals are accepted now, and if not, why. */
  health(): EngineHealth;
  /** Everything that is counted here, for `/metrics`. Takes milliseconds, however many invocations there are. */
  measure(): Promise<Sample[]>;
}

export type EngineHealth = {
  readonly status: "ok" | "degraded" | "failed";
  readonly reason?: string;
  /** Why proposals are refused now. Absent if they are accepted. */
  readonly refusal?: string;
  readonly durablePosition: number;
  readonly appliedPosition: number;
  readonly checkpointPosition: number;
  readonly runningAttempts: number;
  /** Attempts that cannot start because `session.attemptsMax` are running. Absent if that is not known. */
  readonly waitingAttempts?: number;
  /** Invocations that are paused or backing off. Absent if that is not known. */
  readonly stopped?: number;
  /** Callers that wait for the end of an invocation. */
  readonly waitingCallers: number;
  readonly deploymentsUnreachable: readonly string[];
  /** By their ids: the reasons of those among them that run, and refuse this engine. */
  readonly deploymentRefusals?: ReadonlyMap<string, string>;
  /** How far the engine's clock is ahead of the machine's, ms: see `EngineClock`. */
  readonly clockAheadMs: number;
};
