/** The versions of stored data, and the behaviors that each edition of the state machine introduced. */

/**
 * Increment this whenever the state machine's result for some record changes. Also increment `STORE_VERSION` and
 * `SHARED_LOG_VERSION`, so that older programs reject the data before they modify it.
 */
export const STATE_MACHINE_VERSION = 9;
/**
 * The first thing that a program checks in a data directory. It also changes with the tables, and with the encoding of rows
 * or records. `docs/internals/decisions/checkpoint-store.md` describes each format.
 */
export const STORE_VERSION = 10;
/** The newest encoding of a log record. See `codec/record-codec.ts`. */
export const RECORD_FORMAT_VERSION = 6;
/** Each entry of a shared log has this number. A server does not apply entries with a higher one. */
export const SHARED_LOG_VERSION = 6;

/** The first edition with each behavior. Stored logs depend on the numbers, but not on the names. */
const BEHAVIORS = {
  forcedRegistrationReactivates: 2,
  restateKeyIgnoresInput: 2,
  restateLatePromises: 2,
  unstartedCallFreesKey: 2,

  cancelFollowsAttemptProtocol: 3,
  deleteUnusedPromises: 3,
  /** A promise may be settled before its workflow starts, and expires if the workflow never starts. */
  earlyPromises: 3,
  protectCurrentDeployment: 3,
  registrationIgnoresSdk: 3,
  restartEvent: 3,

  restartKeepsPendingCommands: 4,
  workflowRestart: 4,

  attachToCurrentRun: 5,
  /** An empty or overlong key fails a handler's call. In a send, it pauses the handler. */
  callKeyValidation: 5,
  declaredSchedules: 5,
  /** A full journal still accepts the steps in flight, and has capacity for cleanup. */
  journalMargin: 5,
  jsonInputHash: 5,
  nextRunReservation: 5,
  registrationIgnoresCapabilities: 5,
  rejectedInputFreesKey: 5,
  restartKeepsStartTime: 5,
  schemaStamps: 5,
  seedFromIdempotencyKey: 5,
  /** A second cancellation does not interrupt the cleanup after the first. */
  uninterruptedCleanup: 5,

  createPausesExistingSchedule: 6,
  debounceStartsNewSeries: 6,
  incompatibleCodeFailure: 6,
  /** Occurrences that are due when a schedule's timing changes still get an outcome. */
  keepDueOccurrences: 6,
  leavingKeepsRoundRobinPosition: 6,
  /** New calls get a share of a queue that is filled with retries and resumptions. */
  newCallsShareQueue: 6,
  releaseHistory: 6,
  /** A replacement does not expire unless the call that it replaces could. */
  replacementInheritsNoExpiry: 6,
  restoreScheduleZone: 6,
  retryAfterMissedCancel: 6,
  rewordedMessages: 6,
  /** After a workflow has become an object, removing a run preserves the lock, inbox and state of its key. */
  runRemovalPreservesObject: 6,
  /** A schedule records the periods in which it started runs or was undeclared. */
  schedulePeriods: 6,
  /** A backfill does not displace regular occurrences, and an outage does not make occurrences overlap. */
  scheduleRunKinds: 6,
  skipOccurrencesDuringPause: 6,

  /** Invocations wait while the server is at `attemptsMax` or their deployment rejects attempts. */
  backlog: 7,
  cancelCalleesOfUnstartedRestart: 7,
  /** An invocation stores the time and the number of its cancellations. */
  cancelTracking: 7,
  countAwaitedDelays: 7,
  deferExpiryAfterPurge: 7,
  provisionalSuspensionTimer: 7,
  /** Each record has a budget of `sliceSize`, and larger operations continue in later records. */
  slicedOperations: 7,
  slicedRuleChanges: 7,

  /** See `docs/reference/stopping.md`. */
  callOwnership: 8,
  cancelOnEvents: 8,
  carryOverInterruptions: 8,
  expiredEventMarkers: 8,
  isolateInvalidEvents: 8,
  longerFailureRetention: 8,
  missedEventTracking: 8,
  neutralDeadlockAdvice: 8,
  patchStateOfRemovedService: 8,
  registrationIgnoresNewerFlags: 8,
  registrationIgnoresSinceNames: 8,
  replaceDelayedCalls: 8,
  restartDeliversCancelOnce: 8,
  restartHoldsKey: 8,
  retainCalleesDuringRestartCopy: 8,
  signalsDuringRestartCopy: 8,
  streamsKeepFailedItems: 8,
  unhandledFailureMarkers: 8,
  /** An invocation counts as unstarted until an attempt reaches a handler. */
  unreachedAttempts: 8,

  /** The failure of a call whose callee continues records that its outcome is unknown. */
  detachedCallOutcome: 9,
  acceptanceNumbers: 9,
  /** An event also counts as missed if a release removed only some of its subscribers. */
  partlyMissedEvents: 9,
  /** Cancellations, idempotency keys and replacements reach a restart from the failed step. */
  continuations: 9,
  /** See `core/state-versions.ts`. */
  emptyObjectRemoval: 9,
  recordedEndings: 9,
  /** Inputs that differ only in zero or removed struct fields are equal. */
  structInputs: 9,
  /** Retirements, renames and stopped triggers are stored. */
  routingFacts: 9,
  registrationIgnoresState: 9,
  unstoredResultPause: 9,
} as const;
export type GatedBehavior = keyof typeof BEHAVIORS;

/** Old records are applied by the rules of their edition, because later records in their log depend on the old result. */
export function isBehaviorOn({ edition = 1 }: { readonly edition?: number }, name: GatedBehavior): boolean {
  // The first comparison keeps the lookup by name off the hot path.
  return edition === STATE_MACHINE_VERSION || edition >= BEHAVIORS[name];
}
