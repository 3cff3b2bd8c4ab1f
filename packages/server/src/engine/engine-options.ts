/** The options of `Engine.open`. */

import type { KeyObject } from "node:crypto";

import type { FoldSettings, Tables } from "@holdfast/engine";
import type { HandlerEndpoint, EndpointManifest } from "@holdfast/protocol";
import type { CheckpointStore, PartitionLog } from "@holdfast/storage";

import type { Clock } from "../base/clock.ts";
import type { FailureListener } from "../invoker/attempt-failure.ts";
import type { DiscoveryOptions } from "../invoker/discovery.ts";
import type { FailureLogOptions } from "../invoker/failure-log.ts";
import type { NetworkSettings } from "../invoker/network-rules.ts";
import type { HadOtherCode } from "../invoker/unfit-code.ts";
import type { WhenLeading, Wire } from "../invoker/wire.ts";
import type { CheckpointThresholds } from "../partition/checkpointer.ts";
import type { Completions } from "../partition/completions.ts";
import type { IdSecret } from "../partition/id-secret.ts";
import type { SpanSink } from "../tracing/invocation-tracer.ts";
import type { Code } from "./engine-access.ts";
import type { EngineLimits } from "./engine-limits.ts";

export type EngineOptions = {
  readonly clock: Clock;
  readonly log: PartitionLog;
  readonly store: CheckpointStore;
  readonly settings?: FoldSettings;
  readonly limits?: Partial<EngineLimits>;
  readonly checkpoints?: Partial<CheckpointThresholds>;
  /** Handlers in this process, by a name that stays the same over restarts. */
  readonly endpoints?: ReadonlyMap<string, HandlerEndpoint>;
  /** Makes ids derived from keys unguessable, see `InvocationIds`. Default: none, and the data is not asked for its own. */
  readonly idSecret?: IdSecret;
  /** Networks in which deployments may be. Default: all except those that `networkRules` excludes. */
  readonly networks?: NetworkSettings;
  /** Ed25519 key that requests to handler endpoints are signed with. Default: they are not signed. */
  readonly identity?: KeyObject;
  /** Identifies a log that several servers share, for handlers. */
  readonly sharedLogId?: string;
  /** Callers of this process that already wait for the ends of invocations. Default: none. */
  readonly completions?: Completions;
  /** The previous process on this data crashed. Default: it closed its engine. */
  readonly wasCrash?: boolean;
  /** How long `close` waits for running steps, ms. Default: it aborts them immediately. */
  readonly drainMs?: number;
  /** Time between two sweeps of retention, ms. */
  readonly retentionIntervalMs?: number;
  /** An outbox feeds this engine: idempotency keys and workflow runs expire only as far as `releaseKeys` allows. */
  readonly hasOutbox?: boolean;
  /** Called with the recovered tables before anything acts. For checks in tests. */
  readonly onRecovered?: (tables: Tables) => void;
  /** Replacements for the network and for randomness. For simulations. */
  readonly outside?: Partial<EngineOutside>;
  /** Receives a span for every invocation and attempt. Default: no tracing. */
  readonly spans?: SpanSink;
  /**
   * Receives failures of attempts: those that the handlers' processes do not log, as entries; or all of them. Default: they are not
   * logged.
   */
  readonly failures?: FailureLogOptions | FailureListener;
  /** Invocations for which it is true wait if the code does not fit them. Default: their retry policy decides. */
  readonly hadOtherCode?: HadOtherCode | undefined;
  /** The engine has failed. The process must end, or the embedding program must drop the engine. */
  readonly onFailed: (reason: Error) => void;
  readonly onWarning: (message: string) => void;
};

/** The external dependencies of an engine besides clock, log and store. */
export type EngineOutside = {
  /** Creates the wire to a deployment at a URL. */
  readonly connect: (deployment: Code, whenLeading: WhenLeading | undefined) => Wire;
  readonly discover: (
    url: string,
    headers: Readonly<Record<string, string>>,
    options?: DiscoveryOptions,
  ) => Promise<EndpointManifest>;
  /** Fills `bytes` with secure random bytes, for ids. */
  readonly fillRandom: (bytes: Uint8Array) => void;
};
