/** Lists all experiments, in the order in which they are run and reported. */
import type { Experiment } from "./experiment.ts";
import { bitFlips } from "./experiments/bit-flips.ts";
import { clockJumps } from "./experiments/clock-jumps.ts";
import { clusters, clustersOnMariadb, clustersOnMysql, clustersOnNats } from "./experiments/clusters.ts";
import { failingSyncs } from "./experiments/failing-syncs.ts";
import { freezes } from "./experiments/freezes.ts";
import { fullDisks } from "./experiments/full-disks.ts";
import { kills, killsOfApps } from "./experiments/kills.ts";
import { lyingHandlers } from "./experiments/lying-handlers.ts";
import {
  partitions,
  partitionsOnMariadb,
  partitionsOnMysql,
  partitionsOnNats,
} from "./experiments/partitioned-clusters.ts";
import { powerCuts } from "./experiments/power-cuts.ts";
import { rates } from "./experiments/rates.ts";
import { scarceDescriptors } from "./experiments/scarce-descriptors.ts";
import { scarceMemory } from "./experiments/scarce-memory.ts";
import { slowSyncs } from "./experiments/slow-syncs.ts";
import { streamKills, streamKillsOnSharedLog } from "./experiments/stream-kills.ts";
import { syscallKills } from "./experiments/syscall-kills.ts";

export const allExperiments: readonly Experiment[] = [
  kills,
  killsOfApps,
  freezes,
  syscallKills,
  powerCuts,
  failingSyncs,
  slowSyncs,
  fullDisks,
  bitFlips,
  clockJumps,
  scarceMemory,
  scarceDescriptors,
  lyingHandlers,
  rates,
  streamKills,
  streamKillsOnSharedLog,
  clusters,
  clustersOnMysql,
  clustersOnMariadb,
  clustersOnNats,
  partitions,
  partitionsOnMysql,
  partitionsOnMariadb,
  partitionsOnNats,
];
