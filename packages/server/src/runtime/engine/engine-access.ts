/** The engine's interface for the ingress, the admin API and queries. They never access its log, sessions or timers directly. */

import type {
  AwaitedIds,
  DeploymentRow,
  DocumentChange,
  ApplyOutcome,
  RecordBody,
  Tables,
  OwnPartition,
} from "@holdfast/engine";
import type { StorageUsage, EndpointManifest, HoldfastError } from "@holdfast/protocol";
import type { CheckpointStore } from "@holdfast/storage";

import type { BodyTaskDispatcher, HandlerMeters, MetricSample } from "../../base/index.ts";
import type { DiscoveryOptions } from "../invoker/discovery.ts";
import type { ReplayChecker } from "../invoker/replay-checker.ts";
import type { BufferedEndpointResponse } from "../invoker/restate/buffered-request.ts";
import type { WebhookVerifications } from "../invoker/webhook-verifications.ts";
import type { RecordUrgency } from "../processor/batcher.ts";
import type { CompletionWaiter } from "../processor/completion-waiters.ts";
import type { InvocationIdInputs } from "../processor/invocation-ids.ts";
import type { PartitionLinks } from "../processor/partition-links.ts";
import type { StreamListener } from "../processor/stream-watchers.ts";

/** The handlers served at an address, whether or not they are registered as a deployment. */
export type DeployedCode = Readonly<Pick<DeploymentRow, "id" | "url" | "headers" | "manifest">>;

export interface EngineAccess {
  /**
   * The current state, read-only. It may include changes that are not durable yet, so wait for `whenDurable` before basing a
   * response on it.
   */
  readonly tables: Tables;
  /** Set while the engine serves as one partition of several. */
  readonly partitions?: RpcChannel | undefined;
  readonly links?: PartitionLinks | undefined;
  /** True if handlers run in this process. */
  readonly hasOwnCode?: boolean;
  /**
   * True while the data is a copy that has not been activated. The engine then serves reads, rejects every proposal with `passive`,
   * and contacts no deployment.
   */
  readonly isPassive: boolean;
  /**
   * Calls `act` now, or once passive data has been activated durably. It is not called if the engine closes first. Background work
   * that reaches other systems must start this way.
   */
  whenActive(act: () => void): void;
  /** Activates this partition, and stores `documents` in the same record. Resolves with false if another call was first. */
  activate(documents?: readonly DocumentChange[]): Promise<boolean>;
  readonly bodies: BodyTaskDispatcher;
  readonly verifications: WebhookVerifications;
  readonly meters: Pick<HandlerMeters, "rejected" | "count">;
  /** The rows of the newest checkpoint, for list queries. Rows in `tables.invocations.loaded()` are newer. */
  readonly store: CheckpointStore;
  /** The sizes of the stored data. Absent if the engine does not measure them. */
  readonly diskBudget?: { readonly usage: StorageUsage };
  /** Returns the partition's time, in epoch milliseconds. See `EngineClock`. */
  now(): number;
  /**
   * Lets long-running background work yield to request processing. Call it between small units of work, and await the
   * promise if it returns one. See `TimeSlicer`.
   */
  pause(priority?: "urgent"): Promise<void> | undefined;
  /** Resolves after `ms` milliseconds on the engine's clock. Does not keep the process alive. */
  delay(ms: number): Promise<void>;
  /**
   * Proposes a record, and resolves with its outcome once it is durable. Rejects with a `HoldfastError` ("overloaded",
   * "disk-full", "shutting-down", "passive", "request-invalid") if the record was not accepted. A record that was not accepted is never
   * applied.
   *
   * @param documents Documents to store in the same record. See `LogRecord`.
   */
  propose(body: RecordBody, documents?: readonly DocumentChange[]): Promise<ApplyOutcome>;
  /**
   * Like `propose`, but without a promise, for the hot path. Throws if the record is not accepted. `done` is called once,
   * never synchronously. Use the urgency "deferrable" for a record that only queues an invocation, because its caller waits
   * for later records anyway.
   */
  submit(
    body: RecordBody,
    done: (outcome: ApplyOutcome) => void,
    urgency?: RecordUrgency,
    documents?: readonly DocumentChange[],
  ): void;
  /**
   * Calls `notify` as soon as everything that is currently in `tables` is durable. Wait for that call before responding with
   * data from `tables`, because a crash could undo changes that are not durable. Calls `reject` instead if the wait might
   * never end ("disk-full", "shutting-down").
   */
  whenDurable(notify: () => void, reject: (error: HoldfastError) => void): void;
  /**
   * Calls `act` once this server is confirmed to be the leader. Use it for responses that only another leader could
   * invalidate. See `PartitionProcessor.whenLeading`.
   */
  whenLeading(act: () => void, reject: (error: HoldfastError) => void): void;
  /**
   * Notifies the waiter once its invocation has completed durably. Take the serial from a row that has not completed, or from the
   * outcome that `submit` passes to `done`, and add the waiter immediately. The returned function removes it.
   */
  addWaiter(waiter: CompletionWaiter): () => void;
  /** Calls `listener` whenever entries of a stream have become durable. The returned function removes the listener. */
  watchStream(key: string, listener: StreamListener): () => void;
  /**
   * Returns the ID for a new invocation. The ID is random, or derived deterministically from the idempotency key. Use
   * `runOf` to find a workflow's existing run.
   */
  invocationIdFor(target: InvocationIdInputs): string;
  deploymentId(): string;
  /** Fetches and validates the manifest of an endpoint. Rejects with a `HoldfastError` whose status is never 5xx. */
  discover(
    url: string,
    headers: Readonly<Record<string, string>>,
    options?: DiscoveryOptions,
  ): Promise<EndpointManifest>;
  /**
   * Posts bytes to a path under the URL of a deployment that uses Restate's SDK. Rejects with `deployment-unreachable` if
   * there is no response. The response comes from an untrusted program.
   */
  postToDeployment(id: string, path: string, body: Uint8Array): Promise<BufferedEndpointResponse>;
  /**
   * Asks the handlers of running invocations what they are waiting for, for display. Without `ids`, asks up to a thousand
   * handlers that have been idle for at least a short time. The result omits handlers that cannot report this or do not
   * respond quickly.
   */
  queryWaits(ids?: readonly string[]): Promise<ReadonlyMap<string, AwaitedIds>>;
  /** Asks the handler of a running invocation to suspend as soon as it has nothing to do but wait. */
  askToSuspend(id: string): void;
  /**
   * Suspends these invocations, or all, if they are running only because their long journal keeps them in memory, or because
   * their results are being batched. Call this before an operation that distinguishes running from suspended invocations. Waits for
   * up to two seconds.
   */
  suspendHeldAttempts(ids?: readonly string[]): Promise<void>;
  /** Opens a dedicated transport to the code, for replay checks. The caller must close it. */
  openReplayChecker(code: DeployedCode): ReplayChecker;
  /** Makes all applied and durable changes visible in `store`. For queries that cannot also read the in-memory tables. */
  checkpoint(): Promise<void>;
  /** Reports whether proposals are currently accepted, and if not, why. */
  health(): EngineHealth;
  /** Returns all of the engine's samples for `/metrics`. Takes milliseconds, regardless of the number of invocations. */
  measure(): Promise<MetricSample[]>;
}

export type EngineHealth = {
  readonly status: "ok" | "degraded" | "failed";
  readonly reason?: string;
  /** The reason why proposals are currently rejected. Absent if they are accepted. */
  readonly refusal?: string;
  readonly durablePosition: number;
  readonly appliedPosition: number;
  readonly checkpointPosition: number;
  readonly runningAttempts: number;
  /** The number of attempts that cannot start because `session.attemptsMax` has been reached. Absent if unknown. */
  readonly waitingAttempts?: number;
  /** The number of invocations that are paused or backing off. Absent if unknown. */
  readonly stopped?: number;
  readonly waitingCallers: number;
  readonly deploymentsUnreachable: readonly string[];
  /** The reason for each deployment that counts as unreachable because it rejects this engine's requests, by deployment ID. */
  readonly deploymentRefusals?: ReadonlyMap<string, string>;
  /** How far the engine's clock is ahead of the system clock, in ms. See `EngineClock`. */
  readonly clockAheadMs: number;
};

/** A short call. Its input and output can be any values that `structuredClone` accepts, and exact numbers. */
export type Rpc<Input, Output> = {
  /** Servers of different versions call each other, so the name must not change. */
  readonly name: string;
  /** The implementation. Without it, the procedure can be called only while several partitions serve it. */
  readonly run?: (engine: EngineAccess, input: Input) => Output | Promise<Output>;
};

export type PartitionRpcOptions = {
  /** The time after which the call fails with `partition-unavailable`, in ms. */
  readonly timeoutMs?: number;
};

export interface RpcChannel {
  readonly placement: OwnPartition;
  /** Implements a procedure for as long as this process is the leader. A `HoldfastError` reaches the caller unchanged. */
  serve<Input, Output>(procedure: Rpc<Input, Output>, run: (input: Input) => Output | Promise<Output>): void;
  /** Runs a procedure in a partition, which may be this one. The call is never retried once it may have arrived. */
  call<Input, Output>(
    partition: number,
    procedure: Rpc<Input, Output>,
    input: Input,
    options?: PartitionRpcOptions,
  ): Promise<Output>;
  /** Runs a procedure in all partitions concurrently. The results are in partition order. */
  callAll<Input, Output>(
    procedure: Rpc<Input, Output>,
    input: Input,
    options?: PartitionRpcOptions,
  ): Promise<Array<PromiseSettledResult<Output>>>;
}
