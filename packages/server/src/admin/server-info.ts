/** The `/health`, `/version`, `/whoami`, `/limits` and `/config` routes. */

import type { HealthInfo, Identity, InvocationStatus } from "@holdfast/protocol";

import { iso } from "../base/shown-time.ts";
import type { EngineAccess } from "../engine/engine-access.ts";
import { allDeployments } from "./deployments/deployment-lookup.ts";
import { queryBoolean, readQuery, type AdminAnswer, type AdminExchange } from "./exchange.ts";
import { countInvocations } from "./invocations/invocation-counts.ts";
import { pausesIn } from "./limit-rules.ts";
import { problemsOf } from "./problems.ts";
import { restateVersion } from "./restate/server-info.ts";

export async function getHealth(exchange: AdminExchange): Promise<AdminAnswer> {
  const { engine, settings } = exchange;
  const { counts } = readQuery(exchange, "counts");
  const health = engine.health();
  const disk = settings.disk?.();
  const body: HealthInfo = {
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
    ...(queryBoolean(counts, "counts") ? { invocations: await countByStatus(engine) } : {}),
    deployments: {
      total: allDeployments(engine.tables).length,
      unreachable: settings.versions?.away().size ?? health.deploymentsUnreachable.length,
    },
    memory: { residentBytes: process.memoryUsage.rss() },
    ...(disk === undefined ? {} : { disk }),
    ...pausesIn(engine.tables),
    ...(settings.incidents === undefined ? {} : { incidents: settings.incidents.counts() }),
    problems: settings.problems?.() ?? problemsOf(engine),
  };
  return { status: health.status === "failed" ? 503 : 200, body };
}

export function getVersion(exchange: AdminExchange): AdminAnswer {
  readQuery(exchange);
  return { body: { ...restateVersion(exchange.settings), ...exchange.settings.version } };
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
  await countInvocations(engine, {}, ({ status }, count) => {
    counts[status] = (counts[status] ?? 0) + count;
  });
  return counts;
}
