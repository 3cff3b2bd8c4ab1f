export { must, unreachable } from "./assert.ts";
export type { CancelCutoff, CancelKey } from "./cancel-key.ts";
export { checkLinks, type LinkEnds, readLinkEnds } from "./check/check-links.ts";
export { checkTables, type TableReport } from "./check/check-tables.ts";
export { BinaryReader, BinaryWriter, DecodeError } from "./codec/binary.ts";
export { decodeInvocation } from "./codec/invocation-codec.ts";
export { entriesFromEnd, journalChunkKey } from "./codec/journal-codec.ts";
export { decodePartitionMessage, readSentTime } from "./codec/partition-codec.ts";
export { decodeRecords, encodeRecord, RecordVersionError } from "./codec/record-codec.ts";
export type {
  ApplyOutcome,
  DeliverEffect,
  Effect,
  OutcomeDetail,
  SendMessagesEffect,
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
  Predecessor,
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
  type ReleaseRequest,
  type RestartCarryOver,
  type RestartPart,
  type RestartRecord,
  type SessionMessage,
  type TrimStreamsRecord,
} from "./log-record.ts";
export {
  callRoutingKey,
  colocateId,
  COORDINATOR,
  evenLayout,
  moveIntoPartition,
  type PartitionLayout,
  partitionOfId,
  PARTITIONS_MAX,
  type PlacedCall,
  type Placement,
  routeToPartition,
  toRoutedId,
} from "./partition-placement.ts";
export type { PartitionMessage, ReceivedMessage, ReceiveRecord } from "./partition-rows.ts";
export type { CountRunningRecord } from "./permit-rows.ts";
export { updatedScheduleOverrides } from "./records/change-schedule.ts";
export { declaredPromises } from "./records/complete-promise.ts";
export { previewRecord } from "./records/operator-actions.ts";
export { hasReceivedEvent, knownRecipients } from "./records/retained-events.ts";
export { findBreakingChanges } from "./records/register-deployment.ts";
export { buildRestartJournal, keepsOnlyInput, replaceCalleeIds } from "./records/restart-journal.ts";
export { canReopenWait } from "./records/restart-waits.ts";
export { checkedRestartJournal, checkRestart, isBeingStopped } from "./records/restart.ts";
export { scheduledRunKey } from "./records/schedules-due.ts";
export { checkAcceptsOutcomes } from "./records/store-step-outcome.ts";
export type { HandlerOutcomes, OutcomeCounts, ReleaseHistoryRow, StoredRelease } from "./release-rows.ts";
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
export { cacheDigest, digestInput, type DigestRequest, type InputDigest } from "./rules/core/input-digest.ts";
export { type PausableWork, ROW_READ_COST, runToCompletion } from "./rules/core/pausable-work.ts";
export {
  endedByRequest,
  hasFailedPermanently,
  hasTimedOut,
  isInputRejection,
} from "./rules/core/termination-reason.ts";
export { recordBudget } from "./rules/core/work-budget.ts";
export {
  DEPLOYMENT_BUSY,
  DEPLOYMENT_UNAVAILABLE,
  deploymentThrottle,
  SESSION_CLOSED,
} from "./rules/deployments/circuit-breaker.ts";
export { checkDeployment, findDeploymentByUrl } from "./rules/deployments/deployments.ts";
export {
  deployedRelease,
  hasSameServices,
  releaseHistory,
  reportsOtherRelease,
} from "./rules/deployments/releases.ts";
export { rejectUnseeded, usesRestateSdk } from "./rules/deployments/restate-compatibility.ts";
export { addSchemaInfo } from "./rules/deployments/schema-stamp.ts";
export { addAttemptProgress, replayCheckStart } from "./rules/dispatch/attempt-start.ts";
export { countCapacityWaiters, isInBacklog, nextRetryTime } from "./rules/dispatch/backlog.ts";
export { callGroupKey } from "./rules/dispatch/call-groups.ts";
export { groupedRoutingKey } from "./rules/dispatch/call-placement.ts";
export { pendingCountRecords } from "./rules/dispatch/permit-reports.ts";
export { neverReachedHandler, START_REJECTED } from "./rules/dispatch/undelivered-attempts.ts";
export { eventOffsetAfter } from "./rules/events/event-topics.ts";
export { hasDeferredCancel, isCancelSignal } from "./rules/journal/cancel-signal.ts";
export { latestWorkflowRun, NEXT_RUN_PROMISE, nextRunReservation } from "./rules/journal/durable-promises.ts";
export { type EventReader, retainedEvent } from "./rules/journal/event-waits.ts";
export { isNamedUndoStep, isUndoing, openSteps } from "./rules/journal/journal-limits.ts";
export { rejectUnconfirmed } from "./rules/journal/late-replies.ts";
export { parseStepFailures } from "./rules/journal/journal.ts";
export { hasRunStarted, unclaimedExpiryTime } from "./rules/journal/unclaimed-promises.ts";
export { ENGINE_CRASHED, ENGINE_RESTARTED } from "./rules/lifecycle/attempt-end.ts";
export { deadlockFailure, occupiesAwaitedSlot, type SearchBudget } from "./rules/lifecycle/deadlock.ts";
export {
  failureGroupId,
  mayHaveFailed,
  newestFailure,
  observedFailure,
} from "./rules/lifecycle/failure-cause.ts";
export { failureHandlerId, isUnsupportedFailureHandler } from "./rules/lifecycle/failure-handlers.ts";
export { eventInput } from "./rules/lifecycle/start-subscribers.ts";
export { isKeyFree } from "./rules/lifecycle/submit.ts";
export {
  findPauseRules,
  heldSlotBuckets,
  isAnyWaitingForSlot,
  isMetered,
} from "./rules/limits/limit-buckets.ts";
export {
  bucketName,
  bucketOfRule,
  findBucketRule,
  NO_SCOPE,
  toScopeBucket,
} from "./rules/limits/limit-rules.ts";
export { estimateLimitWait, type LimitWait } from "./rules/limits/queue-position.ts";
export { isUnconfirmedCall } from "./rules/partitions/remote-tasks.ts";
export { changedState, digestStateKeys, digestStateValue } from "./rules/restarts/state-validation.ts";
export { hasReleasedKey } from "./rules/restarts/failure-retention.ts";
export {
  callFingerprint,
  findSuccessorId,
  inFlightSuccessor,
  inheritedStepKeys,
  isAbortedRestart,
  latestRestartId,
  restartSpecificIds,
  stableFingerprint,
} from "./rules/restarts/restart-identity.ts";
export { coveredPeriods, isOccurrenceCovered, waitingPeriods } from "./rules/schedules/schedule-coverage.ts";
export { scheduleProfile } from "./rules/schedules/schedule-profile.ts";
export { newScheduleRow, scheduleSettings } from "./rules/schedules/schedules.ts";
export { remoteOwnerOfStream, writtenStream } from "./rules/streams/remote-streams.ts";
export { objectLists, readListItems, replayBytes, withListItems } from "./rules/streams/state-lists.ts";
export { isEvictable, isTrimOverdue, streamOutcome } from "./rules/streams/streams.ts";
export type {
  CoveredPeriod,
  DueOccurrence,
  NotRunReason,
  PlannedOccurrence,
  ScheduleChange,
  ScheduleEntryRow,
  ScheduleProfile,
  ScheduleRow,
  ScheduleTick,
  ScheduleTiming,
} from "./schedule-rows.ts";
export { pageEntries } from "./sequence-page.ts";
export type { ListRow, SequenceEntry, StreamRow, WrittenStream } from "./sequence-rows.ts";
export {
  type ApplySettings,
  defaultApplySettings,
  INVOCATION_EVENTS_MAX,
  LIMIT_RULES_MAX,
  RETENTION_NAMES,
  SCHEDULE_ENTRIES_MAX,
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
export { firstOffset, splitStreamKey, streamKey } from "./tables/sequence-tables.ts";
export { indexSubscribers } from "./tables/subscribers.ts";
export type { RowSource } from "./tables/table.ts";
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
