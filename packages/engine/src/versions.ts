/** The versions of stored data, and the behaviors that each edition of the state machine introduced. */

/**
 * The newest data format. Increment it when the state machine's result for some record changes, or the tables, or the encoding of
 * rows or records. A program checks it first in a data directory. `docs/internals/decisions/checkpoint-store.md` describes each
 * format, and the rules for a new one.
 */
export const STORE_VERSION = 11;
/** The oldest format that this program can write. A cluster keeps its format until its upgrade is finished. */
export const STORE_VERSION_MIN = 10;
/** The newest edition of the state machine. */
export const STATE_MACHINE_VERSION: number = editionOfFormat(STORE_VERSION);
/** The newest encoding of a log record. See `codec/record-codec.ts`. */
export const RECORD_FORMAT_VERSION = 6;
/** Each entry of a shared log has such a number. A server does not apply entries with a higher one than this. */
export const SHARED_LOG_VERSION: number = sharedLogVersionOf(STORE_VERSION);

/** Since format 6, each format has one edition of the state machine, and one version of the shared log. */
export function editionOfFormat(format: number): number {
  return format - 1;
}

export function sharedLogVersionOf(format: number): number {
  return format - 4;
}

/** Returns the format in which this program writes the results of an edition. */
export function formatOfEdition(edition = 1): number {
  return Math.max(STORE_VERSION_MIN, edition + 1);
}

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

  /** With a restore window, invocations store their origin, and questions about lost commits. See `core/origins.ts`. */
  origins: 10,
  /** A failure records whether its original request received it. See `restarts/unhandled-failures.ts`. */
  failureReceipts: 10,
  /** A restart can change random values, and a manifest can declare the support for it. See `RestartInheritance.newSeeds`. */
  newSeeds: 10,
  /** A removed subscriber misses events even if the event has gained another subscriber. */
  missedDespiteNewSubscriber: 10,
  /** A bulk job can be a repair, and every member asks where a restart only warns. */
  repairs: 10,
  /** A restart stores which events may be responses to undone work. See `events/undone-events.ts`. */
  undoneEvents: 10,
  /** A failure keeps the signals that arrive before its restart. See `journal/late-signals.ts`. */
  lateSignals: 10,
  /** An operator's pause is recorded even if an error has already paused the invocation. */
  pauseAfterError: 10,
  /** A partition stores how recent the removed calls of each service are. See `lifecycle/removed-successes.ts`. */
  removedSuccesses: 10,
  /** A failed handler can make a compensating call while it waits for its cancelled callees. */
  earlyUndos: 10,
  /** A schedule stores the text of an input that has marks. See `StoredScheduleSettings`. */
  encodedScheduleInputs: 10,
  /** An operator can supply a step's result that the SDK has omitted. See `journal/supplied-results.ts`. */
  omittedResults: 10,
  /** A journal can have fetched reads, which older SDKs replay in a different order. See `state-snapshots.ts`. */
  fetchedReads: 10,
  /** An unsent attempt can return to the queue without a failure. See `ATTEMPT_WITHDRAWN`. */
  withdrawnAttempts: 10,
} as const;
export type GatedBehavior = keyof typeof BEHAVIORS;

/** Returns the first data format with the behavior. */
export function formatWith(name: GatedBehavior): number {
  return BEHAVIORS[name] + 1;
}

/** Old records are applied by the rules of their edition, because later records in their log depend on the old result. */
export function isBehaviorOn({ edition = 1 }: { readonly edition?: number }, name: GatedBehavior): boolean {
  // The first comparison keeps the lookup by name off the hot path.
  return edition === STATE_MACHINE_VERSION || edition >= BEHAVIORS[name];
}
