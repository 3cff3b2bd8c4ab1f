/**
 * Exports server internals for programs that need individual components, for example to run the server with a simulated
 * clock, disk and network, or to test a single decoder. This is not a public API and may change at any time.
 */
export { MemoryLogData, MemoryLog, MemoryStore, MemoryStoreData } from "@holdfast/storage";

export type { AdminSettings } from "./admin/routes/admin-settings.ts";
export { createAdminApi } from "./admin/admin-api.ts";
export { runCompatCheck } from "./admin/operations/check/compatibility-check.ts";
export type { ByteSocket } from "./base/byte-socket.ts";
export { type Clock, createClock, systemClock } from "./base/clock.ts";
export { VirtualClock } from "./base/virtual-clock.ts";
export { LeaderEligibility } from "./cluster/leader-eligibility.ts";
export { ClusterMember, type StandbyEngine } from "./cluster/member.ts";
export { openEngineLog } from "./cluster/open-engine-log.ts";
export { toLogWriterId } from "./cluster/node.ts";
export { openStoreReplica, type StoreReplicaLocation } from "./cluster/store-replica.ts";
export { SharedCheckpoints } from "./cluster/shared-checkpoints.ts";
export { createStandby } from "./cluster/standby.ts";
export { LocalClient } from "./hosts/embedded/local-client.ts";
export {
  defaultEngineLimits,
  type EngineLimits,
  type EngineOptions,
} from "./runtime/engine/engine-options.ts";
export { Engine } from "./runtime/engine/engine.ts";
export { buildEmitEventRecord } from "./runtime/engine/send-events.ts";
export { StreamFeed } from "./runtime/engine/stream-feed.ts";
export type { HttpHandler } from "./base/http/http-messages.ts";
export { ReceiveBudget } from "./base/http/receive-budget.ts";
export { FastPathConnection } from "./base/http/fast-path-connection.ts";
export { FastPathParser } from "./base/http/fast-path-request.ts";
export { parseUrlPath } from "./base/http/request-path.ts";
export { headerFilter } from "./base/http/stored-headers.ts";
export { tryDecodeUtf8, exceededJsonLimit, findUnsafeKey } from "./base/strict-json.ts";
export type { IngressSettings } from "./ingress/ingress-settings.ts";
export { createInProcessEndpoints } from "./runtime/invoker/in-process-endpoints.ts";
export { createIngress } from "./ingress/ingress.ts";
export { checkInput } from "./base/bodies/input-check.ts";
export { parseEndpointManifest, parseRestateManifest } from "./runtime/invoker/discovery.ts";
export { NativeEndpointLink as EngineConnection } from "./runtime/invoker/native-connection.ts";
export { NativeTransport } from "./runtime/invoker/native-transport.ts";
export type { EndpointStream, HttpExchangeEvents } from "./runtime/invoker/restate/http-exchange.ts";
export { RestateSession } from "./runtime/invoker/restate/restate-session.ts";
export type {
  RestateAttemptInfo,
  SdkSession,
  SessionListener,
  RunIfLeader,
  DeploymentLink,
} from "./runtime/invoker/transport.ts";
export type { CheckpointThresholds } from "./runtime/processor/checkpointer.ts";
export { CompletionWaiters } from "./runtime/processor/completion-waiters.ts";
export { InvocationIdSecret } from "./runtime/processor/id-secret.ts";
export { changeRules, validateLimitRule } from "./runtime/engine/limit-rule-changes.ts";
export { evenLayout, partitionOfId, routeToPartition } from "@holdfast/engine";
export type { LinkMessageBatch, PartitionLinkAck } from "./runtime/processor/partition-links.ts";
