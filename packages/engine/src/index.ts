export { AssertionFailedError, assert, must, unreachable } from "./assert.ts";
export { checkLinks, readLinkEnds, type LinkEnds } from "./check/check-links.ts";
export { checkTables, type TableProblem, type TableReport } from "./check/check-tables.ts";
export { BinaryReader, BinaryWriter, DecodeError } from "./codec/binary.ts";
export { decodeInvocation } from "./codec/invocation-codec.ts";
export { journalChunkKey, entriesFromEnd } from "./codec/journal-codec.ts";
export { decodeRecords, encodeRecord, RecordVersionError } from "./codec/record-codec.ts";
export type {
  AbortAttemptEffect,
  AckRunEffect,
  ClearTimerEffect,
  CompletedEffect,
  DeliverEffect,
  Effect,
  ApplyOutcome,
  OutcomeDetail,
  SetTimerEffect,
  StartAttemptEffect,
} from "./effect.ts";
export {
  callFingerprint,
  stableFingerprint,
  restartSpecificIds,
  inFlightSuccessor,
  isAbortedRestart,
  inheritedStepKeys,
  latestRestartId,
  findSuccessorId,
} from "./rules/identity.ts";
export { checkAcceptsOutcomes } from "./records/record-outcome.ts";
export { NEXT_RUN_PROMISE, nextRunReservation } from "./rules/next-run.ts";
export { changedState, digestStateValue, digestStateKeys } from "./rules/expected-state.ts";
export type { ExpectedState, InheritedState, InheritedWrite } from "./inheritance-rows.ts";
export { hashBytes, hashText, deriveRandomSeed } from "./hash.ts";
export { cacheDigest, digestInput, type DigestRequest, type InputDigest } from "./rules/input-digest.ts";
export { hashJson, matchesJsonHash } from "./json-hash.ts";
export {
  defaultApplySettings,
  INVOCATION_EVENTS_MAX,
  LIMIT_RULES_MAX,
  RETENTION_NAMES,
  type ApplySettings,
} from "./limits.ts";
export { StateMachine, type ApplyResult } from "./apply.ts";
export { hasDeferredCancel, isCancelSignal } from "./rules/cancel-signal.ts";
export { parseStepFailures } from "./rules/step-cause.ts";
export { isUndoing, isNamedUndoStep, openSteps } from "./rules/journal-limits.ts";
export { ENGINE_CRASHED, ENGINE_RESTARTED } from "./rules/attempt-end.ts";
export { declaredPromises } from "./records/complete-promise.ts";
export { failureHandlerId, isUnsupportedFailureHandler } from "./rules/failure-handlers.ts";
export { endedByRequest, hasFailedPermanently, hasTimedOut } from "./rules/ended-by-request.ts";
export { hasReleasedKey } from "./rules/failure-retention.ts";
export {
  failureGroupId,
  observedFailure,
  mayHaveFailed,
  newestFailure,
  type ObservedFailure,
} from "./rules/failures.ts";
export { latestWorkflowRun } from "./rules/promises.ts";
export { isKeyFree } from "./rules/submit.ts";
export { hasRunStarted } from "./rules/unclaimed-promises.ts";
export type { ApplyObserver } from "./rules/fold.ts";
export { needsLock, usesHoldfastSdk, waitTargets } from "./rules/wait-search.ts";
export { hasWaiter } from "./rules/waiters.ts";
export { isUnconfirmedCall } from "./rules/remote-tasks.ts";
export type { BreakDeadlockRecord } from "./record.ts";
export { deadlockFailure, occupiesAwaitedSlot, type SearchBudget } from "./rules/deadlock.ts";
export { callGroupKey } from "./rules/call-groups.ts";
export { isAnyWaitingForSlot, isMetered, findPauseRules, heldSlotBuckets } from "./rules/limit-buckets.ts";
export { isInBacklog, nextRetryTime, countCapacityWaiters } from "./rules/backlog.ts";
export {
  DEPLOYMENT_BUSY,
  DEPLOYMENT_UNAVAILABLE,
  SESSION_CLOSED,
  deploymentThrottle,
} from "./rules/breaker.ts";
export { neverReachedHandler, START_REJECTED } from "./rules/unreached.ts";
export { pendingCountRecords } from "./rules/limit-reports.ts";
export type { CountRunningRecord } from "./permit-rows.ts";
export { estimateLimitWait, type LimitWait } from "./rules/limit-places.ts";
export { bucketName, bucketOfRule, NO_SCOPE, findBucketRule, toScopeBucket } from "./rules/limit-rules.ts";
export { unclaimedExpiryTime } from "./rules/unclaimed-promises.ts";
export type {
  ActionFieldTypes,
  ActionRecord,
  ActionRecords,
  RestartCarryOver,
  DocumentChange,
  LimitRuleChange,
  LogRecord,
  RecordBody,
  MoveRecord,
  ReleaseRequest,
  PlannedRestart,
  RestartPart,
  RestartRecord,
  RestartSliceRecord,
  SessionMessage,
} from "./record.ts";
export { findDeploymentByUrl, checkDeployment } from "./rules/deployments.ts";
export { hasSameServices, releaseHistory, deployedRelease, reportsOtherRelease } from "./rules/releases.ts";
export type { HandlerOutcomes, OutcomeCounts, ReleaseHistoryRow, StoredRelease } from "./release-rows.ts";
export { previewRecord } from "./records/actions.ts";
export {
  ACTION_KINDS,
  ACTION_RECORDS,
  actionRecordFields,
  actionRecord,
  isActionRecord,
  isConfigurationRecord,
} from "./record.ts";
export { checkedRestartJournal, isBeingStopped, checkRestart } from "./records/restart.ts";
export {
  keepsOnlyInput,
  buildRestartJournal,
  replaceCalleeIds,
  type RestartJournal,
} from "./records/restart-journal.ts";
export { runToCompletion, ROW_READ_COST, type PausableWork } from "./rules/work.ts";
export { canReopenWait } from "./records/restart-waits.ts";
export { IN_PROCESS_SCHEME } from "./rows.ts";
export { rejectUnseeded, usesRestateSdk } from "./rules/restate.ts";
export type {
  AwaitingSet,
  IdlePeriod,
  DeploymentRow,
  HandlerSettings,
  CallExtras,
  RestartInheritance,
  InvocationExtras,
  InheritedCall,
  Invocation,
  InvocationEvent,
  InvocationSource,
  InvocationStatus,
  JournalEntry,
  BucketRow,
  LimitRule,
  ObjectRow,
  OpenOperation,
  PromiseRow,
  LimitRuleContent,
  ServiceOverrides,
  HandlerTarget,
  TimerRow,
} from "./rows.ts";
export type { InvocationColumns } from "./tables/packed-writes.ts";
export type { RowSource } from "./tables/table.ts";
export {
  inboxKey,
  documentKey,
  HANDLERS_BUCKET,
  ROOT_BUCKET,
  objectKey,
  toObjectKey,
  splitObjectKey,
  Tables,
  type JournalPart,
  timerDue,
  type ObjectName,
  type ServiceRow,
} from "./tables/tables.ts";
export { invocationColumns } from "./tables/invocation-table.ts";
export { currentWaitReason, deriveWaitReason } from "./tables/wait-reason.ts";
export { addAttemptProgress } from "./rules/passed-entries.ts";
export { replayCheckStart } from "./rules/attempt-start.ts";
export { addSchemaInfo } from "./rules/schema-stamp.ts";
export { isInputRejection } from "./rules/refused-input.ts";
export { SCHEDULE_ENTRIES_MAX, SCHEDULE_RUNS_MAX } from "./limits.ts";
export { updatedScheduleOverrides } from "./records/change-schedule.ts";
export { scheduledRunKey } from "./records/schedules-due.ts";
export { coveredPeriods, isOccurrenceCovered, waitingPeriods } from "./rules/schedule-coverage.ts";
export { scheduleProfile } from "./rules/schedule-profile.ts";
export { newScheduleRow, scheduleSettings } from "./rules/schedules.ts";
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
export { hasTags, splitTag, getTag, type Tags, type TagValues } from "@holdfast/protocol";
export { recordBudget } from "./rules/slices.ts";
export type { CancelKey, CancelCutoff } from "./cancel-key.ts";
export type { EventBatchRow, Predecessor, NewEvent, EventRecipient } from "./event-rows.ts";
export { eventInput } from "./rules/event-starts.ts";
export type { StreamWrittenEffect } from "./effect.ts";
export type { EmitEventRecord } from "./record.ts";
export { retainedEvent, type EventReader } from "./rules/event-waits.ts";
export { objectLists, readListItems, replayBytes, withListItems } from "./rules/lists.ts";
export { eventIdKey } from "./tables/event-tables.ts";
export { streamRoutingKey, remoteOwnerOfStream, writtenStream } from "./rules/remote-streams.ts";
export { isEvictable, isTrimOverdue, streamOutcome } from "./rules/streams.ts";
export type { TrimStreamsRecord } from "./record.ts";
export { pageEntries } from "./page-row.ts";
export type { ListRow, SequenceEntry, StreamRow, WrittenStream } from "./sequence-rows.ts";
export {
  eventKey,
  EXPIRED_EVENT_PREFIX,
  EVENT_POSITIONS_PER_MS,
  splitTopicKey,
  topicKey,
} from "./tables/event-tables.ts";
export type {
  EventPointer,
  ExpiredEventRow,
  LostSubscription,
  RetainedEventRow,
  TopicName,
} from "./event-rows.ts";
export { hasReceivedEvent, knownRecipients } from "./records/redeliver-event.ts";
export { eventOffsetAfter } from "./rules/event-topics.ts";
export { firstOffset, splitStreamKey, streamKey } from "./tables/sequence-tables.ts";
export { decodePartitionMessage, readSentTime } from "./codec/partition-codec.ts";
export type { SendMessagesEffect } from "./effect.ts";
export type { PartitionMessage, ReceivedMessage, ReceiveRecord } from "./partition-rows.ts";
export {
  COORDINATOR,
  evenLayout,
  colocateId,
  moveIntoPartition,
  partitionOfId,
  routeToPartition,
  PARTITIONS_MAX,
  toRoutedId,
  callRoutingKey,
  type PartitionLayout,
  type PlacedCall,
  type Placement,
} from "./placement.ts";
export { groupedRoutingKey } from "./rules/call-placement.ts";
export { aliasKey } from "./tables/partition-tables.ts";
export { rejectUnconfirmed } from "./rules/late-replies.ts";
export { isWaitingForCallees } from "./rules/ending-state.ts";
export { findBreakingChanges } from "./records/register-deployment.ts";
export { indexSubscribers } from "./tables/subscribers.ts";
