export { must, unreachable } from "./assert.ts";
export type { CancelEventCutoff, CancelOnKey } from "./cancel-on-key.ts";
export {
  checkPartitionLinks,
  type PartitionLinkEnds,
  readPartitionLinks,
} from "./check/check-partition-links.ts";
export { checkTables, type TableCheckReport } from "./check/check-tables.ts";
export { BinaryReader, BinaryWriter, DecodeError } from "./codec/binary.ts";
export { decodeInvocation } from "./codec/invocation-codec.ts";
export { journalInReverse, journalChunkKey } from "./codec/journal-codec.ts";
export { decodePartitionMessage, readSentTime } from "./codec/partition-message-codec.ts";
export { decodeRecords, encodeRecord, RecordVersionError } from "./codec/record-codec.ts";
export type {
  ApplyOutcome,
  DeliverEffect,
  Effect,
  ApplyOutcomeDetail,
  FlushOutboxEffect,
  StartAttemptEffect,
  StreamWrittenEffect,
} from "./effect.ts";
export type {
  EventBatchRow,
  EventPointer,
  EventRecipient,
  ExpiredEventRow,
  LostSubscription,
  NewEvent,
  SenderCancelInfo,
  RetainedEventRow,
  TopicName,
} from "./event-rows.ts";
export { deriveRandomSeed, hashBytes, hashText } from "./hash.ts";
export { hashJson, matchesJsonHash } from "./json-hash.ts";
export {
  ACTION_KINDS,
  ACTION_RECORDS,
  type ActionFieldTypes,
  type ActionRecord,
  actionRecordFields,
  type ActionRecords,
  type BreakDeadlockRecord,
  type DocumentChange,
  type EmitEventRecord,
  isConfigurationRecord,
  type LimitRuleChange,
  type LogRecord,
  type MoveRecord,
  type PlannedRestart,
  type RecordBody,
  type ReleaseOptions,
  type RestartCarryOver,
  type RestartJournalPart,
  type RestartRecord,
  type SessionMessage,
  type TrimStreamsRecord,
} from "./log-record.ts";
export {
  callRoutingKey,
  colocateId,
  COORDINATOR,
  evenLayout,
  remapKeyToPartition,
  type PartitionLayout,
  partitionOfId,
  PARTITIONS_MAX,
  type RoutableCall,
  type Placement,
  routeToPartition,
  toRoutedId,
} from "./partition-placement.ts";
export type { PartitionMessage, ReceivedMessage, ReceiveMessagesRecord } from "./partition-rows.ts";
export type { CountRunningRecord } from "./permit-rows.ts";
export { updatedScheduleOverrides } from "./records/change-schedule.ts";
export { declaredPromises } from "./records/complete-promise.ts";
export { previewRecord } from "./records/operator-actions.ts";
export { hasReceivedEvent, knownEventRecipients } from "./records/retained-events.ts";
export { findBreakingChanges } from "./records/register-deployment.ts";
export { buildRestartJournal, keepsOnlyInput, replaceCalleeIds } from "./records/restart-journal.ts";
export { canReopenWait } from "./records/restart-waits.ts";
export { checkedRestartJournal, checkRestart, isStopPropagating } from "./records/restart.ts";
export { scheduledRunKey } from "./records/schedules-due.ts";
export { checkAcceptsOutcomes } from "./records/store-step-outcome.ts";
export type {
  HandlerOutcomeCounts,
  ReleaseOutcomeCounts,
  ReleaseHistoryRow,
  StoredRelease,
} from "./release-rows.ts";
export type { ExpectedState, InheritedState, InheritedWrite } from "./restart-inheritance.ts";
export {
  type AwaitingSet,
  type BucketRow,
  type DeploymentRow,
  type HandlerSettings,
  type HandlerTarget,
  IN_PROCESS_SCHEME,
  type InheritedCall,
  type Invocation,
  type InvocationEvent,
  type InvocationSource,
  type InvocationStatus,
  type JournalEntry,
  type LimitRule,
  type LimitRuleContent,
  type ObjectRow,
  type OpenOperation,
  type PromiseRow,
  type RestartInheritance,
  type ServiceOverrides,
} from "./rows.ts";
export { isWaitingForCallees } from "./rules/calls/callee-wait-state.ts";
export { needsLock, usesHoldfastSdk, waitTargets } from "./rules/calls/wait-chain-search.ts";
export { hasWaiter } from "./rules/calls/waiters.ts";
export type { ApplyObserver } from "./rules/core/apply-context.ts";
export {
  cacheDigest,
  digestInput,
  type InputDigestOptions,
  type InputDigest,
} from "./rules/core/input-digest.ts";
export { type PausableWork, ROW_READ_COST, runToCompletion } from "./rules/core/pausable-work.ts";
export {
  endedByRequest,
  hasFailedPermanently,
  hasTimedOut,
  isInputRejection,
} from "./rules/core/termination-reason.ts";
export { budgetPerRecord } from "./rules/core/work-budget.ts";
export {
  DEPLOYMENT_BUSY,
  DEPLOYMENT_UNAVAILABLE,
  deploymentThrottle,
  SESSION_CLOSED,
} from "./rules/deployments/circuit-breaker.ts";
export { checkCanContinueOn, findDeploymentByUrl } from "./rules/deployments/deployments.ts";
export {
  deployedRelease,
  hasSameServices,
  releaseHistory,
  reportsOtherRelease,
} from "./rules/deployments/releases.ts";
export { rejectUnseededRestart, usesRestateSdk } from "./rules/deployments/restate-compatibility.ts";
export { addSchemaInfo } from "./rules/deployments/schema-stamp.ts";
export { addAttemptProgress, replayCheckStartMessage } from "./rules/dispatch/attempt-start.ts";
export { countCapacityWaiters, isInBacklog, nextRetryTime } from "./rules/dispatch/backlog.ts";
export { callGroupKey } from "./rules/dispatch/call-groups.ts";
export { groupedRoutingKey } from "./rules/dispatch/call-partitioning.ts";
export { pendingPermitRecounts } from "./rules/dispatch/permit-reports.ts";
export { neverReachedHandler, START_REJECTED } from "./rules/dispatch/undelivered-attempts.ts";
export { eventOffsetAfter } from "./rules/events/event-topics.ts";
export { hasDeferredCancel, isCancelSignal } from "./rules/journal/cancel-signal.ts";
export { latestWorkflowRun, NEXT_RUN_PROMISE, nextRunReservation } from "./rules/journal/durable-promises.ts";
export { type EventWaitFields, retainedEvent } from "./rules/journal/event-waits.ts";
export { isNamedUndoStep, isUndoing, pendingStepNames } from "./rules/journal/journal-limits.ts";
export { rejectIfRepliesPending } from "./rules/journal/late-replies.ts";
export { parseStepFailures } from "./rules/journal/journal.ts";
export { hasWorkflowStarted, promiseExpiryTime } from "./rules/journal/unclaimed-promises.ts";
export { ENGINE_CRASHED, ENGINE_RESTARTED } from "./rules/lifecycle/attempt-end.ts";
export { deadlockFailure, occupiesAwaitedSlot, type WaitSearchBudget } from "./rules/lifecycle/deadlock.ts";
export {
  failureGroupId,
  mayHaveFailed,
  newestFailure,
  observedFailure,
} from "./rules/lifecycle/failure-cause.ts";
export { failureHandlerId, isUnsupportedFailureHandler } from "./rules/lifecycle/failure-handlers.ts";
export { eventInput } from "./rules/lifecycle/start-subscribers.ts";
export { isCallKeyReusable } from "./rules/lifecycle/submit.ts";
export {
  findPauseRules,
  heldSlotBuckets,
  isAnyWaitingForSlot,
  isRateLimitedOrPaused,
} from "./rules/limits/limit-buckets.ts";
export {
  bucketName,
  bucketOfRule,
  findBucketRule,
  NO_SCOPE,
  toScopeBucket,
} from "./rules/limits/limit-rules.ts";
export { estimateQueueWait, type QueueWaitEstimate } from "./rules/limits/queue-wait-estimate.ts";
export { isUnconfirmedCall } from "./rules/partitions/remote-tasks.ts";
export { diffStateKeys, digestStateKeys, digestStateValue } from "./rules/restarts/state-validation.ts";
export { isFailureReplaceable } from "./rules/restarts/failure-retention.ts";
export {
  callFingerprint,
  findSuccessorId,
  inFlightRestart,
  inheritedStepKeys,
  isAbortedRestart,
  latestRestartId,
  restartSpecificIds,
  stableCallFingerprint,
} from "./rules/restarts/restart-identity.ts";
export {
  scheduleRunPeriods,
  isOccurrenceCovered,
  queuedRunPeriods,
} from "./rules/schedules/covered-occurrences.ts";
export { scheduleProfile } from "./rules/schedules/schedule-profile.ts";
export { newScheduleRow, scheduleSettings } from "./rules/schedules/schedules.ts";
export { remoteOwnerOfStream, writtenStream } from "./rules/streams/remote-streams.ts";
export { objectLists, readListItems, replayBytes, withListItems } from "./rules/streams/state-lists.ts";
export { isStreamEvictable, isStreamTrimOverdue, streamOutcome } from "./rules/streams/streams.ts";
export type {
  ScheduleRunPeriod,
  DueOccurrence,
  NotRunReason,
  PlannedOccurrence,
  ScheduleChange,
  ScheduleHistoryRow,
  ScheduleProfile,
  ScheduleRow,
  ScheduleTick,
  ScheduleTiming,
} from "./schedule-rows.ts";
export { pageEntries } from "./stream-list-page.ts";
export type { ListRow, SequenceEntry, StreamRow, WrittenStream } from "./stream-list-rows.ts";
export {
  type ApplySettings,
  defaultApplySettings,
  INVOCATION_EVENTS_MAX,
  LIMIT_RULES_MAX,
  RETENTION_NAMES,
  SCHEDULE_HISTORY_MAX,
  SCHEDULE_RUNS_MAX,
} from "./settings.ts";
export { type ApplyResult, StateMachine } from "./state-machine.ts";
export {
  EVENT_POSITIONS_PER_MS,
  eventKey,
  EXPIRED_EVENT_PREFIX,
  splitTopicKey,
  topicKey,
} from "./tables/event-tables.ts";
export { invocationColumns } from "./tables/invocation-table.ts";
export type { InvocationColumns } from "./tables/packed-writes.ts";
export { aliasKey } from "./tables/partition-tables.ts";
export { firstOffset, splitStreamKey, streamKey } from "./tables/stream-list-tables.ts";
export { indexSubscribers } from "./tables/configuration-indexes.ts";
export { type RowSource, scanInPages } from "./tables/table.ts";
export {
  documentKey,
  HANDLERS_BUCKET,
  inboxKey,
  type JournalPart,
  objectKey,
  type ObjectName,
  ROOT_BUCKET,
  type ServiceRow,
  splitObjectKey,
  Tables,
  timerDue,
  toObjectKey,
} from "./tables/tables.ts";
export { currentWaitReason, deriveWaitReason } from "./tables/wait-reason.ts";
export { getTag, hasTags, splitTag, type Tags, type TagValues } from "@holdfast/protocol";
