/** Chooses the backend on which a release runs every kind of partition fault. */
import { HOLDFAST_VERSION } from "@holdfast/protocol";

import type { Experiment } from "../experiment.ts";
import { partitions, partitionsOnMysql, partitionsOnNats } from "../experiments/partitioned-clusters.ts";

const ROTATION = [partitions, partitionsOnMysql, partitionsOnNats];
/** The first rounds kill a leader, freeze a leader, and kill a server. */
const BRIEF_ROUNDS = 3;

/**
 * Returns the rounds for `testShortRun`. One backend has no limit at full depth, so it runs one round of each kind. The backend
 * changes with each minor version.
 */
export function partitionRounds(
  experiment: Experiment,
  version: string = HOLDFAST_VERSION,
): { readonly sample: number; readonly full?: number } {
  const [major = 0, minor = 0] = version.split(".").map(Number);
  const isChosen = experiment === ROTATION[(major + minor) % ROTATION.length];
  return isChosen ? { sample: BRIEF_ROUNDS } : { sample: BRIEF_ROUNDS, full: BRIEF_ROUNDS };
}
