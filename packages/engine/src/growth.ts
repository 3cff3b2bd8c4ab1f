/** Divides stopped partitions into more partitions. */
export { growPartitions, requireGrowth, type NewPartition, type OldPartition } from "./growth/grow.ts";
export { GrowthError } from "./growth/growth-error.ts";
