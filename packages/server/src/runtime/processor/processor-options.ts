/** The options of a `PartitionProcessor`. */

import type { ApplySettings } from "@holdfast/engine";
import type { CheckpointStore, PartitionLog } from "@holdfast/storage";

import type { Clock } from "../../base/index.ts";
import type { CheckpointThresholds } from "./checkpointer.ts";
import type { CompletionWaiters } from "./completion-waiters.ts";
import type { CrashRules } from "./crash-suspects.ts";
import type { LocalDiskSpace } from "./disk-reserve.ts";

export type ProcessorOptions = {
  readonly clock: Clock;
  readonly log: PartitionLog;
  readonly store: CheckpointStore;
  readonly settings: ApplySettings;
  readonly checkpoints: CheckpointThresholds;
  /** A batch is closed early when it reaches this size. */
  readonly batchBytesMax: number;
  /** External proposals are rejected while more than this many bytes are accepted but not yet durable. */
  readonly pendingBytesMax: number;
  /** How to treat invocations that may have crashed the previous process. */
  readonly afterCrash: CrashRules;
  /** Reads the space on the disk that holds the log and the store. See `DiskReserve`. */
  readonly diskSpace?: () => LocalDiskSpace | undefined;
  readonly timerWindow?: number;
  /** Callers that were already waiting before this partition was opened. Defaults to none. */
  readonly completions?: CompletionWaiters;
  /** Called once if the partition cannot continue. The process must exit, or the embedding program must drop the engine. */
  readonly onFailed: (reason: Error) => void;
  /** Reports a problem that the engine handles automatically but that the operator should know about. */
  readonly onWarning: (message: string) => void;
};
