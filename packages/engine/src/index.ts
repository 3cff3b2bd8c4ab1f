export { AssertionFailedError, assert, must, unreachable } from "./assert.ts";
export { checkLinks, linkEndsOf, type LinkEnds } from "./check/check-links.ts";
export { checkTables, type TableProblem, type TableReport } from "./check/check-tables.ts";
export { BinaryReader, BinaryWriter, DecodeError } from "./codec/binary.ts";
export { decodeInvocation } from "./codec/invocation-codec.ts";
export { chunkKey, entriesFromEnd } from "./codec/journal-codec.ts";
export { decodeRecords, encodeRecord, RecordVersionError } from "./codec/record-codec.ts";
export type {
  AbortAttemptEffect,
  AckRunEffect,
  ClearTimerEffect,
  CompletedEffect,
  DeliverEffect,
  Effect,
  Outcome,
  OutcomeDetail,
  SetTimerEffect,
  StartAttemptEffect,
} from "./effect.ts";
export {
  fingerprintOf,
  neutralFingerprintOf,
  ownIdsOf,
  heirOf,
  isAbortedRestart,
  keptKeysOf,
  restartOf,
  successorOf,
} from "./rules/identity.ts";
export { refuseOutcomes } from "./records/record-outcome.ts";
export { NEXT_RUN_PROMISE, reservationOf } from "./rules/next-run.ts";
export { changedState, digestOf, digestOfKeys } from "./rules/expected-state.ts";
export type { ExpectedState, InheritedState, KeptWrite } from "./inheritance-rows.ts";
export { hashBytes, hashText, randomSeedOf } from "./hash.ts";
export { cacheDigest, digestInput, type DigestRequest, type InputDigest } from "./rules/input-digest.ts";
export { hashJson, isHashOf } from "./json-hash.ts";
export {
  defaultFoldSettings,
  EVENTS_MAX,
  LIMIT_RULES_MAX,
  RETENTION_NAMES,
  type FoldSettings,
} from "./limits.ts";
export { Partition, type Applied } from "./apply.ts";
export { holdsCancel, isCancel } from "./rules/cancel-signal.ts";
export { failuresIn } from "./rules/step-cause.ts";
export { isUndoing, isUndoOf, openSteps } from "./rules/journal-limits.ts";
export { ENGINE_CRASHED, ENGINE_RESTARTED } from "./rules/attempt-end.ts";
export { declaredPromises } from "./records/complete-promise.ts";
export { failureHandlerId, isUnsupportedFailureHandler } from "./rules/failure-handlers.ts";
export { endedByRequest, hasFailedPermanently, hasTimedOut } from "./rules/ended-by-request.ts";
export { hasReleasedKey } from "./rules/failure-retention.ts";
export {
  failureGroupOf,
  failureSeen,
  mayHaveFailed,
  newestFailure,
  type FailureSeen,
} from "./rules/failures.ts";
export { runOf } from "./rules/promises.ts";
export { isKeyFree } from "./rules/submit.ts";
export { hasBegun } from "./rules/unclaimed-promises.ts";
export type { FoldWatcher } from "./rules/fold.ts";
export { needsLock, usesHoldfastSdk, waitsFor } from "./rules/wait-search.ts";
export { hasWaiter } from "./rules/waiters.ts";
export { isUnconfirmed } from "./rules/remote-tasks.ts";
export type { BreakDeadlockRecord } from "./record.ts";
export { deadlockFailure, occupiesAwaitedSlot, type SearchBudget } from "./rules/deadlock.ts";
export { groupKeyOf } from "./rules/call-groups.ts";
export { isAnyWaitingForSlot, isMetered, pausesOf, slotsOf } from "./rules/limit-buckets.ts";
export { isInBacklog, nextRetryOf, waitingForCapacity } from "./rules/backlog.ts";
export { DEPLOYMENT_BUSY, DEPLOYMENT_UNAVAILABLE, SESSION_CLOSED, throttleOf } from "./rules/breaker.ts";
export { isUnreached, START_REJECTED } from "./rules/unreached.ts";
export { pendingCounts } from "./rules/limit-reports.ts";
export type { CountRunningRecord } from "./permit-rows.ts";
export { limitWaitOf, type LimitWait } from "./rules/limit-places.ts";
export { bucketName, bucketOfRule, NO_SCOPE, ruleFor, scopeBucketFor } from "./rules/limit-rules.ts";
export { keptUnclaimedUntil } from "./rules/unclaimed-promises.ts";
export type {
  ActionFieldTypes,
  ActionRecord,
  ActionRecords,
  CarryOver,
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
export { deploymentAt, refuseDeployment } from "./rules/deployments.ts";
export { hasSameServices, releaseHistory, releaseOn, reportsOtherRelease } from "./rules/releases.ts";
export type { HandlerOutcomes, OutcomeCounts, ReleaseHistoryRow, StoredRelease } from "./release-rows.ts";
export { previewRecord } from "./records/actions.ts";
export {
  ACTION_KINDS,
  ACTION_RECORDS,
  actionFieldsOf,
  actionRecord,
  isActionRecord,
  isConfigurationRecord,
} from "./record.ts";
export { checkedJournal, isBeingStopped, refuseRestart } from "./records/restart.ts";
export { keepsOnlyInput, keptJournal, withCallees, type Kept } from "./records/restart-journal.ts";
export { finish, ROW_COST, type Work } from "./rules/work.ts";
export { canWaitAgain } from "./records/restart-waits.ts";
export { IN_PROCESS_SCHEME } from "./rows.ts";
export { refuseUnseeded, usesRestateSdk } from "./rules/restate.ts";
export type {
  AwaitingSet,
  Break,
  DeploymentRow,
  HandlerSettings,
  CallExtras,
  Inheritance,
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
  RuleContent,
  ServiceOverrides,
  Target,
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
  objectKeyOf,
  splitObjectKey,
  Tables,
  type JournalPart,
  timerDue,
  type ObjectName,
  type ServiceRow,
} from "./tables/tables.ts";
export { columnsOf } from "./tables/invocation-table.ts";
export { presentReason, reasonOf } from "./tables/wait-reason.ts";
export { tellOfPassed } from "./rules/passed-entries.ts";
export { trialStart } from "./rules/attempt-start.ts";
export { tellOfSchemas } from "./rules/schema-stamp.ts";
export { isInputRefusal } from "./rules/refused-input.ts";
export { SCHEDULE_ENTRIES_MAX, SCHEDULE_RUNS_MAX } from "./limits.ts";
export { updatedSet } from "./records/change-schedule.ts";
export { keyOfRun } from "./records/schedules-due.ts";
export { coveredPeriods, isCovered, waitingPeriods } from "./rules/schedule-coverage.ts";
export { profileOf } from "./rules/schedule-profile.ts";
export { newScheduleRow, settingsOfSchedule } from "./rules/schedules.ts";
export type {
  CoveredPeriod,
  DueTime,
  NotRun,
  PlannedTime,
  ScheduleChange,
  ScheduleEntryRow,
  ScheduleProfile,
  ScheduleRow,
  ScheduleTick,
  ScheduleTiming,
} from "./schedule-rows.ts";
export { hasTags, splitTag, tagOf, type Tags, type TagValues } from "@holdfast/protocol";
export { budgetOf } from "./rules/slices.ts";
export type { CancelKey, Cutoff } from "./cancel-key.ts";
export type { BatchRow, Predecessor, NewEvent, Recipient } from "./event-rows.ts";
export { eventInput } from "./rules/event-starts.ts";
export type { StreamWrittenEffect } from "./effect.ts";
export type { EmitEventRecord } from "./record.ts";
export { retainedEvent, type EventReader } from "./rules/event-waits.ts";
export { listsOf, readListItems, replayBytes, withListItems } from "./rules/lists.ts";
export { eventIdKey } from "./tables/event-tables.ts";
export { placeOfStream, remoteOwnerOfStream, writtenStream } from "./rules/remote-streams.ts";
export { isEvictable, isOverdue, streamOutcome } from "./rules/streams.ts";
export type { TrimStreamsRecord } from "./record.ts";
export { pageEntries } from "./page-row.ts";
export type { ListRow, SequenceEntry, StreamRow, WrittenStream } from "./sequence-rows.ts";
export {
  eventKey,
  EXPIRED_EVENTS,
  POSITIONS_PER_MS,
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
export { hasReceived, knownRecipients } from "./records/redeliver-event.ts";
export { offsetAfter } from "./rules/event-topics.ts";
export { firstOffset, splitStreamKey, streamKey } from "./tables/sequence-tables.ts";
export { decodePartitionMessage, sentAtOf } from "./codec/partition-codec.ts";
export type { SendMessagesEffect } from "./effect.ts";
export type { PartitionMessage, ReceivedMessage, ReceiveRecord } from "./partition-rows.ts";
export {
  COORDINATOR,
  evenLayout,
  idNextTo,
  moveIntoPartition,
  partitionOfId,
  partitionOfPlace,
  PARTITIONS_MAX,
  placedId,
  placeOf,
  type Layout,
  type PlacedCall,
  type Placement,
} from "./placement.ts";
export { placeOfCall } from "./rules/call-placement.ts";
export { aliasKey } from "./tables/partition-tables.ts";
export { refuseUnconfirmed } from "./rules/late-replies.ts";
export { isWaitingForCallees } from "./rules/ending-state.ts";
export { breakingChangesOf } from "./records/register-deployment.ts";
export { subscribersOf } from "./tables/subscribers.ts";
