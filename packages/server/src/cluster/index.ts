// The names that other parts of the server import from `cluster`.

export { S3Health } from "./s3-health.ts";
export { acceptForwardingLinks } from "./forwarding-link-server.ts";
export {
  checkpointName,
  checkpointLogId,
  type CheckpointStorage,
  CheckpointsUnavailableError,
  partitionCheckpointUrl,
  verifyCheckpoint,
} from "./checkpoint-storage.ts";
export { ELECTION_MS, FollowerReadiness } from "./follower-readiness.ts";
export {
  type FollowerReport,
  FollowerRoster,
  ineligibleLeaderProblem,
  type RankedFollower,
  receiveFollowerReports,
  FOLLOWER_REPORT_HEADER,
  startFollowerReports,
} from "./follower-roster.ts";
export { FormatUpgrade } from "./format-upgrade.ts";
export { createForwarder, serveForwardedRequests, routePeerRequests } from "./forwarding.ts";
export { checkLogBeforeHandover, type HandoverRisk } from "./handover-check.ts";
export {
  clearLogDivergence,
  hasLastSeenLogEntry,
  hasLogDivergence,
  recordLogDivergence,
  saveLastSeenLogEntry,
  verifyLastSeenLogEntry,
} from "./last-seen-entry.ts";
export { HANDOVER_COOLDOWN_MS, LeaderMoveDebounce, planLeaderMoves } from "./leader-balance.ts";
export { cpuTimeMs, LeaderEligibility } from "./leader-eligibility.ts";
export { type LeaderTerm, LeaderWatch } from "./leader-watch.ts";
export { LocalSocketServer } from "./local-socket.ts";
export { isLogDamage, isLogDivergence, logDamageAdvice } from "./log-damage.ts";
export { MismatchReports } from "./mismatch-reports.ts";
export { LogRepair } from "./log-repair.ts";
export { ClusterMember, type ClusterMemberState, type StandbyEngine } from "./member.ts";
export {
  type ClusterNode,
  leaderAfterEntry,
  parseLogWriterId,
  toLogWriterId,
  unreachableLeaderText,
} from "./node.ts";
export { openEngineLog } from "./open-engine-log.ts";
export { type PartitionLeader, PartitionPeers } from "./partition-peers.ts";
export { decodeProcedureValue, encodeProcedureValue } from "./partition-rpc.ts";
export {
  LEADER_RECONNECT_MS,
  isForPartition,
  MISDIRECTED_STATUS,
  PARTITION_HEADER,
  PeerClient,
  type PeerHandler,
  PeerServer,
} from "./peer-link.ts";
export { askEpoch, pingLeader, probeLeaderAppend, serveAppendProbe } from "./leader-append-probe.ts";
export { requestProcessProbe, serveProcessProbe } from "./process-probe-request.ts";
export { openStoreReplica, storeReplicaLocation, requireNoOwnLog } from "./store-replica.ts";
export { defaultCheckpointTriggers, SharedCheckpoints } from "./shared-checkpoints.ts";
export { createStandby, type StandbyOptions } from "./standby.ts";
export {
  type ClusterAssignment,
  hasCurrentCopy,
  isCopyReplaced,
  lacksSuccessor,
  temporaryHolder,
  toClusterAssignment,
} from "./copy-rules.ts";
export { type CopyStatus, type LeaderHint, type MemberReport, Membership } from "./membership.ts";
export { recordRemoval, type RemovalRequest } from "./server-removal.ts";
export { FollowerLossWatch } from "./follower-loss.ts";
export { UnderReplicationWatch } from "./under-replication.ts";
export { termExpiryMs } from "./term-expiry.ts";
