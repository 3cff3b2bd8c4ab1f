/** The parts of a server with several partitions that the `holdfast` command needs. This is not a public API. */
export { runPartitionProcess } from "./supervisor/partition-process.ts";
export { hasPartitions } from "./server/stored-layout.ts";
export { PartitionStartError } from "./supervisor/supervised-partition.ts";
export { startSupervisor, type RunningSupervisor } from "./supervisor/supervisor.ts";
