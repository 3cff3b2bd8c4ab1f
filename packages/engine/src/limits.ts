/**
 * The settings that the fold depends on. Everything that influences a state change must be in the log. So the record
 * "engine-started" carries these values, and they are kept with the tables: a replay uses the values of the first application,
 * whatever the configuration is today.
 */
import { eachDuration, type HandlerDurations, type RetryPolicy } from "@holdfast/protocol";

/** The durations and the retry policy are used if neither the handler nor the service has its own. */
export type FoldSettings = HandlerDurations & {
  readonly retryPolicy: RetryPolicy;
  /** Most entries in one journal. A longer one pauses the invocation, because replays would take longer and longer. */
  readonly journalEntriesMax: number;
  /** Largest journal, in bytes. */
  readonly journalBytesMax: number;
  /** Largest state value, and largest state of one key, in bytes. */
  readonly stateValueBytesMax: number;
  readonly stateBytesMax: number;
  /** Most invocations that wait for the lock of one object key. */
  readonly inboxMax: number;
  /**
   * Newest version of Restate's service protocol that is used for new invocations. Absent in the records of servers that chose a
   * version for each attempt: those records are applied as they were then, with no pinned version.
   */
  readonly restateVersionMax: number;
  /**
   * Raised whenever the fold's result for some record changes. Absent in the records of servers of the first edition. Their
   * records are applied by the old rules, because the later records in their logs depend on the old result. The format of the store
   * and the edition of shared logs are raised with it, so that older programs refuse the data before they touch it.
   */
  readonly edition: number;
};

/**
 * Changes of the second edition: a call that ended before its first attempt frees its idempotency key; with Restate's SDKs an
 * idempotency key identifies the call whatever its input; a promise may be settled late; a forced registration of an older
 * deployment makes it the newest again.
 */
const SECOND_EDITION = 2;

/**
 * Changes of the third edition: whether a cancel is passed on depends on the protocol of the invocation's attempts, not on its
 * present deployment; a promise may be settled before its workflow starts, and is not kept for ever if the workflow never does; a
 * registration that differs only in SDK or runtime is not a new deployment.
 */
const THIRD_EDITION = 3;

/**
 * Changes of the fourth edition: a workflow can be restarted; a restart also keeps commands without a result, and waits for them
 * again; a restarted caller joins the workflow that it had started before.
 */
const FOURTH_EDITION = 4;

/**
 * Changes of the fifth edition:
 * - a full journal takes the steps under way, and has room for a clean-up;
 * - a handler's call with an empty key fails, and such a send pauses it;
 * - a registration that differs only in what its SDK can do is not a new deployment;
 * - the input's entry keeps a stamp of the handler's schemas; a call whose input was refused frees its key;
 * - a second cancel does not interrupt the clean-up after the first;
 * - an invocation with an idempotency key has a seed of its own; the restart of a delayed send that never began keeps its time;
 * - a handler's call with a key beyond `KEY_LENGTH_MAX` is refused;
 * - the fold finds the run that a handler attaches to by a workflow's key; the id of the next run can be reserved;
 * - a handler's call with an idempotency key stores the hash of its input as JSON, not as bytes.
 */
const FIFTH_EDITION = 5;

/**
 * Changes of the sixth edition, by area.
 *
 * Admission:
 * - a delayed call that arrives after `debounceMax` starts a new series and does not supersede the waiting call;
 * - a replacement does not expire unless the call that it replaces could;
 * - new calls get a share of a queue that retries and resumptions fill;
 * - a call that leaves the queue of its scope without starting does not use up the scope's turn.
 *
 * Cancellation:
 * - an attempt that fails before it has seen a cancellation is followed by the next attempt immediately.
 *
 * Schedule occurrences:
 * - occurrences that are due when a schedule's timing changes, or when code stops declaring it, keep their claim to an outcome;
 * - a schedule records the periods in which it started runs or was undeclared, and leaves a profile when it is deleted;
 * - a backfill does not displace regular occurrences, and an outage does not make occurrences overlap;
 * - an occurrence that was due during a pause is skipped even if the schedule is resumed before it fires;
 * - `create` with `paused` pauses an existing schedule; a schedule that returns from `every` to `cron` gets its zone back.
 *
 * Releases:
 * - each service has a release history, with the outcomes of invocations on each release;
 * - after a workflow has become an object, the removal of a run leaves the lock, the inbox and the state of its key.
 */
const SIXTH_EDITION = 6;

export function isSecondEdition({ edition = 1 }: Partial<FoldSettings>): boolean {
  return edition >= SECOND_EDITION;
}

export function isThirdEdition({ edition = 1 }: Partial<FoldSettings>): boolean {
  return edition >= THIRD_EDITION;
}

export function isFourthEdition({ edition = 1 }: Partial<FoldSettings>): boolean {
  return edition >= FOURTH_EDITION;
}

export function isFifthEdition({ edition = 1 }: Partial<FoldSettings>): boolean {
  return edition >= FIFTH_EDITION;
}

export function isSixthEdition({ edition = 1 }: Partial<FoldSettings>): boolean {
  return edition >= SIXTH_EDITION;
}

/** Highest Restate protocol version of servers that predate the `restateVersionMax` setting. */
export const RESTATE_VERSION_FIRST_MAX = 6;

export const defaultFoldSettings: FoldSettings = {
  retryPolicy: {
    initialIntervalMs: 500,
    factor: 2,
    maxIntervalMs: 60_000,
    maxAttempts: 70,
    onMaxAttempts: "pause",
  },
  ...eachDuration(({ defaultMs }) => defaultMs),
  journalEntriesMax: 1_000_000,
  journalBytesMax: 1024 * 1024 * 1024,
  stateValueBytesMax: 32 * 1024 * 1024,
  stateBytesMax: 256 * 1024 * 1024,
  inboxMax: 1_000_000,
  restateVersionMax: 7,
  edition: SIXTH_EDITION,
};

/** How much longer an invocation is kept each time that its retention ends while its restart still takes its awakeables. */
export const KEPT_FOR_HEIR_MS = 24 * 3_600_000;

/** Longest key and idempotency key in a handler's call, in characters. Keys are copied into every list, index and message. */
export const KEY_LENGTH_MAX = 65_536;

/** From this long after a cancel, a handler that only sleeps or waits for an answer is not taken to be cleaning up any more. */
export const CLEAN_UP_MS = 3_600_000;

/** Number of events that are kept with an invocation, for operators. Older ones are dropped. */
export const EVENTS_MAX = 20;

/** Number of times without an attempt that are kept with an invocation. */
export const BREAKS_MAX = 40;

/** Most consecutive retries and resumptions that a queue starts while a new call waits in it. Stored logs depend on this value. */
export const RESUME_STREAK_MAX = 4;

/** Most limit rules. They are stored in one row, which is written whole with every change. */
export const LIMIT_RULES_MAX = 10_000;

/** Most invocations that the search for a deadlock visits. Beyond that it gives up, and the call waits. */
export const DEADLOCK_SEARCH_MAX = 10_000;
/** Most invocations that the message of a deadlock names. */
export const DEADLOCK_NAMES_MAX = 8;

/** Most releases and most changes in the history of a service, and most handlers whose outcomes a release counts. */
export const RELEASES_MAX = 50;
export const RELEASE_CHANGES_MAX = 100;
export const RELEASE_HANDLERS_MAX = 100;
/** Successes of a handler after which its opening counts on a release are final. */
export const OPENING_SUCCESSES = 100;

/** Entries in the history of a schedule. The keys of their rows depend on it. */
export const SCHEDULE_ENTRIES_MAX = 100;
/** Most periods in a schedule's record of the occurrences that ran. */
export const SCHEDULE_PERIODS_MAX = 100;
/** Most runs of one schedule in flight, and most that wait. Backfills have the same allowance again. The schedule's row lists them all. */
export const SCHEDULE_RUNS_MAX = 1_000;
