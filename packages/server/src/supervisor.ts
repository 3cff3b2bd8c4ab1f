/** The processes of a server with several partitions, for the `holdfast` command. This is not a public API. */
export { runPartitionProcess } from "./hosts/supervisor/partition-process.ts";
export { startSupervisor, type RunningSupervisor } from "./hosts/supervisor/supervisor.ts";
