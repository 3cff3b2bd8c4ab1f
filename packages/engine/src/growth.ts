/** Divides stopped partitions into more partitions. */
export { dividePartitions, validateRepartition, type ReplayedPartition } from "./growth/divide-partitions.ts";
export { GrowthError } from "./growth/growth-error.ts";
export { REPARTITION_RETRY_HINT } from "./growth/quiesce.ts";
