/** The `/health`, `/counts`, `/metrics`, `/whoami`, `/limits` and `/config` routes. */

import type { HealthInfo, Identity, InvocationStatus, ServerCounts } from "@holdfast/protocol";

import { iso } from "../base/shown-time.ts";
import type { EngineAccess } from "../engine/engine-access.ts";
import { askAll } from "../engine/partition-calls.ts";
import type { HttpRequest, HttpResponse } from "../http/exchange.ts";
import { sendBytes } from "../http/response.ts";
import { formatFor, METRICS_TYPE, writeMetrics } from "../metrics/metrics-text.ts";
import type { Sample } from "../metrics/sample.ts";
import { allDeployments } from "./deployments/deployment-lookup.ts";
import { queryBoolean, readQuery, type AdminAnswer, type AdminExchange } from "./exchange.ts";
import { GROUPS } from "./invocations/invocation-counts.ts";
import { pausesIn } from "./limit-rule-usage.ts";
import { sumOf } from "./partitions/merge-runs.ts";
import {
  healthOfAll,
  type OwnHealth,
  type OwnCounts,
  COUNTS,
  samplesOfAll,
} from "./partitions/server-status.ts";
import { problemsOf, measureProblems } from "./problems.ts";

export async function getHealth(exchange: AdminExchange): Promise<AdminAnswer> {
  const { engine } = exchange;
  const isCounted = queryBoolean(readQuery(exchange, "counts").counts, "counts");
  const { info } = ownHealth(exchange);
  const health = engine.partitions === undefined ? info : await healthOfAll(engine.partitions, info);
  // Omit the counts if they would be incomplete. The report then has a problem that says why.
  const hasCounts = isCounted && health.partitions.every(({ status }) => status !== "unavailable");
  const body: HealthInfo = hasCounts ? { ...health, invocations: await countByStatus(engine) } : health;
  return { status: health.status === "failed" ? 503 : 200, body };
}

export function ownHealth({ engine, settings }: Pick<AdminExchange, "engine" | "settings">): OwnHealth {
  const health = engine.health();
  const disk = settings.disk?.();
  const unreachable = [...(settings.versions?.away() ?? health.deploymentsUnreachable)];
  const info: HealthInfo = {
    // The status ignores handler and clock problems, because restarting the server for those would only interrupt its work.
    status: health.status,
    startedAt: iso(settings.startedAt),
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
    ...pausesIn(engine.tables),
    ...(settings.incidents === undefined ? {} : { incidents: settings.incidents.counts() }),
    problems: settings.problems?.() ?? problemsOf(engine),
  };
  return { info, unreachable };
}

export function getIdentity(exchange: AdminExchange): AdminAnswer {
  readQuery(exchange);
  const { name, role } = exchange.operator;
  const body: Identity = name === undefined ? { role } : { name, role };
  return { body };
}

export function getLimits(exchange: AdminExchange): AdminAnswer {
  readQuery(exchange);
  return { body: { items: exchange.settings.limits } };
}

export function getConfig(exchange: AdminExchange): AdminAnswer {
  readQuery(exchange);
  return { body: { items: exchange.settings.config } };
}

async function countByStatus(engine: EngineAccess): Promise<Partial<Record<InvocationStatus, number>>> {
  const counts: Partial<Record<string, number>> = {};
  for (const [status, { count }] of (await askAll(engine, GROUPS, { filter: {}, by: "status" })).flat())
    counts[status] = (counts[status] ?? 0) + count;
  return counts;
}

/** Every open console polls this route, so it only reads counters and never waits for a checkpoint. */
export async function getCounts(exchange: AdminExchange): Promise<AdminAnswer> {
  readQuery(exchange);
  const { tables } = exchange.engine;
  const all = await askAll(exchange.engine, COUNTS, undefined);
  const total = (name: keyof OwnCounts): number => sumOf(all, (counts) => counts[name]);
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

export async function getMetrics(exchange: AdminExchange): Promise<undefined> {
  const { engine, req, res } = exchange;
  readQuery(exchange);
  sendMetrics(
    req,
    res,
    await (engine.partitions === undefined ? ownSamples(exchange) : samplesOfAll(engine.partitions)),
  );
}

export async function ownSamples({
  engine,
  settings,
}: Pick<AdminExchange, "engine" | "settings">): Promise<readonly Sample[]> {
  return [
    ...(await engine.measure()),
    ...measureProblems(settings.problems?.() ?? problemsOf(engine)),
    ...(settings.meters ?? []).flatMap((meter) => meter.measure()),
  ];
}

export function sendMetrics(req: HttpRequest, res: HttpResponse, samples: readonly Sample[]): void {
  const format = formatFor(req.headers.accept);
  sendBytes(res, 200, METRICS_TYPE[format], [Buffer.from(writeMetrics(samples, format))]);
}
