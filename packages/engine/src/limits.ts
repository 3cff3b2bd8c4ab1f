/**
 * The settings that the state machine depends on. Everything that influences a state change must be in the log, so the
 * "engine-started" record carries these values and they are stored with the tables. A replay uses the values that were in
 * effect when a record was first applied, regardless of the current configuration.
 */
import { eachDuration, type HandlerDurations, type RetryPolicy } from "@holdfast/protocol";

export const RETENTION_NAMES = [
  "journalRetentionMs",
  "idempotencyRetentionMs",
  "workflowRetentionMs",
] as const;
export type RetentionName = (typeof RETENTION_NAMES)[number];

/** The durations and the retry policy are defaults, used if neither the handler nor the service sets its own. */
export type FoldSettings = HandlerDurations & {
  readonly retryPolicy: RetryPolicy;
  /** The retention periods that the operator has set, even if to their default values. See `rules/failure-retention.ts`. */
  readonly explicitRetentions?: readonly RetentionName[];
  /**
   * The maximum number of entries in a journal. Exceeding it pauses the invocation, because replays would keep getting
   * slower.
   */
  readonly journalEntriesMax: number;
  /** The maximum size of a journal, in bytes. */
  readonly journalBytesMax: number;
  /** The maximum size of one state value, and of the whole state of one key, in bytes. */
  readonly stateValueBytesMax: number;
  readonly stateBytesMax: number;
  /** The maximum number of invocations that can wait for the lock of one object key. */
  readonly inboxMax: number;
  /** The defaults for how long a stream keeps an entry, in milliseconds, and for a stream's size, in bytes. */
  readonly streamRetentionMs?: number;
  readonly streamBytesMax?: number;
  /** How long an event is kept for later waits and for the detection of duplicates, in milliseconds. */
  readonly eventRetentionMs?: number;
  /** The number of invocations that one record processes for a large operation. See `rules/slices.ts`. */
  readonly sliceSize: number;
  /** The maximum number of concurrent attempts. See `rules/backlog.ts`. */
  readonly attemptsMax: number;
  /** The number of rejected invocations at which a deployment's circuit breaker trips. See `rules/breaker.ts`. */
  readonly rejectionsMax: number;
  /**
   * The highest Restate service protocol version used for new invocations. Absent in records from older servers, which chose
   * a version for each attempt. Replaying those records preserves that behavior and does not pin a version.
   */
  readonly restateVersionMax: number;
  /**
   * Incremented whenever the state machine's result for some record changes. Absent in records from first-edition servers.
   * Old records are applied by the old rules, because later records in their logs depend on the old result. The store format
   * and the shared-log edition are incremented at the same time, so that older programs reject the data before they modify
   * it.
   */
  readonly edition: number;
};

/**
 * Changes in the second edition:
 * - a call that completed before its first attempt frees its idempotency key;
 * - with Restate's SDKs, an idempotency key identifies the call regardless of its input;
 * - a promise may be settled late;
 * - a forced registration of an older deployment makes it the newest again.
 */
const SECOND_EDITION = 2;

/**
 * Changes in the third edition:
 * - whether a cancel propagates depends on the protocol of the invocation's attempts, not on its current deployment;
 * - a promise may be settled before its workflow starts, and expires if the workflow never starts;
 * - a registration that differs only in SDK or runtime is not a new deployment.
 */
const THIRD_EDITION = 3;

/**
 * Changes in the fourth edition:
 * - a workflow can be restarted;
 * - a restart also keeps commands that have no result, and waits for them again;
 * - a restarted caller joins the workflow that it had started earlier.
 */
const FOURTH_EDITION = 4;

/**
 * Changes in the fifth edition:
 * - a full journal still accepts the steps in flight, and has room for cleanup;
 * - a handler's call with an empty key fails, and a send with an empty key pauses the handler;
 * - a registration that differs only in its SDK's capabilities is not a new deployment;
 * - the input entry stores a stamp of the handler's schemas;
 * - a call whose input was rejected frees its key;
 * - a second cancel does not interrupt the cleanup after the first;
 * - an invocation with an idempotency key has its own seed;
 * - restarting a delayed send that never started keeps its start time;
 * - a handler's call with a key longer than `KEY_LENGTH_MAX` is rejected;
 * - the state machine looks up the run when a handler attaches to a workflow by key;
 * - the id of a workflow's next run can be reserved;
 * - a handler's call with an idempotency key hashes its input as JSON, not as bytes.
 */
const FIFTH_EDITION = 5;

/**
 * Changes in the sixth edition, by area.
 *
 * Admission:
 * - a delayed call that arrives after `debounceMax` starts a new series and does not supersede the waiting call;
 * - a replacement does not expire unless the call that it replaces could;
 * - new calls get a share of a queue that is filled with retries and resumptions;
 * - a call that leaves the queue of its scope without starting does not use up the scope's round-robin turn.
 *
 * Cancellation:
 * - if an attempt fails before it has seen a cancellation, the next attempt starts immediately.
 *
 * Failures:
 * - an attempt that ends with `INCOMPATIBLE_CODE` is recorded as `incompatible-code` instead of `handler-error`;
 * - the messages in `rules/stored-messages.ts` are reworded.
 *
 * Schedule occurrences:
 * - occurrences that are due when a schedule's timing changes, or when code stops declaring it, still get an outcome;
 * - a schedule records the periods in which it started runs or was undeclared, and leaves a profile when it is deleted;
 * - a backfill does not displace regular occurrences, and an outage does not make occurrences overlap;
 * - an occurrence that was due during a pause is skipped even if the schedule is resumed before it fires;
 * - `create` with `paused` pauses an existing schedule;
 * - a schedule that switches from `every` back to `cron` gets its time zone back.
 *
 * Releases:
 * - each service has a release history, with the outcomes of invocations on each release;
 * - after a workflow has become an object, removing a run preserves the lock, the inbox and the state of its key.
 */
const SIXTH_EDITION = 6;

/**
 * Changes in the seventh edition:
 * - cancelling a restart before its first attempt also cancels the callees that it is waiting for;
 * - a call that was issued before a cancellation, but is recorded after it, is cancelled too;
 * - a large cancellation, kill, completion or deadlock search continues in slices;
 * - an invocation stores the time of its cancellation, and the awaited delayed calls of each object are counted;
 * - a provisional suspension sets a timer that resumes the invocation;
 * - invocations wait in the backlog while the server is at `attemptsMax` or their deployment rejects attempts;
 * - each record has a budget of `sliceSize`, and larger operations continue in later records;
 * - an invocation whose journal was purged is not due again until its retention ends;
 * - a rule change reaches long queues in slices, and an invocation is checked against the current rules before it starts;
 * - handlers can use streams, lists and events;
 * - an engine can be one of several partitions.
 */
const SEVENTH_EDITION = 7;

/**
 * The eighth edition adds the rules for stopping work, which `docs/reference/stopping.md` specifies. It also retains failures
 * longer (`rules/failure-retention.ts`) and marks those that no handler received (`rules/unhandled-failures.ts`).
 */
const EIGHTH_EDITION = 8;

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

export function isSeventhEdition({ edition = 1 }: Partial<FoldSettings>): boolean {
  return edition >= SEVENTH_EDITION;
}

export function isEighthEdition({ edition = 1 }: Partial<FoldSettings>): boolean {
  return edition >= EIGHTH_EDITION;
}

/** Highest Restate protocol version of servers that predate the `restateVersionMax` setting. */
export const RESTATE_VERSION_FIRST_MAX = 6;

export const defaultFoldSettings: Required<FoldSettings> = {
  retryPolicy: {
    initialIntervalMs: 500,
    factor: 2,
    maxIntervalMs: 60_000,
    maxAttempts: 70,
    onMaxAttempts: "pause",
  },
  ...eachDuration(({ defaultMs }) => defaultMs),
  explicitRetentions: [],
  journalEntriesMax: 1_000_000,
  journalBytesMax: 1024 * 1024 * 1024,
  stateValueBytesMax: 32 * 1024 * 1024,
  stateBytesMax: 256 * 1024 * 1024,
  inboxMax: 1_000_000,
  streamRetentionMs: 24 * 3_600_000,
  streamBytesMax: 32 * 1024 * 1024,
  eventRetentionMs: 7 * 24 * 3_600_000,
  sliceSize: 100,
  attemptsMax: 100_000,
  rejectionsMax: 10,
  restateVersionMax: 7,
  edition: EIGHTH_EDITION,
};

/** How long a failure stays restartable if no retention period is set. Stored logs depend on this value. */
export const FAILURE_RETENTION_MS = 7 * 24 * 3_600_000;

/**
 * How long to extend the retention of an expired invocation whose awakeables are still forwarded to its restart. The
 * extension is repeated each time the retention ends.
 */
export const KEPT_FOR_HEIR_MS = 24 * 3_600_000;

/**
 * The maximum length of the key and the idempotency key in a handler's call, in characters. Keys are copied into every list,
 * index and message.
 */
export const KEY_LENGTH_MAX = 65_536;

/**
 * The time for which a cancelled handler is assumed to be cleaning up, in milliseconds. After this period, the handler is
 * considered to be cleaning up only while a step or call that it started after the cancellation is in flight.
 */
export const CLEAN_UP_MS = 3_600_000;

/** The number of events kept per invocation, for operators. Older events are dropped. */
export const EVENTS_MAX = 20;

/** The number of breaks (periods without an attempt) kept per invocation. */
export const BREAKS_MAX = 40;

/**
 * The maximum number of consecutive retries and resumptions that a queue starts while a new call is waiting in it. Stored
 * logs depend on this value.
 */
export const RESUME_STREAK_MAX = 4;

/** The number of closed buckets that can be skipped for one unit of a record's budget. Stored logs depend on this value. */
export const SKIPS_PER_UNIT = 10;

/** The maximum number of limit rules. They are stored in one row, which is rewritten in full on every change. */
export const LIMIT_RULES_MAX = 10_000;

/**
 * The maximum number of invocations that deadlock detection visits. If the limit is reached, the search stops and the call
 * is treated as not deadlocked.
 */
export const DEADLOCK_SEARCH_MAX = 10_000;
/** The maximum number of invocations named in a deadlock message. */
export const DEADLOCK_NAMES_MAX = 8;

/**
 * Limits on the release history: releases per service, routing changes per service, and handlers with outcome counts per
 * release.
 */
export const RELEASES_MAX = 50;
export const RELEASE_CHANGES_MAX = 100;
export const RELEASE_HANDLERS_MAX = 100;
/** The number of successes after which a handler's `opening` snapshot of its outcome counts on a release is frozen. */
export const OPENING_SUCCESSES = 100;

/** The number of entries in a schedule's history. The keys of their rows depend on this value. */
export const SCHEDULE_ENTRIES_MAX = 100;
/** The maximum number of periods that a schedule stores to track which occurrences ran. */
export const SCHEDULE_PERIODS_MAX = 100;
/**
 * The maximum number of in-flight runs per schedule. The same limit applies separately to waiting runs. Backfills have their
 * own allowance of the same size. The schedule's row lists all of these runs.
 */
export const SCHEDULE_RUNS_MAX = 1_000;

/** The record that completes an invocation appends to each of its streams, and a stream's row lists its in-flight writers. */
export const STREAMS_PER_INVOCATION_MAX = 100;
export const STREAM_WRITERS_MAX = 10_000;

export const LISTS_PER_KEY_MAX = 100;
export const LIST_ITEM_BYTES_MAX = 8 * 1024 * 1024;
/** The limits of one read, whose items are sent in one message. */
export const LIST_READ_BYTES_MAX = 16 * 1024 * 1024;
export const LIST_READ_ITEMS_MAX = 100_000;

/** The number of events with unstarted subscribers at which new events are rejected. */
export const PENDING_EVENTS_MAX = 10_000;
/** A batch starts early instead of exceeding this size, in bytes. */
export const BATCH_BYTES_MAX = 4 * 1024 * 1024;

/** The size at which the outbox for another partition stops accepting new work. */
export const OUTBOX_MESSAGES_MAX = 100_000;
export const OUTBOX_BYTES_MAX = 256 * 1024 * 1024;
/** The size of the replies at which a `receive` record stops applying messages. */
export const REPLY_BYTES_MAX = 16 * 1024 * 1024;
