/** The parts of partitioning that the `holdfast` command needs even with one partition. This is not a public API. */
export { hasPartitions } from "./server/stored-layout.ts";
export { PartitionStartError } from "./supervisor/partition-start-error.ts";
