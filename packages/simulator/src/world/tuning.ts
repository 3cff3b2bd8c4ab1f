/**
 * The product settings that are randomized for each seed. Most limits are far smaller than in production, so that rare
 * events become frequent: segment rollovers, checkpoints, evictions, exhausted counters and full queues.
 */

import { defaultApplySettings, type ApplySettings } from "@holdfast/engine";
import { INITIAL_SESSION_CREDIT_BYTES } from "@holdfast/protocol";
import {
  defaultEngineLimits,
  type EngineLimits,
  type CheckpointThresholds,
} from "@holdfast/server/internals";

import type { Random } from "../random.ts";

export type Tuning = {
  readonly segmentBytes: number;
  /** The granularity at which a power failure can tear a write. */
  readonly sectorBytes: number;
  /** The maximum number of bytes that the disk accepts in one write. */
  readonly writeBytesMax: number;
  /** The number of sessions after which a connection is replaced. */
  readonly sessionNumberMax: number;
  /** The number of bytes that a session may have in flight in each direction. */
  readonly creditBytes: number;
  /** The maximum number of concurrent attempts in one handler process. */
  readonly sessionsMax: number;
  /** If set, handlers are told how far earlier attempts got, as they are in production. */
  readonly takesPassed?: true;
  /** If set, the deployments include the subscribers, and the invariants of streams, lists and events are checked. */
  readonly hasStreams?: true;
  /** The number of handler processes at each address. Defaults to 1. */
  readonly replicas?: number;
  readonly retentionIntervalMs: number;
  readonly fold: ApplySettings;
  readonly limits: EngineLimits;
  readonly checkpoints: CheckpointThresholds;
  /** The maximum durations of a disk write with its sync (`diskMs`) and of a store commit (`commitMs`). */
  readonly diskMs: number;
  readonly commitMs: number;
  readonly networkMs: number;
  readonly cutChance: number;
  /** If set, several servers share a log. By default, a single server has its own log. */
  readonly cluster?: ClusterTuning;
  /** If set, several partitions run, each with its own log. */
  readonly partitions?: PartitionTuning;
};

export type PartitionTuning = {
  /** The clock offset of each partition. */
  readonly aheadMs: readonly number[];
  /** The number of partitions before a `grow` fault. By default, all partitions exist from the start. */
  readonly initial?: number;
  readonly pinned: readonly string[];
  /** The maximum delay of a batch of messages or of an acknowledgement. */
  readonly linkMs: number;
  /** True if no operator or limit interferes with the programs, so that their outcomes can be predicted. */
  readonly isPredictable: boolean;
};

export type ClusterTuning = {
  readonly servers: number;
  /** The clock offset of each server. */
  readonly aheadMs: readonly number[];
  /** How long the leader may be silent before another server takes over. */
  readonly takeOverMs: number;
  /** The maximum delay of a request to the log system or of its response. */
  readonly logMs: number;
  /** The number of entries between two shared checkpoints. */
  readonly checkpointEntries: number;
};

export const SMALL_JOURNAL_ENTRIES = 40;
/** How long a graceful shutdown waits for running steps. Some steps take longer than this. */
export const DRAIN_MS = 2_000;

/** The default settings without circuit breakers, which the reference model lacks. The theme `backlog` tests them. */
export const MODELED_SETTINGS: ApplySettings = {
  ...defaultApplySettings,
  rejectionsMax: Number.MAX_SAFE_INTEGER,
};

const KIB = 1024;
const HOUR = 3_600_000;
const DAY = 24 * HOUR;

export function drawTuning(random: Random): Tuning {
  const rarely = (usual: number, small: number, p = 0.25): number => (random.chance(p) ? small : usual);
  return {
    segmentBytes: random.pick([4 * KIB, 16 * KIB, 64 * KIB, 256 * KIB]),
    sectorBytes: random.pick([512, 4 * KIB]),
    writeBytesMax: rarely(Number.MAX_SAFE_INTEGER, random.pick([64, 512, 1_000])),
    sessionNumberMax: rarely(2 ** 32 - 1, random.between(2, 20)),
    creditBytes: rarely(INITIAL_SESSION_CREDIT_BYTES, random.pick([200, 1_000, 8 * KIB]), 0.3),
    sessionsMax: rarely(10_000, random.between(2, 6)),
    retentionIntervalMs: random.pick([10 * 60_000, HOUR]),
    fold: {
      ...MODELED_SETTINGS,
      retryPolicy: {
        initialIntervalMs: random.pick([50, 500, 5_000]),
        factor: random.pick([1, 2, 10]),
        maxIntervalMs: random.pick([5_000, 60_000, HOUR]),
        maxAttempts: random.pick([4, 10, 70]),
        onMaxAttempts: "pause",
      },
      inactivityTimeoutMs: random.pick([100, 2_000, 60_000]),
      abortTimeoutMs: random.pick([30_000, 600_000]),
      journalRetentionMs: random.pick([0, HOUR, DAY]),
      idempotencyRetentionMs: random.pick([HOUR, DAY, 30 * DAY]),
      workflowRetentionMs: random.pick([HOUR, DAY, 30 * DAY]),
      journalEntriesMax: random.fork("journal").chance(0.15)
        ? SMALL_JOURNAL_ENTRIES
        : defaultApplySettings.journalEntriesMax,
      inboxMax: rarely(defaultApplySettings.inboxMax, random.between(1, 3), 0.3),
    },
    limits: {
      ...defaultEngineLimits,
      batchBytesMax: random.pick([256, 2 * KIB, 1024 * KIB]),
      pendingBytesMax: rarely(64 * 1024 * KIB, random.pick([2 * KIB, 16 * KIB]), 0.15),
      messageBytesMax: 1024 * KIB,
      attemptsMax: rarely(100_000, random.between(1, 4)),
    },
    checkpoints: {
      dirtyRows: random.pick([1, 5, 50, 20_000]),
      logBytes: random.pick([512, 8 * KIB, 32 * 1024 * KIB]),
      intervalMs: random.pick([100, 2_000, 10_000, HOUR]),
    },
    diskMs: random.pick([0.2, 2, 20]),
    commitMs: random.pick([1, 20, 500]),
    networkMs: random.pick([0.1, 2, 50]),
    cutChance: random.pick([0, 0.1, 0.7]),
    replicas: rarely(1, 2, 0.3),
  };
}
