/**
 * Exports server internals for programs that need individual components, for example to run the server with a simulated
 * clock, disk and network, or to test a single decoder. This is not a public API and may change at any time.
 */
export {
  type AppendOutcome,
  type CheckpointStore,
  type LogBatch,
  type NewBatch,
  LogCorruptError,
  LogMemory,
  LogVersionError,
  MemoryLog,
  MemoryStore,
  type PartitionLog,
  rowSource,
  type RowWrite,
  StoreMemory,
} from "@holdfast/storage";
export {
  parseChunkKey,
  decodeFrame,
  decodeHeader,
  decodeSegmentHeader,
  type Disk,
  type DiskFile,
  EmbeddedLog,
  encodeFrame,
  encodeSegmentHeader,
  frameBytes,
  type FrameHeader,
  ENTRY_INDEX_BITS,
  readBatches,
  recoverLog,
  type LogRecovery,
  SEGMENT_HEADER_BYTES,
  segmentFileName,
  STORE_TABLES,
  scanLog,
  unpackWrites,
} from "@holdfast/storage/internals";
export {
  type RequestTransport,
  decodeEntry,
  EntryMemory,
  MemoryEntryStore,
  SharedLog,
} from "@holdfast/storage/shared";

export type { AdminSettings } from "./admin/admin-settings.ts";
export { createAdmin } from "./admin/admin.ts";
export { checkInvocations } from "./admin/check/check.ts";
export type { ByteSocket } from "./base/byte-socket.ts";
export { type Clock, createClock, systemClock } from "./base/clock.ts";
export { VirtualClock } from "./base/virtual-clock.ts";
export { LeaderEligibility } from "./cluster/fitness.ts";
export { ClusterMember, type Standby } from "./cluster/member.ts";
export { toWriterId } from "./cluster/node.ts";
export { openReplica, type ReplicaLocation } from "./cluster/replica.ts";
export { SharedCheckpoints } from "./cluster/shared-checkpoints.ts";
export { createStandby } from "./cluster/standby.ts";
export { LocalClient } from "./embedded/local-client.ts";
export { defaultEngineLimits, Engine, type EngineLimits, type EngineOptions } from "./engine/engine.ts";
export { eventRecord } from "./engine/event-record.ts";
export { StreamFeed } from "./engine/stream-feed.ts";
export type { HttpHandler, HttpRequest } from "./http/exchange.ts";
export { ReceiveBudget } from "./http/receive-budget.ts";
export { PlainConnection } from "./http/plain-connection.ts";
export { PlainRequestReader } from "./http/plain-request.ts";
export { readPath } from "./http/request-path.ts";
export { headerFilter } from "./http/stored-headers.ts";
export { decodeUtf8, exceededJsonLimit, findUnsafeKey } from "./base/strict-json.ts";
export type { IngressSettings } from "./ingress/ingress-settings.ts";
export { createEndpoints } from "./invoker/own-endpoints.ts";
export { createIngress } from "./ingress/ingress.ts";
export { checkInput } from "./bodies/input-check.ts";
export { parseManifest, parseRestateManifest } from "./invoker/discovery.ts";
export { NativeConnection as EngineConnection } from "./invoker/native-connection.ts";
export { NativeTransport } from "./invoker/native-wire.ts";
export type { HttpExchange, ExchangeListener } from "./invoker/restate/exchange.ts";
export { RestateSession } from "./invoker/restate/restate-session.ts";
export type { RestateAttempt, Session, SessionListener, WhenLeading, Transport } from "./invoker/wire.ts";
export type { CheckpointThresholds } from "./partition/checkpointer.ts";
export { CompletionWaiters } from "./partition/completions.ts";
export { IdSecret } from "./partition/id-secret.ts";
export { changeRules, requireRule } from "./engine/limit-rule-changes.ts";
export { evenLayout, partitionOfId, routeToPartition } from "@holdfast/engine";
export type { MessageBatch, LinkProgress } from "./partition/partition-links.ts";
