/** The processes of a server with several partitions, for the `holdfast` command. This is not a public API. */
export { runPartitionProcess } from "./supervisor/partition-process.ts";
export { startSupervisor, type RunningSupervisor } from "./supervisor/supervisor.ts";
