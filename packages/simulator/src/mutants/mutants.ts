/** The seeded bugs that test the simulator itself. Each is a mistake that a developer could plausibly make. */

import { OptionError } from "@holdfast/testkit";

import type { Mutant } from "./mutant.ts";
import { backlogMutants } from "./mutants-backlog.ts";
import { bucketMutants } from "./mutants-buckets.ts";
import { cancelMutants } from "./mutants-cancels.ts";
import { clusterMutants } from "./mutants-cluster.ts";
import { logMutants } from "./mutants-log.ts";
import { PARTITION_MUTANTS } from "./mutants-partitions.ts";
import { rateMutants } from "./mutants-rates.ts";
import { scheduleMutants } from "./mutants-schedules.ts";
import { sdkMutants } from "./mutants-sdk.ts";
import { serverMutants } from "./mutants-server.ts";
import { stateMachineMutants } from "./mutants-state-machine.ts";
import { STREAM_MUTANTS } from "./mutants-streams.ts";
import { TREE_MUTANTS } from "./mutants-trees.ts";

export const mutants: readonly Mutant[] = [
  ...logMutants,
  ...clusterMutants,
  ...serverMutants,
  ...stateMachineMutants,
  ...bucketMutants,
  ...rateMutants,
  ...scheduleMutants,
  ...sdkMutants,
  ...cancelMutants,
  ...TREE_MUTANTS,
  ...backlogMutants,
  ...STREAM_MUTANTS,
  ...PARTITION_MUTANTS,
];

export function mutantNamed(name: string): Mutant {
  const mutant = mutants.find((each) => each.name === name);
  if (mutant === undefined) throw new OptionError(`Unknown mutant "${name}"`);
  return mutant;
}
