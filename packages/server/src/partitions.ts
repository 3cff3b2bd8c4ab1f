/** The parts of partitioning that the `holdfast` command needs even with one partition. This is not a public API. */
export { hasPartitions, withStoredPartitionCount } from "./hosts/standalone/partition-layout.ts";
export { PartitionStartError } from "./hosts/supervisor/partition-start-error.ts";
