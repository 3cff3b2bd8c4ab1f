/** Divides stopped partitions into more partitions. */
export { dividePartitions, requireGrowth, type ReplayedPartition } from "./growth/grow.ts";
export { GrowthError } from "./growth/growth-error.ts";
export { RUN_FIRST } from "./growth/settle.ts";
