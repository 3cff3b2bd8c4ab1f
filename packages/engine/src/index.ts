export { must, assertNever } from "./assert.ts";
export type { CancelEventStartPosition, CancelOnFilter } from "./cancel-on-key.ts";
export {
  checkLinkInvariants,
  type PartitionLinkSnapshot,
  readPartitionLinks,
} from "./check/check-partition-links.ts";
export { verifyTables, type TableCheckReport } from "./check/check-tables.ts";
export { BinaryReader, BinaryWriter, DecodeError } from "./codec/binary.ts";
export { decodeInvocation } from "./codec/invocation-codec.ts";
export { journalInReverse, journalChunkKey } from "./codec/journal-codec.ts";
export { decodePartitionMessage, readPartitionMessageTime } from "./codec/partition-message-codec.ts";
export { decodeRecords, encodeRecord, RecordVersionError } from "./codec/record-codec.ts";
export type {
  ApplyOutcome,
  DeliverNotificationEffect,
  Effect,
  ApplyOutcomeDetail,
  FlushPartitionOutboxEffect,
  StartAttemptEffect,
  StreamWrittenEffect,
} from "./effect.ts";
export type {
  EventBatchRow,
  EventPointer,
  EventRecipient,
  ExpiredEventRow,
  OrphanedEventName,
  EventInput,
  CancelOnSender,
  RetainedEventRow,
  EventTopicId,
} from "./event-rows.ts";
export { deriveRandomSeed, hashBytes, hashText } from "./hash.ts";
export { currentCommitAnswers, openCommitQuestion } from "./records/commit-questions.ts";
export {
  afterRestore,
  RESTORE_DOCUMENT,
  type RestoreHistory,
  restoreProtectionOf,
  type RestoreProtection,
  readRestoreHistory,
} from "./restore-history.ts";
export { activeRestoreWindowMs, linksOf, originOf } from "./rules/core/origins.ts";
export { hashJson, matchesJsonHash } from "./json-hash.ts";
export {
  canonicalStructText,
  isUntypedZero,
  resolveStructSchema,
  structInputSchema,
  type StructSchema,
} from "./struct-values.ts";
export {
  awaitedFailureHandlerOf,
  calleeWaitOf,
  cancelOnFilterOf,
  chainPrincipalOf,
  commitQuestionOf,
  firstLateSignalIndex,
  lateSignalsOf,
  undoneEventsOf,
  deadlineTimerOf,
  eventsAfterOf,
  failureHandlerIdOf,
  handlingCallerOf,
  hasRecordedCleanupFailure,
  hasRequestedDeployment,
  invocationTags,
  isHeldRestart,
  isMarkedAsSent,
  isOutdatedRestart,
  journalListIds,
  lastOutdatedRestart,
  operatorOutcomesOf,
  operatorOutcomesVersion,
  partialJournalKind,
  queueOptionsOf,
  recordedCancelReason,
  recordedEndingOf,
  remoteCallerOf,
  restartableUntilOf,
  seenReplacementOf,
  storedCommitAnswers,
  unconfirmedRequestsOf,
  unreachedAttemptsOf,
  writtenStreamsOf,
} from "./rules/core/read-extras.ts";
export { isPausedByOperator, wasStoppedByPauseRequest } from "./records/pause-resume.ts";
export { mayHaveRemovedSuccessSince } from "./rules/lifecycle/removed-successes.ts";
export { currentStructSchema } from "./rules/core/struct-inputs.ts";
export {
  OPERATOR_RECORD_KINDS,
  ACTION_RECORDS,
  type ActionFieldTypes,
  type OperatorRecord,
  operatorRecordFields,
  type OperatorRecords,
  type BreakDeadlockRecord,
  type DocumentChange,
  type EmitEventRecord,
  isConfigurationRecord,
  type LimitRuleChange,
  type LogRecord,
  type MoveInvocationRecord,
  type PlannedRestart,
  type RecordBody,
  type RegistrationReleaseOptions,
  type RestartCarryOver,
  type RestartJournalPart,
  type RestartRecord,
  type SessionMessage,
  type TrimStreamsRecord,
} from "./log-record.ts";
export {
  callRoutingKey,
  colocateId,
  COORDINATOR_ID,
  evenLayout,
  remapKeyToOwnSlot,
  type PartitionLayout,
  partitionOfId,
  PARTITIONS_MAX,
  type RoutableCall,
  type OwnPartition,
  routeToPartition,
  routeNewId,
} from "./partition-placement.ts";
export type { PartitionMessage, ReceivedPeerMessage, PartitionMessagesRecord } from "./partition-rows.ts";
export type { CountRunningRecord } from "./partition-limit-permit-rows.ts";
export { updatedScheduleOverrides } from "./records/change-schedule.ts";
export { declaredPromises } from "./records/complete-promise.ts";
export { previewAdminAction } from "./records/operator-actions.ts";
export { findSubscriberStop, isEventMissedBy } from "./rules/events/events-without-subscribers.ts";
export { hasReceivedEvent, knownEventRecipients } from "./records/retained-events.ts";
export { findBreakingChanges } from "./records/register-deployment.ts";
export { buildRestartJournal, isRestartFromBeginning, replaceCalleeIds } from "./records/restart-journal.ts";
export { canRestartReopenWait } from "./records/restart-pending-commands.ts";
export { checkedRestartJournal, checkRestartAllowed, isCancelSpreading } from "./records/restart.ts";
export { scheduledTargetKey } from "./records/schedules-due.ts";
export { checkAcceptsManualOutcomes } from "./records/manual-step-outcome.ts";
export type {
  HandlerOutcomeCounts,
  ReleaseOutcomeCounts,
  ReleaseHistoryRow,
  StoredRelease,
} from "./release-rows.ts";
export type { InheritedStateRead, RestartStateBasis, InheritedWrite } from "./restart-inheritance.ts";
export {
  type AwaitedIds,
  type BucketRow,
  type DeploymentRow,
  type HandlerSettings,
  type HandlerTarget,
  IN_PROCESS_SCHEME,
  type InheritedCall,
  type Invocation,
  type CallHistoryEvent,
  type InvocationSource,
  type InvocationStatus,
  type JournalEntry,
  type LimitRule,
  type LimitRuleContent,
  type ObjectRow,
  type OpenCommand,
  type PromiseRow,
  type RestartInheritance,
  type ServiceOverrides,
} from "./rows.ts";
export { isWaitingForCallees } from "./rules/calls/callee-wait-state.ts";
export { needsLock, usesHoldfastSdk, blockerIds } from "./rules/calls/wait-chain-search.ts";
export { isAwaitedHere } from "./rules/calls/waiters.ts";
export { findRunningAttempt, invocationSerial, isIdReused } from "./rules/core/attempt-identity.ts";
export type { StateMachineObserver } from "./rules/core/apply-context.ts";
export {
  setInputDigest,
  digestInput,
  type InputDigestOptions,
  type InputDigest,
} from "./rules/core/input-digest.ts";
export { type PausableWork, ROW_READ_COST, runToCompletion } from "./rules/core/pausable-work.ts";
export { wasTerminated, endingOf, hasFailedCleanup, hasTimedOut } from "./rules/core/endings.ts";
export { displacedEnding, inferErrorCode, isInputRejection } from "./rules/core/ending-adapter.ts";
export { hasUnreportedCleanupFailure, isUnreceivedFailure } from "./rules/restarts/unhandled-failures.ts";
export { restartBlocker } from "./rules/dispatch/held-restarts.ts";
export {
  isObsolete,
  needsAttention,
  overtakingStop,
  type RepairExclusion,
  repairExclusions,
} from "./rules/lifecycle/repair-need.ts";
export { workBudgetPerRecord } from "./rules/core/work-budget.ts";
export {
  DEPLOYMENT_BUSY_CODE,
  DEPLOYMENT_UNAVAILABLE,
  deploymentThrottle,
  SESSION_CLOSED,
} from "./rules/deployments/circuit-breaker.ts";
export { checkCanRunOnDeployment, findDeploymentByUrl } from "./rules/deployments/deployments.ts";
export {
  deployedRelease,
  hasSameServices,
  releaseHistory,
  isReportedReleaseDifferent,
} from "./rules/deployments/releases.ts";
export { rejectOldRestateRestart, usesRestateSdk } from "./rules/deployments/restate-compatibility.ts";
export { addSchemaToStartMessage } from "./rules/deployments/schema-stamp.ts";
export { LARGE_STATE_SIZE, type StateSnapshot } from "./state-snapshots.ts";
export { addProgressToStartMessage, replayCheckStartMessage } from "./rules/dispatch/attempt-start.ts";
export { countCapacityWaiters, isInBacklog, nextRetryTime } from "./rules/dispatch/backlog.ts";
export { replacementOf, callGroupKey } from "./rules/dispatch/call-groups.ts";
export { callGroupRoutingKey } from "./rules/dispatch/call-partitioning.ts";
export { pendingPermitRecounts } from "./rules/dispatch/partition-permit-exchange.ts";
export { neverReachedHandler, INCOMPATIBLE_UNSENT_CODE } from "./rules/dispatch/undelivered-attempts.ts";
export { eventOffsetAfter } from "./rules/events/event-topics.ts";
export { hasDeferredCancel, isCancelSignal } from "./rules/journal/cancel-signal.ts";
export {
  latestWorkflowRun,
  NEXT_RUN_ID_PROMISE,
  runReservationId,
} from "./rules/journal/durable-promises.ts";
export {
  earliestEventPosition,
  type EventWaiterFields,
  findRetainedEvent,
  firstVisibleEventPosition,
  findUnconfirmedEvent,
} from "./rules/journal/event-waits.ts";
export { rejectCompleted } from "./rules/core/rejections.ts";
export { lateSignalsVersion } from "./rules/core/late-signal-fields.ts";
export { openEventQuestion, withEventAnswer } from "./rules/events/undone-events.ts";
export type { UndoneEvents } from "./restart-inheritance.ts";
export { isNamedUndoStep, isUndoing, pendingStepNames } from "./rules/journal/journal-limits.ts";
export { rejectIfRepliesPending } from "./rules/journal/late-partition-replies.ts";
export { SDK_REPORTED_CODES } from "./rules/dispatch/interrupted-attempts.ts";
export { failureCountFromCause } from "./rules/journal/journal.ts";
export { hasWorkflowStarted, promiseExpiryTime } from "./rules/journal/unclaimed-promises.ts";
export { ATTEMPT_WITHDRAWN } from "./rules/dispatch/undelivered-attempts.ts";
export { ENGINE_CRASHED, ENGINE_RESTARTED } from "./rules/lifecycle/attempt-end.ts";
export {
  deadlockFailure,
  isSlotDeadlocked,
  isSlotNeeded,
  type WaitSearchBudget,
} from "./rules/lifecycle/deadlock.ts";
export {
  failureGroupId,
  mayHaveFailed,
  hasUnstoredResult,
  lastAttemptFailure,
  findCurrentFailure,
  type CurrentFailure,
} from "./rules/lifecycle/failure-cause.ts";
export { failureHandlerId, isUnsupportedFailureHandler } from "./rules/lifecycle/failure-handlers.ts";
export { encodeSubscriberInput } from "./rules/lifecycle/start-subscribers.ts";
export { isCallKeyReusable } from "./rules/lifecycle/submit.ts";
export {
  findPauseRules,
  heldSlotBuckets,
  isAnyWaitingForSlot,
  isRateLimitedOrPaused,
  pendingInFlightCounts,
} from "./rules/limits/limit-buckets.ts";
export {
  bucketName,
  bucketOfRule,
  findBucketRule,
  UNSCOPED_BUCKET,
  handlerToScopeBucket,
  inFlightLimitBucket,
  isInFlightBucket,
} from "./rules/limits/limit-rules.ts";
export { heldInFlightBuckets, uncountedInFlightSlot } from "./rules/limits/in-flight-slots.ts";
export { estimateQueueWait, type QueueWaitEstimate } from "./rules/limits/queue-wait-estimate.ts";
export { isUnackedRemoteCall } from "./rules/partitions/remote-tasks.ts";
export { diffStateKeys, digestStateKeys, digestStateValue } from "./rules/restarts/state-validation.ts";
export { canNewCallReplaceFailure } from "./rules/restarts/failure-retention.ts";
export {
  currentRestartOrSelf,
  findSuccessorRestartId,
  findSupersedingRestartId,
  firstOfRestarts,
  followRestarts,
  isAbortedRestart,
  latestRestartId,
  newestContinuation,
  newestSuccessor,
  originalOfRestart,
  restartOriginal,
} from "./rules/restarts/restart-chain.ts";
export {
  restartCallIdentity,
  inheritedStepKeys,
  firstAwakeableIndex,
  restartSpecificIds,
  stableCallFingerprint,
  structCallFingerprint,
} from "./rules/restarts/restart-keys-and-lineage.ts";
export {
  coveredSchedulePeriods,
  hasOccurrenceRun,
  queuedOccurrencePeriods,
} from "./rules/schedules/occurrence-run-periods.ts";
export { buildScheduleRunProfile } from "./rules/schedules/schedule-backfill-signature.ts";
export { newScheduleRow, scheduleSettings } from "./rules/schedules/schedules.ts";
export { remoteOwnerOfStream, findStreamRef } from "./rules/streams/cross-partition-streams.ts";
export {
  objectLists,
  readListItems,
  replayLoadBytes,
  withListReadItems,
} from "./rules/streams/state-lists.ts";
export { isStreamEvictable, isStreamTrimOverdue, streamOutcome } from "./rules/streams/streams.ts";
export type {
  ScheduleRunPeriod,
  DueOccurrence,
  RunSkipReason,
  PlannedOccurrence,
  ScheduleChange,
  ScheduleHistoryRow,
  BackfillProfile,
  ScheduleRow,
  DueOccurrences,
  ScheduleTiming,
} from "./schedule-rows.ts";
export { sequencePageEntries } from "./stream-list-page.ts";
export type { ListRow, StreamPageEntry, StreamRow, WrittenStreamRef } from "./stream-list-rows.ts";
export {
  type ApplySettings,
  defaultApplySettings,
  INVOCATION_EVENTS_MAX,
  LIMIT_RULES_MAX,
  RETENTION_NAMES,
  SCHEDULE_HISTORY_MAX,
  SCHEDULE_ACTIVE_MAX,
} from "./settings.ts";
export { hasObjectState } from "./rules/core/state-versions.ts";
export { type ApplyResult, StateMachine } from "./state-machine.ts";
export {
  EVENT_POSITIONS_PER_MS,
  eventRowKey,
  EXPIRED_EVENT_PREFIX,
  splitTopicKey,
  topicKey,
} from "./tables/event-tables.ts";
export { toIndexedColumns } from "./tables/invocation-table.ts";
export type { InvocationSearchRow } from "./tables/packed-writes.ts";
export { idAliasKey } from "./tables/partition-tables.ts";
export {
  listRowKey,
  oldestOffset,
  splitStreamKey,
  streamKey,
  streamOrListPageKey,
} from "./tables/stream-list-tables.ts";
export type { RoutingFacts, TriggerStop } from "./routing-rows.ts";
export {
  isSameTrigger,
  renamesAfter,
  retirementsAfter,
  stopsAfter,
} from "./rules/deployments/routing-facts.ts";
export {
  activeManifests,
  declaresTrigger,
  isSameHandler,
  otherHandlerNames,
  routeServices,
  type RoutableDeployment,
  type ServiceRoute,
} from "./tables/service-routing.ts";
export { indexSubscribers } from "./tables/configuration-indexes.ts";
export { type StoreReader, scanInPages } from "./tables/table.ts";
export {
  documentRowKey,
  SERVICE_RULE_ROOT,
  inboxKey,
  type JournalEntrySlice,
  objectRowKey,
  type ObjectRef,
  SCOPES_BUCKET,
  type ServiceEntry,
  splitObjectRowKey,
  Tables,
  timerDueAt,
  toObjectRowKey,
} from "./tables/tables.ts";
export { currentWaitReason, deriveWaitReason } from "./tables/wait-reason.ts";
export { getTag, hasTags, splitTag, type Tags, type TagValueDistribution } from "@holdfast/protocol";
