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
} from "./rules/restarts/restart-identity.ts";
export { checkAcceptsOutcomes } from "./records/store-step-outcome.ts";
export { NEXT_RUN_PROMISE, nextRunReservation } from "./rules/lifecycle/workflow-run-reservation.ts";
export { changedState, digestStateValue, digestStateKeys } from "./rules/restarts/expected-state.ts";
export type { ExpectedState, InheritedState, InheritedWrite } from "./restart-inheritance.ts";
export { hashBytes, hashText, deriveRandomSeed } from "./hash.ts";
export { cacheDigest, digestInput, type DigestRequest, type InputDigest } from "./rules/core/input-digest.ts";
export { hashJson, matchesJsonHash } from "./json-hash.ts";
export {
  defaultApplySettings,
  INVOCATION_EVENTS_MAX,
  LIMIT_RULES_MAX,
  RETENTION_NAMES,
  type ApplySettings,
} from "./settings.ts";
export { StateMachine, type ApplyResult } from "./state-machine.ts";
export { hasDeferredCancel, isCancelSignal } from "./rules/journal/cancel-signal.ts";
export { parseStepFailures } from "./rules/journal/step-failure-count.ts";
export { isUndoing, isNamedUndoStep, openSteps } from "./rules/journal/journal-limits.ts";
export { ENGINE_CRASHED, ENGINE_RESTARTED } from "./rules/lifecycle/attempt-end.ts";
export { declaredPromises } from "./records/complete-promise.ts";
export { failureHandlerId, isUnsupportedFailureHandler } from "./rules/lifecycle/failure-handlers.ts";
export { endedByRequest, hasFailedPermanently, hasTimedOut } from "./rules/core/termination-reason.ts";
export { hasReleasedKey } from "./rules/restarts/failure-retention.ts";
export {
  failureGroupId,
  observedFailure,
  mayHaveFailed,
  newestFailure,
  type ObservedFailure,
} from "./rules/lifecycle/failure-cause.ts";
export { latestWorkflowRun } from "./rules/journal/durable-promises.ts";
export { isKeyFree } from "./rules/lifecycle/submit.ts";
export { hasRunStarted } from "./rules/journal/unclaimed-promises.ts";
export type { ApplyObserver } from "./rules/core/apply-context.ts";
export { needsLock, usesHoldfastSdk, waitTargets } from "./rules/calls/wait-chain-search.ts";
export { hasWaiter } from "./rules/calls/waiters.ts";
export { isUnconfirmedCall } from "./rules/partitions/remote-tasks.ts";
export type { BreakDeadlockRecord } from "./log-record.ts";
export { deadlockFailure, occupiesAwaitedSlot, type SearchBudget } from "./rules/lifecycle/deadlock.ts";
export { callGroupKey } from "./rules/dispatch/call-groups.ts";
export {
  isAnyWaitingForSlot,
  isMetered,
  findPauseRules,
  heldSlotBuckets,
} from "./rules/limits/limit-buckets.ts";
export { isInBacklog, nextRetryTime, countCapacityWaiters } from "./rules/dispatch/backlog.ts";
export {
  DEPLOYMENT_BUSY,
  DEPLOYMENT_UNAVAILABLE,
  SESSION_CLOSED,
  deploymentThrottle,
} from "./rules/deployments/circuit-breaker.ts";
export { neverReachedHandler, START_REJECTED } from "./rules/dispatch/undelivered-attempts.ts";
export { pendingCountRecords } from "./rules/dispatch/permit-reports.ts";
export type { CountRunningRecord } from "./permit-rows.ts";
export { estimateLimitWait, type LimitWait } from "./rules/limits/queue-position.ts";
export {
  bucketName,
  bucketOfRule,
  NO_SCOPE,
  findBucketRule,
  toScopeBucket,
} from "./rules/limits/limit-rules.ts";
export { unclaimedExpiryTime } from "./rules/journal/unclaimed-promises.ts";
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
} from "./log-record.ts";
export { findDeploymentByUrl, checkDeployment } from "./rules/deployments/deployments.ts";
export {
  hasSameServices,
  releaseHistory,
  deployedRelease,
  reportsOtherRelease,
} from "./rules/deployments/releases.ts";
export type { HandlerOutcomes, OutcomeCounts, ReleaseHistoryRow, StoredRelease } from "./release-rows.ts";
export { previewRecord } from "./records/operator-actions.ts";
export {
  ACTION_KINDS,
  ACTION_RECORDS,
  actionRecordFields,
  actionRecord,
  isActionRecord,
  isConfigurationRecord,
} from "./log-record.ts";
export { checkedRestartJournal, isBeingStopped, checkRestart } from "./records/restart.ts";
export {
  keepsOnlyInput,
  buildRestartJournal,
  replaceCalleeIds,
  type RestartJournal,
} from "./records/restart-journal.ts";
export { runToCompletion, ROW_READ_COST, type PausableWork } from "./rules/core/pausable-work.ts";
export { canReopenWait } from "./records/restart-waits.ts";
export { IN_PROCESS_SCHEME } from "./rows.ts";
export { rejectUnseeded, usesRestateSdk } from "./rules/deployments/restate-compatibility.ts";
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
export { addAttemptProgress } from "./rules/dispatch/attempt-progress.ts";
export { replayCheckStart } from "./rules/dispatch/attempt-start.ts";
export { addSchemaInfo } from "./rules/deployments/schema-stamp.ts";
export { isInputRejection } from "./rules/journal/rejected-input.ts";
export { SCHEDULE_ENTRIES_MAX, SCHEDULE_RUNS_MAX } from "./settings.ts";
export { updatedScheduleOverrides } from "./records/change-schedule.ts";
export { scheduledRunKey } from "./records/schedules-due.ts";
export { coveredPeriods, isOccurrenceCovered, waitingPeriods } from "./rules/schedules/schedule-coverage.ts";
export { scheduleProfile } from "./rules/schedules/schedule-profile.ts";
export { newScheduleRow, scheduleSettings } from "./rules/schedules/schedules.ts";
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
export { recordBudget } from "./rules/core/work-budget.ts";
export type { CancelKey, CancelCutoff } from "./cancel-key.ts";
export type { EventBatchRow, Predecessor, NewEvent, EventRecipient } from "./event-rows.ts";
export { eventInput } from "./rules/lifecycle/start-subscribers.ts";
export type { StreamWrittenEffect } from "./effect.ts";
export type { EmitEventRecord } from "./log-record.ts";
export { retainedEvent, type EventReader } from "./rules/journal/event-waits.ts";
export { objectLists, readListItems, replayBytes, withListItems } from "./rules/streams/state-lists.ts";
export { eventIdKey } from "./tables/event-tables.ts";
export { streamRoutingKey, remoteOwnerOfStream, writtenStream } from "./rules/streams/remote-streams.ts";
export { isEvictable, isTrimOverdue, streamOutcome } from "./rules/streams/streams.ts";
export type { TrimStreamsRecord } from "./log-record.ts";
export { pageEntries } from "./sequence-page.ts";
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
export { eventOffsetAfter } from "./rules/events/event-topics.ts";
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
} from "./partition-placement.ts";
export { groupedRoutingKey } from "./rules/dispatch/call-placement.ts";
export { aliasKey } from "./tables/partition-tables.ts";
export { rejectUnconfirmed } from "./rules/journal/late-replies.ts";
export { isWaitingForCallees } from "./rules/calls/callee-wait-state.ts";
export { findBreakingChanges } from "./records/register-deployment.ts";
export { indexSubscribers } from "./tables/subscribers.ts";
