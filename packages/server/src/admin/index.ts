// The names that other parts of the server import from `admin`.

export { createAdmin, STREAMED_PATHS } from "./admin.ts";
export type { OperatorAction } from "./operations/access/operator-action-log.ts";
export { adminAuthenticator, readAdminTokens } from "./operations/access/operator-auth.ts";
export { performActionById, wasMoveRejected } from "./operations/actions/move-verdicts.ts";
export { openBackupLocation, openCheckpointFiles } from "./operations/backup/backup-location.ts";
export { backUp, singleUseBackup, throttleChunks } from "./operations/backup/engine-backup.ts";
export { ownedBackups, type BackupOwnerEngine } from "./operations/backup/owned-backups.ts";
export { type BackedUpPartition, PartitionBackups } from "./operations/backup/partition-backup.ts";
export type { S3Options } from "./operations/backup/s3-address.ts";
export { type BackupState, ScheduledBackups } from "./operations/backup/scheduled-backups.ts";
export { isUnresponsive } from "./operations/deployments/deployment-lookup.ts";
export {
  measureProblems,
  measureWebhookQueue,
  problemKey,
  serverProblems,
  webhookQueueProblems,
} from "./operations/health/server-problems.ts";
export { READ_METRICS } from "./operations/health/server-status.ts";
export { findBreakingChange, releaseHandler } from "./operations/history/breaking-changes.ts";
export { MetricsHistory, stepSeriesName } from "./operations/history/metrics-history.ts";
export {
  BASELINE_CALLS_MIN,
  compareFailureRates,
  logLikelihood,
  TERMINAL_TOLERANCE,
} from "./operations/history/failure-rate.ts";
export { type HandlerHealth, mayBeFailing, totalOutcomes } from "./operations/history/handler-health.ts";
export { type RatedRelease, releasesOf, type ServiceReleases } from "./operations/history/releases.ts";
export { FINE_STEP_MS } from "./operations/history/time-series-store.ts";
export { meanOf } from "./operations/history/trends.ts";
export type { TimelineEvent } from "./operations/incidents/incident-timeline.ts";
export { readAction } from "./operations/invocations/action-request.ts";
export { blockedByHolder } from "./operations/invocations/blocking-chain.ts";
export { refreshStore } from "./operations/invocations/invocation-counts.ts";
export {
  eachMatch,
  matchingRow,
  readFilter,
  withWaitReasons,
} from "./operations/invocations/invocation-search.ts";
export { invocationSummary } from "./operations/invocations/invocation-view.ts";
export { readSteps } from "./operations/journal/journal-outcomes.ts";
export { resumeRestarts } from "./operations/restart/sliced-restart.ts";
export { isRollingBack } from "./operations/rollback/rollback-executor.ts";
export { lastHealthyBefore, verifyReleaseServed } from "./operations/rollback/rollback-target.ts";
export { serviceRollback } from "./operations/rollback/service-rollbacks.ts";
export { ScheduleOperations } from "./operations/schedules/schedule-operations.ts";
export { firstInQueue, longestQueuesOf, storedQueues } from "./operations/search/object-search.ts";
export { versionMarkerUsage } from "./operations/versions/version-markers.ts";
export {
  deployedHandlerOf,
  isBlockedByCode,
  moveTargetOf,
  REPLACEMENT_WARNING,
} from "./operations/versions/unserved-invocations.ts";
export { checkUnstartedCall } from "./operations/versions/unstarted-calls.ts";
export { VersionWatch } from "./operations/versions/version-watch.ts";
export type { AdminSettings, ClusterAccess } from "./routes/admin-settings.ts";
export { inProcessFetch } from "./routes/in-process-fetch.ts";
export { isConsoleRequest, sendConsole } from "./routes/server/console-page.ts";
export { sendMetrics } from "./routes/server/server-info.ts";
