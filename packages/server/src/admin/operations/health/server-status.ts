/** Combines the health reports and the metrics of all partitions. Both report a partition that does not respond. */

import {
  type StorageUsage,
  type HealthInfo,
  type PartitionInfo,
  INVOCATION_STATUSES,
  type ServerCounts,
} from "@holdfast/protocol";

import { type MetricSample, toSample, type ServerProblem } from "../../../base/index.ts";
import { type Rpc, SHORT_RPC_TIMEOUT, type EngineAccess } from "../../../runtime/index.ts";
import { sumBy } from "../pagination/merge-pages.ts";

/** The health report of one partition, and the IDs of the deployments that it cannot reach. */
export type PartitionHealth = { readonly info: HealthInfo; readonly unreachable: readonly string[] };

export const HEALTH_RPC: Rpc<undefined, PartitionHealth> = { name: "admin.health" };
export const METRICS_RPC: Rpc<undefined, readonly MetricSample[]> = { name: "admin.samples" };

const UNAVAILABLE = "partition-unavailable";
/** Work between two partitions stalls while one of these problems lasts, so the server itself is degraded. */
const LINK_PROBLEMS = new Set(["partition-link-diverged", "partition-outbox-stuck"]);
const NO_POSITIONS = { appliedPosition: 0, durablePosition: 0, checkpointPosition: 0 };

/** `own` is the report of partition 0, which has the fields that concern the whole server. */
export async function gatherPartitionHealth(
  { partitions }: EngineAccess,
  own: HealthInfo,
): Promise<HealthInfo> {
  if (partitions === undefined) return own;
  const results = await partitions.callAll(HEALTH_RPC, undefined, SHORT_RPC_TIMEOUT);
  const reports = results.map((result) => (result.status === "fulfilled" ? result.value : undefined));
  const infos = reports.flatMap((report) => report?.info ?? []);
  const disks = infos.flatMap(({ disk }) => disk ?? []);
  const isWell = reports.every(
    (report) =>
      report?.info.status === "ok" && !report.info.problems.some(({ code }) => LINK_PROBLEMS.has(code)),
  );
  const disk = {
    usedBytes: sumBy(disks, ({ usedBytes }) => usedBytes),
    logBytes: sumBy(disks, ({ logBytes }) => logBytes),
    freeBytes: Math.min(...disks.map(({ freeBytes }) => freeBytes)),
  };
  return {
    ...own,
    status: isWell || own.status === "failed" ? own.status : "degraded",
    partitions: reports.map((report, id): PartitionInfo => ({
      status: "unavailable",
      ...NO_POSITIONS,
      ...report?.info.partitions[0],
      id,
    })),
    isPassive: infos.some(({ isPassive }) => isPassive === true),
    runningAttempts: sumBy(infos, ({ runningAttempts }) => runningAttempts),
    deployments: {
      total: own.deployments.total,
      unreachable: new Set(reports.flatMap((report) => report?.unreachable ?? [])).size,
    },
    memory: { residentBytes: sumBy(infos, ({ memory }) => memory.residentBytes) },
    ...(disks.length === 0 ? {} : { disk }),
    data: totalUsage(infos.flatMap(({ data }) => data ?? [])),
    problems: [
      ...reports.flatMap((report, id) => (report === undefined ? [unavailable(id)] : [])),
      ...mergeProblems(reports.map((report) => report?.info.problems ?? [])),
    ],
  };
}

function totalUsage(usages: readonly StorageUsage[]): StorageUsage {
  const sum = (field: keyof StorageUsage): number => sumBy(usages, (usage) => usage[field]);
  return {
    invocationBytes: sum("invocationBytes"),
    stateBytes: sum("stateBytes"),
    listBytes: sum("listBytes"),
    streamBytes: sum("streamBytes"),
    eventBytes: sum("eventBytes"),
    protectedBytes: sum("protectedBytes"),
  };
}

function unavailable(partition: number): ServerProblem {
  const message =
    `Partition ${partition} does not respond, so its invocations and keys are unavailable. ` +
    "Check the server log for the reason";
  return { code: UNAVAILABLE, message, partition };
}

/** Lists each problem once, and names its partitions unless all of them have it. */
function mergeProblems(byPartition: ReadonlyArray<readonly ServerProblem[]>): ServerProblem[] {
  const merged = new Map<string, { readonly problem: ServerProblem; readonly ids: number[] }>();
  for (const [id, problems] of byPartition.entries())
    for (const problem of problems)
      merged.set(problem.message, { problem, ids: [...(merged.get(problem.message)?.ids ?? []), id] });
  return [...merged.values()].map(({ problem, ids }) => {
    if (ids.length === byPartition.length || problem.partition !== undefined) return problem;
    const where = `${ids.length === 1 ? "Partition" : "Partitions"} ${ids.join(", ")}`;
    return { ...problem, message: `${where}: ${problem.message}` };
  });
}

export async function gatherPartitionMetrics(
  { partitions }: EngineAccess,
  own: () => Promise<readonly MetricSample[]>,
): Promise<readonly MetricSample[]> {
  if (partitions === undefined) return await own();
  const results = await partitions.callAll(METRICS_RPC, undefined, SHORT_RPC_TIMEOUT);
  return results.flatMap((result, partition) => {
    const samples =
      result.status === "fulfilled"
        ? [...result.value, toSample("holdfast_partition_up", 1)]
        : [toSample("holdfast_problems", 1, UNAVAILABLE), toSample("holdfast_partition_up", 0)];
    return samples.map((each) => ({ ...each, partition }));
  });
}

const IN_FLIGHT = INVOCATION_STATUSES.filter((status) => status !== "completed");

export type PartitionCallCounts = Pick<ServerCounts, "inFlight" | "backingOff" | "paused" | "decisions">;

export const CALL_COUNTS_RPC: Rpc<undefined, PartitionCallCounts> = {
  name: "admin.counts",
  run({ meters, store }) {
    const inFlight = sumBy(IN_FLIGHT, (status) => meters.count(status));
    // The engine counts by status only. The store also counts by wait reason, as of the last checkpoint.
    const deciding = store.countInvocations().filter(({ reason }) => reason === "decision");
    const decisions = Math.min(
      inFlight,
      sumBy(deciding, ({ count }) => count),
    );
    return { inFlight, backingOff: meters.count("backing-off"), paused: meters.count("paused"), decisions };
  },
};
