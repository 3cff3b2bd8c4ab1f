/** `GET /deployments/unserved` and `GET /deployments/since`. */

import type { CheckReport } from "@holdfast/protocol";

import type { EngineAccess } from "../../engine/engine-access.ts";
import { runEverywhere, type Job } from "../../engine/partition-jobs.ts";
import type { AdminSettings } from "../admin-settings.ts";
import { mergeReports } from "../check/merge-reports.ts";
import { readQuery, type AdminAnswer, type AdminExchange } from "../exchange.ts";
import { seesPayloads } from "../payloads.ts";
import { sinceNames } from "./since-names.ts";
import { findUnserved, placesWithoutCode } from "./unserved.ts";

export function unservedJob(settings: AdminSettings): Job<undefined, CheckReport> {
  return { job: "unserved", run: (engine) => ownUnserved(engine, settings) };
}

async function ownUnserved(engine: EngineAccess, settings: AdminSettings): Promise<CheckReport> {
  return await (settings.versions?.unserved() ??
    findUnserved(engine, {
      places: await placesWithoutCode(engine),
      unfit: new Map(),
      away: new Set(engine.health().deploymentsUnreachable),
      listsAway: true,
    }));
}

export async function getUnserved(exchange: AdminExchange): Promise<AdminAnswer> {
  const { engine, settings, operator } = exchange;
  readQuery(exchange);
  const report = mergeReports(await runEverywhere(engine, unservedJob(settings), undefined));
  if (seesPayloads(operator)) return { body: report };
  const groups = report.groups.map((group) => {
    // The detail may contain payload values from an invocation.
    const { detail: _detail, ...shown } = group;
    return shown;
  });
  return { body: { ...report, groups } };
}

export async function listSinceNames(exchange: AdminExchange): Promise<AdminAnswer> {
  readQuery(exchange);
  return { body: { items: await sinceNames(exchange.engine, { isStopped: () => exchange.res.destroyed }) } };
}
