/** The `/health`, `/counts`, `/metrics`, `/whoami`, `/limits`, `/config` and `/activate` routes. */

import { readRestoreHistory } from "@holdfast/engine";
import { type ActivationResult, type HealthInfo, type Identity, type ServerCounts } from "@holdfast/protocol";

import {
  type HttpRequest,
  type HttpResponse,
  METRICS_CONTENT_TYPE,
  type MetricSample,
  negotiateMetricsFormat,
  sendBytes,
  toIso,
  formatMetrics,
} from "../../../base/index.ts";
import { auditEntryWrite, callAllPartitions } from "../../../runtime/index.ts";
import { auditToLogEntry } from "../../operations/access/operator-action-log.ts";
import { activateOtherPartitions } from "../../operations/backup/activation.ts";
import { serverProblems, serverProblemMetrics } from "../../operations/health/server-problems.ts";
import {
  gatherPartitionHealth,
  type PartitionHealth,
  type PartitionCallCounts,
  CALL_COUNTS_RPC,
  gatherPartitionMetrics,
} from "../../operations/health/server-status.ts";
import { countByStatus } from "../../operations/invocations/invocation-counts.ts";
import { activePauseRules } from "../../operations/limits/limit-rule-usage.ts";
import { sumBy } from "../../operations/pagination/merge-pages.ts";
import { allDeployments } from "../../operations/registry/deployment-lookup.ts";
import { type AdminRequest, type AdminResponse, readQuery, booleanParam } from "../request-context.ts";

type Sources = Pick<AdminRequest, "engine" | "settings">;

export async function getHealth(exchange: AdminRequest): Promise<AdminResponse> {
  const { engine } = exchange;
  const isCounted = booleanParam(readQuery(exchange, "counts").counts, "counts");
  const health = await gatherPartitionHealth(engine, localPartitionHealth(exchange).info);
  // Omit the counts if they would be incomplete. The report then has a problem that says why.
  const hasCounts = isCounted && health.partitions.every(({ status }) => status !== "unavailable");
  const body: HealthInfo = hasCounts ? { ...health, invocations: await countByStatus(engine) } : health;
  return { status: health.status === "failed" ? 503 : 200, body };
}

export function localPartitionHealth({ engine, settings }: Sources): PartitionHealth {
  const health = engine.health();
  const disk = settings.disk?.();
  const unreachable = [...(settings.versions?.away() ?? health.deploymentsUnreachable)];
  const info: HealthInfo = {
    // The status ignores handler and clock problems, because restarting the server for those would only interrupt its work.
    status: health.status,
    startedAt: toIso(settings.startedAt),
    partitions: [
      {
        id: 0,
        status: health.status === "failed" ? "failed" : "active",
        appliedPosition: health.appliedPosition,
        durablePosition: health.durablePosition,
        checkpointPosition: health.checkpointPosition,
      },
    ],
    runningAttempts: health.runningAttempts,
    deployments: {
      total: allDeployments(engine.tables).length,
      unreachable: unreachable.length,
    },
    memory: { residentBytes: process.memoryUsage.rss() },
    ...(disk === undefined ? {} : { disk }),
    ...(engine.diskBudget === undefined ? {} : { data: engine.diskBudget.usage }),
    ...activePauseRules(engine.tables),
    ...(settings.incidents === undefined ? {} : { incidents: settings.incidents.counts() }),
    isPassive: engine.isPassive,
    restoreWindowMs: engine.tables.settings.restoreWindowMs ?? 0,
    problems: settings.problems?.() ?? serverProblems(engine),
  };
  return { info, unreachable };
}

export function getOperatorIdentity(exchange: AdminRequest): AdminResponse {
  readQuery(exchange);
  const { name, role } = exchange.operator;
  const body: Identity = name === undefined ? { role } : { name, role };
  return { body };
}

export function getServerLimits(exchange: AdminRequest): AdminResponse {
  readQuery(exchange);
  return { body: { items: exchange.settings.limits } };
}

export function getServerConfig(exchange: AdminRequest): AdminResponse {
  readQuery(exchange);
  return { body: { items: exchange.settings.config } };
}

/** Every open console polls this route, so it only reads counters and never waits for a checkpoint. */
export async function getServerCounts(exchange: AdminRequest): Promise<AdminResponse> {
  readQuery(exchange);
  const { tables } = exchange.engine;
  const all = await callAllPartitions(exchange.engine, CALL_COUNTS_RPC, undefined);
  const total = (name: keyof PartitionCallCounts): number => sumBy(all, (counts) => counts[name]);
  const body: ServerCounts = {
    inFlight: total("inFlight"),
    backingOff: total("backingOff"),
    paused: total("paused"),
    services: tables.services.size,
    schedules: tables.schedules.totals.schedules,
    limitRules: tables.limitRules.size,
    runningJobs: exchange.bulk.list().filter(({ finished }) => !finished).length,
    decisions: total("decisions"),
  };
  return { body };
}

export async function getMetrics(exchange: AdminRequest): Promise<undefined> {
  const { engine, req, res } = exchange;
  readQuery(exchange);
  sendMetrics(req, res, await gatherPartitionMetrics(engine, () => partitionMetrics(exchange)));
}

export async function partitionMetrics({ engine, settings }: Sources): Promise<readonly MetricSample[]> {
  return [
    ...(await engine.measure()),
    ...serverProblemMetrics(settings.problems?.() ?? serverProblems(engine)),
    ...(settings.meters ?? []).flatMap((meter) => meter.measure()),
  ];
}

export function sendMetrics(req: HttpRequest, res: HttpResponse, samples: readonly MetricSample[]): void {
  const format = negotiateMetricsFormat(req.headers.accept);
  sendBytes(res, 200, METRICS_CONTENT_TYPE[format], [Buffer.from(formatMetrics(samples, format))]);
}

export async function activateRoute(exchange: AdminRequest): Promise<AdminResponse> {
  readQuery(exchange);
  const { engine, audit, operator, settings } = exchange;
  const target = toIso(readRestoreHistory(engine.tables)?.backupAt ?? 0);
  const entry = audit.entryOf(operator, { action: "activate data", target });
  const wasPassive = await engine.activate([auditEntryWrite(entry)]);
  if (wasPassive) settings.onAction?.(auditToLogEntry(entry));
  const body: ActivationResult = { wasPassive: (await activateOtherPartitions(engine)) || wasPassive };
  return { body };
}
