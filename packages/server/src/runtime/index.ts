// The names that other parts of the server import from `runtime`.

export {
  AUDIT_ENTRY_SHAPE,
  AUDIT_KEY_PREFIX,
  auditDocument,
  auditId,
  auditKeyForTime,
  auditRemoval,
  decodeAuditEntry,
  isAuditId,
} from "./engine/audit-entry.ts";
export { cancelWriters } from "./engine/cancel-stream-writers.ts";
export { confirmEvents, confirmMessages, sendEvent, sendEvents } from "./engine/send-events.ts";
export { RemoteTableOverlay } from "./engine/remote-table-overlay.ts";
export { documentText, listDocuments, storeDocuments } from "./engine/documents.ts";
export type {
  DeployedCode,
  EngineAccess,
  EngineHealth,
  PartitionCalls,
  Procedure,
  ProcedureOptions,
} from "./engine/engine-access.ts";
export { RETENTION_INTERVAL_MS } from "./engine/engine-retention.ts";
export {
  type EngineSettings,
  missingUnitWarning,
  readEngineSettings,
  SERVER_SETTING_KEYS,
  SETTING_NAMES,
  type SettingOverrides,
  warnOfMissingUnits,
} from "./engine/engine-settings.ts";
export { defaultEngineLimits, type EngineLimits, type EngineOptions } from "./engine/engine-options.ts";
export { Engine, outcomeError } from "./engine/engine.ts";
export { forgetExpiredEvents } from "./engine/expired-events.ts";
export { attemptFailure, failureInfo } from "./engine/failure-view.ts";
export { releaseName, targetText } from "./engine/invocation-names.ts";
export {
  ANY_RULE_VERSION,
  changeRules,
  DESCRIPTION_CHARACTERS_MAX,
  pauseRule,
  rejectIfPaused,
  requirePattern,
  requireRule,
  resumeRule,
} from "./engine/limit-rule-changes.ts";
export { findRuleMismatch, newRuleWarning, unmatchedRuleWarning } from "./engine/limit-rule-warning.ts";
export { limitWaitText } from "./engine/limit-wait-text.ts";
export {
  callAllPartitions,
  callOwner,
  callOwners,
  callPartition,
  gatherPartitions,
  groupByOwner,
  LONG_TIMEOUT,
  partitionNumbers,
  PING,
  serveProcedures,
  SHORT_TIMEOUT,
} from "./engine/partition-calls.ts";
export {
  type IsStopped,
  type PartitionJob,
  runJob,
  runJobOnAll,
  serveJob,
  serveJobs,
  streamJob,
  tryJob,
  tryJobOnAll,
} from "./engine/partition-jobs.ts";
export { assignPartition, readRemoteInvocations, serveRemoteReads } from "./engine/remote-invocations.ts";
export { confirmSubscribers } from "./engine/remote-subscribers.ts";
export { acceptedAt, earlierDeployments, type StartRejection } from "./engine/compatibility-gate.ts";
export { type FeedEvent, StreamFeed, streamPosition, type StreamRequest } from "./engine/stream-feed.ts";
export { serveStreamProcedures } from "./engine/stream-procedures.ts";
export {
  createStreamToken,
  FULL_GRANT,
  grantedInvocation,
  requireStreamName,
  STREAM_TOKEN_PREFIX,
  type StreamGrant,
  verifyStreamToken,
} from "./engine/stream-tokens.ts";
export { type WaitContext, waitingFor, waitReason } from "./engine/wait-reasons.ts";
export { type AttemptFailure, type FailureListener, logForInvocation } from "./invoker/failure-log.ts";
export { identityKeyPath, loadIdentityKey } from "./invoker/identity-key.ts";
export { createEndpoints, embeddedLogOptions } from "./invoker/in-process-endpoints.ts";
export { LEGACY_INCOMPATIBLE_MESSAGE, type WasCodeReplaced } from "./invoker/incompatible-code.ts";
export { checkManifest } from "./invoker/manifest-check.ts";
export { networkCheck } from "./invoker/network-rules.ts";
export type { ReplayChecker } from "./invoker/replay-checker.ts";
export { CLUSTER_NAME } from "./invoker/restate/http-exchange.ts";
export {
  PROTOCOL_VERSION_DEFAULT,
  PROTOCOL_VERSION_MAX,
  PROTOCOL_VERSION_MIN,
  protocolVersions,
} from "./invoker/restate/protocol-versions.ts";
export {
  type UnverifiedRequest,
  VERIFICATION_TIMEOUT_MS,
  VERIFICATION_WAIT_MS,
  type VerificationLimits,
} from "./invoker/webhook-verifications.ts";
export { type CheckpointThresholds, checkpointDefaults, LOG_MARK_KEY } from "./processor/checkpointer.ts";
export { CompletionWaiters } from "./processor/completion-waiters.ts";
export { removedUpTo } from "./processor/early-removals.ts";
export { IdSecret } from "./processor/id-secret.ts";
export type { LinkState, LinkProgress, MessageBatch, PartitionLinks } from "./processor/partition-links.ts";
export type { Recovery } from "./processor/processor.ts";
export { Calendar } from "./schedules/calendar.ts";
export { dateWarnings, dayBounds, isDate } from "./schedules/date-bounds.ts";
export {
  lintDeclaredSchedules,
  describeSchedule,
  earlyRunWarning,
  withScheduleName,
  scheduleWarnings,
  warnOfStoredSchedules,
} from "./schedules/schedule-lint.ts";
export {
  checkInputSize,
  checkScheduleOptions,
  instantField,
  requireUnambiguous,
  SCHEDULE_FIELDS,
  scheduleInvalid,
  scheduleName,
  shortField,
} from "./schedules/schedule-validation.ts";
export { calendarId, coveredPeriod, SchedulePlan } from "./schedules/schedule-plan.ts";
export { dueOccurrence } from "./schedules/ticks.ts";
export { OtlpGrpcSender } from "./tracing/grpc-sender.ts";
export { OtlpHttpSender } from "./tracing/http-sender.ts";
export type { SpanSink } from "./tracing/invocation-tracer.ts";
export { SpanExporter, type SpanSender } from "./tracing/span-exporter.ts";
