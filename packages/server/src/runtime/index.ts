// The names that other parts of the server import from `runtime`.

export {
  AUDIT_ENTRY_SHAPE,
  AUDIT_KEY_PREFIX,
  auditEntryWrite,
  auditId,
  auditKeyForTime,
  auditRemovalChange,
  decodeAuditEntry,
  isAuditId,
} from "./engine/audit-entry.ts";
export { cancelStreamWriters } from "./engine/cancel-stream-writers.ts";
export { awaitCancelOnDelivery, syncPartitions, sendEvent, proposeEvents } from "./engine/send-events.ts";
export { RemoteTableOverlay } from "./engine/remote-table-overlay.ts";
export { readDocument, listDocuments, submitDocuments } from "./engine/documents.ts";
export type {
  DeployedCode,
  EngineAccess,
  EngineHealth,
  RpcChannel,
  Rpc,
  PartitionRpcOptions,
} from "./engine/engine-access.ts";
export { RETENTION_INTERVAL_MS } from "./engine/engine-retention.ts";
export {
  type EngineSettings,
  missingUnitWarning,
  readEngineSettings,
  SERVER_SETTING_KEYS,
  ENGINE_SETTING_NAMES,
  type SettingOverrides,
  warnOfMissingUnits,
} from "./engine/engine-settings.ts";
export {
  defaultEngineLimits,
  type EngineLimits,
  type EngineOptions,
  LOG_SLOW_AFTER_MS_MIN,
} from "./engine/engine-options.ts";
export { requireBehavior } from "./engine/required-behavior.ts";
export { Engine, rejectedRecordError } from "./engine/engine.ts";
export { removeEventMarkers } from "./engine/expired-events.ts";
export { attemptFailureInfo, failureInfo } from "./engine/failure-info.ts";
export { invocationReleaseName, targetText } from "./engine/invocation-names.ts";
export {
  ANY_RULE_VERSION,
  changeRules,
  RULE_DESCRIPTION_LENGTH_MAX,
  setPauseRule,
  rejectIfPaused,
  requireLimitPattern,
  validateLimitRule,
  liftPauseRule,
} from "./engine/limit-rule-changes.ts";
export { unmatchedRuleReason, newRuleWarning, unmatchedRuleWarning } from "./engine/limit-rule-warning.ts";
export { limitWaitText } from "./engine/limit-wait-text.ts";
export {
  callAllPartitions,
  rpcToOwner,
  rpcToOwners,
  callPartition,
  gatherFromPartitions,
  groupByPartition,
  LONG_RPC_TIMEOUT,
  partitionNumbers,
  PING_RPC,
  serveRpcs,
  SHORT_RPC_TIMEOUT,
} from "./engine/partition-calls.ts";
export {
  type IsJobStopped,
  type PartitionJob,
  runJobInPartition,
  broadcastJob,
  serveRemoteJob,
  serveRemoteJobs,
  streamRemoteJob,
  tryPartitionJob,
  tryBroadcastJob,
} from "./engine/partition-jobs.ts";
export { assignCallPartition, readRemoteInvocations, serveRemoteReads } from "./engine/remote-invocations.ts";
export { confirmSubscribers } from "./engine/remote-subscribers.ts";
export { acceptedAt, earlierDeployments, type IncompatibleStartInfo } from "./engine/compatibility-gate.ts";
export {
  type RawStreamEvent,
  StreamFeed,
  streamFeedCursor,
  type StreamReadRequest,
} from "./engine/stream-feed.ts";
export { serveStreamProcedures } from "./engine/stream-procedures.ts";
export {
  issueStreamToken,
  FULL_STREAM_GRANT,
  grantedCallId,
  requireStreamName,
  STREAM_TOKEN_PREFIX,
  type StreamGrant,
  verifyStreamToken,
} from "./engine/stream-tokens.ts";
export { type WaitContext, listCallWaits, waitReason } from "./engine/wait-reasons.ts";
export {
  type FailureLogEntry,
  type AttemptFailureSink,
  type PauseAdvice,
  logInvocationEntry,
} from "./invoker/failure-log.ts";
export { identityKeyPath, loadIdentityKey } from "./invoker/identity-key.ts";
export {
  createInProcessEndpoints,
  EMBEDDED_ENDPOINT,
  embeddedLogOptions,
} from "./invoker/in-process-endpoints.ts";
export { LEGACY_INCOMPATIBLE_MESSAGE, type WasCodeReplaced } from "./invoker/incompatible-code.ts";
export { checkManifest } from "./invoker/manifest-check.ts";
export { cidrMatcher, invokerNetworkRules } from "./invoker/egress-rules.ts";
export { type HandlerProcesses, PROCESS_PROBE_MS } from "./invoker/process-probe.ts";
export type { ReplayChecker } from "./invoker/replay-checker.ts";
export { RESTATE_CLUSTER_NAME } from "./invoker/restate/http-exchange.ts";
export {
  RESTATE_PROTOCOL_DEFAULT,
  RESTATE_PROTOCOL_MAX,
  RESTATE_PROTOCOL_MIN,
  restateProtocolVersions,
} from "./invoker/restate/protocol-versions.ts";
export {
  type UnverifiedWebhook,
  WEBHOOK_VERIFY_TIMEOUT_MS,
  WEBHOOK_VERIFY_WAIT_MS,
  type WebhookVerifyLimits,
} from "./invoker/webhook-verifications.ts";
export {
  type CheckpointThresholds,
  checkpointDefaults,
  LOG_MARK_META_KEY,
} from "./processor/checkpointer.ts";
export { needsFailureReceipt, submitFailureReceipt } from "./engine/failure-receipts.ts";
export { ANY_SERIAL, CompletionWaiters } from "./processor/completion-waiters.ts";
export { purgedUpToTime } from "./processor/early-removal-watermark.ts";
export { InvocationIdSecret } from "./processor/id-secret.ts";
export type {
  PartitionLinkState,
  PartitionLinkAck,
  LinkMessageBatch,
  PartitionLinks,
} from "./processor/partition-links.ts";
export type { RecoveryStats } from "./processor/processor.ts";
export { Timetable } from "./schedules/calendar.ts";
export { scheduleStartEndWarnings, dayBounds, isIsoDate } from "./schedules/date-bounds.ts";
export {
  lintDeclaredSchedules,
  describeSchedule,
  earlyScheduleRunWarning,
  prefixScheduleWarning,
  scheduleWarnings,
  warnOfStoredSchedules,
} from "./schedules/schedule-lint.ts";
export {
  checkScheduleInputSize,
  checkScheduleOptions,
  isoTimestampField,
  rejectMisleadingScheduleValues,
  SCHEDULE_FIELDS,
  invalidScheduleError,
  parseScheduleName,
  shortStringField,
} from "./schedules/schedule-validation.ts";
export { scheduleTimingHash, periodCoveredByRun, SchedulePlan } from "./schedules/schedule-plan.ts";
export { dueOccurrence } from "./schedules/due-occurrences.ts";
export { OtlpGrpcSender } from "./tracing/grpc-sender.ts";
export { OtlpHttpSender } from "./tracing/http-sender.ts";
export type { SpanSink } from "./tracing/invocation-tracer.ts";
export { SpanExporter, type SpanSender } from "./tracing/span-exporter.ts";
export { PASSIVE_REASON } from "./restores/activation.ts";
export { copiedLogChange, isCopiedLog } from "./restores/log-location.ts";
export { isPassiveData, outdatedDataWarning } from "./restores/restore-history.ts";
