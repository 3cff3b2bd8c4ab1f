// The names that other parts of the server import from `cluster`.

export { S3Health } from "./s3-health.ts";
export { acceptForwardingLinks } from "./forwarding-link-server.ts";
export {
  checkpointName,
  checkpointOwner,
  type CheckpointStorage,
  CheckpointsUnavailableError,
  partitionCheckpoints,
  verifyCheckpoint,
} from "./checkpoint-storage.ts";
export {
  type FollowerReport,
  FollowerRoster,
  ineligibleProblem,
  receiveFollowerReports,
  FOLLOWER_REPORT_HEADER,
  startFollowerReports,
} from "./follower-roster.ts";
export { createForwarder, receiveForwarded, routePeerRequests } from "./forwarding.ts";
export { checkBeforeHandover, type HandoverRisk } from "./handover-check.ts";
export { recordLastEntry, requireLastEntry } from "./last-seen-entry.ts";
export { LeaderMoveDebounce, planLeaderMoves } from "./leader-balance.ts";
export { cpuTimeMs, LeaderEligibility } from "./leader-eligibility.ts";
export { LeaderWatch } from "./leader-watch.ts";
export { LocalSocketServer } from "./local-socket.ts";
export { LogRepair } from "./log-repair.ts";
export { isLogDamage, LOG_DAMAGE_ADVICE, memberHealth } from "./member-status.ts";
export { ClusterMember, type MemberState, type Standby } from "./member.ts";
export { type ClusterNode, leaderAfterEntry, toWriterId, unreachableLeaderText } from "./node.ts";
export { type PartitionLeader, PartitionPeers } from "./partition-peers.ts";
export {
  isForPartition,
  MISDIRECTED_STATUS,
  PARTITION_HEADER,
  PeerClient,
  type PeerHandler,
  PeerServer,
} from "./peer-link.ts";
export { probeLeaderAppend, serveAppendProbe } from "./leader-append-probe.ts";
export { openReplica, replicaDirectory, requireNoOwnLog } from "./replica.ts";
export { defaultCheckpointTriggers, SharedCheckpoints } from "./shared-checkpoints.ts";
export { createStandby } from "./standby.ts";
