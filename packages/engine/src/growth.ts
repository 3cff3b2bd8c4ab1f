/** Divides stopped partitions into more partitions. */
export { dividePartitions, validateGrowth, type ReplayedPartition } from "./growth/grow.ts";
export { GrowthError } from "./growth/growth-error.ts";
export { RUN_SERVER_HINT } from "./growth/settle.ts";
