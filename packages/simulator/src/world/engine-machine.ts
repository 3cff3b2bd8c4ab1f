/** The machine that the engine runs on: the state that outlives its process, its latencies and its faults. */

import type { EndpointManifest } from "@holdfast/protocol";
import type { MemoryStoreData } from "@holdfast/storage";

import { type FaultDisk } from "../../../storage/src/log/testing/fault-disk.ts";
import type { Random } from "../random.ts";
import type { Network } from "./network.ts";
import type { PartitionMember } from "./partitions/partition-network.ts";
import type { WallClock } from "./process-clock.ts";
import type { Scheduler } from "./scheduler.ts";
import type { Tuning } from "./tuning.ts";

export type EngineMachine = {
  readonly scheduler: Scheduler;
  readonly network: Network;
  readonly wall: Pick<WallClock, "now">;
  readonly disk: FaultDisk;
  readonly storeMemory: MemoryStoreData;
  readonly random: Random;
  readonly tuning: Tuning;
  /** Set if the engine is one partition of several. */
  readonly partition: PartitionMember | undefined;
  /** Functions that return the duration of the next operation. */
  readonly latency: { readonly diskMs: () => number; readonly commitMs: () => number };
  /** Returns true if the store's next commit should fail with a full disk. */
  readonly failCommit: () => boolean;
  readonly discover: (url: string) => Promise<EndpointManifest>;
};
