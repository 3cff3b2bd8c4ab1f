/**
 * The settings that the state machine depends on. Everything that influences a state change must be in the log, so the
 * "engine-started" record carries these values and they are stored with the tables. A replay uses the values that were in
 * effect when a record was first applied, regardless of the current configuration.
 */
import { mapEachDurationOption, type HandlerDurationOptions, type RetryPolicy } from "@holdfast/protocol";

import { STATE_MACHINE_VERSION } from "./versions.ts";

export const RETENTION_NAMES = [
  "journalRetentionMs",
  "idempotencyRetentionMs",
  "workflowRetentionMs",
] as const;
export type RetentionName = (typeof RETENTION_NAMES)[number];

/** The durations and the retry policy are defaults, used if neither the handler nor the service sets its own. */
export type ApplySettings = HandlerDurationOptions & {
  readonly retryPolicy: RetryPolicy;
  /** The retention periods that the operator has set, even if to their default values. See `restarts/failure-retention.ts`. */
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
  /** How far back a restore may go, in milliseconds. 0 turns the protection off. Read it with `activeRestoreWindowMs`. */
  readonly restoreWindowMs?: number;
  /** The number of invocations that one record processes for a large operation. See `core/work-budget.ts`. */
  readonly sliceSize: number;
  /** The maximum number of concurrent attempts. See `dispatch/backlog.ts`. */
  readonly attemptsMax: number;
  /** The number of rejected invocations at which a deployment's circuit breaker trips. See `deployments/circuit-breaker.ts`. */
  readonly rejectionsMax: number;
  /**
   * The highest Restate service protocol version used for new invocations. Absent in records from older servers, which chose
   * a version for each attempt. Replaying those records preserves that behavior and does not pin a version.
   */
  readonly restateVersionMax: number;
  /** Selects the behaviors in `versions.ts`. Absent in records from first-edition servers. */
  readonly edition: number;
};

/** Highest Restate protocol version of servers that predate the `restateVersionMax` setting. */
export const LEGACY_RESTATE_VERSION_MAX = 6;

export const defaultApplySettings: Required<ApplySettings> = {
  retryPolicy: {
    initialIntervalMs: 500,
    factor: 2,
    maxIntervalMs: 60_000,
    maxAttempts: 70,
    onMaxAttempts: "pause",
  },
  ...mapEachDurationOption(({ defaultMs }) => defaultMs),
  explicitRetentions: [],
  journalEntriesMax: 1_000_000,
  journalBytesMax: 1024 * 1024 * 1024,
  stateValueBytesMax: 32 * 1024 * 1024,
  stateBytesMax: 256 * 1024 * 1024,
  inboxMax: 1_000_000,
  streamRetentionMs: 24 * 3_600_000,
  streamBytesMax: 32 * 1024 * 1024,
  eventRetentionMs: 7 * 24 * 3_600_000,
  restoreWindowMs: 0,
  sliceSize: 100,
  attemptsMax: 100_000,
  rejectionsMax: 10,
  restateVersionMax: 7,
  edition: STATE_MACHINE_VERSION,
};

/**
 * The settings for records that precede the first "engine-started" record, such as an embedded engine's registration. Their edition
 * never changes, because members of different versions must compute the same result.
 */
export const initialApplySettings: ApplySettings = { ...defaultApplySettings, edition: 9 };

/** How long a failure stays restartable if no retention period is set. Stored logs depend on this value. */
export const FAILURE_RETENTION_MS = 7 * 24 * 3_600_000;

/**
 * How long to extend the retention of an expired invocation whose awakeables are still forwarded to its restart. The
 * extension is repeated each time the retention ends.
 */
export const FORWARDING_CALL_RETENTION_MS = 24 * 3_600_000;

/**
 * The maximum length of the key and the idempotency key in a handler's call, in characters. Keys are copied into every list,
 * index and message.
 */
export const CALL_KEY_LENGTH_MAX = 65_536;

/**
 * The time for which a cancelled handler is assumed to be cleaning up, in milliseconds. After this period, the handler is
 * considered to be cleaning up only while a step or call that it started after the cancellation is in flight.
 */
export const CANCEL_CLEANUP_MS = 3_600_000;

/** The number of events kept per invocation, for operators. Older events are dropped. */
export const INVOCATION_EVENTS_MAX = 20;

/** The number of breaks (periods without an attempt) kept per invocation. */
export const IDLE_PERIODS_MAX = 40;

/**
 * The maximum number of consecutive retries and resumptions that a queue starts while a new call is waiting in it. Stored
 * logs depend on this value.
 */
export const CONSECUTIVE_RESUMES_MAX = 4;

/** The number of closed buckets that can be skipped for one unit of a record's budget. Stored logs depend on this value. */
export const BUCKET_SKIPS_PER_WORK_UNIT = 10;

/** The maximum number of limit rules. They are stored in one row, which is rewritten in full on every change. */
export const LIMIT_RULES_MAX = 10_000;

/**
 * The maximum number of invocations that deadlock detection visits. If the limit is reached, the search stops and the call
 * is treated as not deadlocked.
 */
export const DEADLOCK_SEARCH_MAX = 10_000;
/** The maximum number of invocations named in a deadlock message. */
export const DEADLOCK_MESSAGE_NAMES_MAX = 8;

/**
 * Limits on the release history: releases per service, routing changes per service, and handlers with outcome counts per
 * release.
 */
export const RELEASES_PER_SERVICE_MAX = 50;
export const RELEASE_SWITCHES_MAX = 100;
export const RELEASE_HANDLERS_MAX = 100;
/** The number of successes after which a handler's `opening` snapshot of its outcome counts on a release is frozen. */
export const RELEASE_BASELINE_SUCCESSES = 100;

/** The number of entries in a schedule's history. The keys of their rows depend on this value. */
export const SCHEDULE_HISTORY_MAX = 100;
/** The maximum number of periods that a schedule stores to track which occurrences ran. */
export const SCHEDULE_PERIODS_MAX = 100;
/**
 * The maximum number of in-flight runs per schedule. The same limit applies separately to waiting runs. Backfills have their
 * own allowance of the same size. The schedule's row lists all of these runs.
 */
export const SCHEDULE_ACTIVE_MAX = 1_000;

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
export const EVENT_BATCH_BYTES_MAX = 4 * 1024 * 1024;

/** The size at which the outbox for another partition stops accepting new work. */
export const PARTITION_OUTBOX_MESSAGES_MAX = 100_000;
export const PARTITION_OUTBOX_BYTES_MAX = 256 * 1024 * 1024;
/** The size of the replies at which a `receive` record stops applying messages. */
export const RECEIVE_REPLY_BUDGET_BYTES = 16 * 1024 * 1024;
