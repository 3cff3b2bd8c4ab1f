/** The routes for rollbacks, for invocations without compatible code, and for the names of `ctx.since`. */

import type { CheckReport } from "@holdfast/protocol";

import type { EngineAccess } from "../../engine/engine-access.ts";
import { runEverywhere, type Job } from "../../engine/partition-jobs.ts";
import { boolean, invalid, readFields, text } from "../../http/json-request.ts";
import type { AdminSettings } from "../admin-settings.ts";
import { mergeReports } from "../check/merge-reports.ts";
import { readQuery, type AdminAnswer, type AdminExchange, jsonOf, param } from "../exchange.ts";
import { description } from "../limit-rules.ts";
import { seesPayloads } from "../payloads.ts";
import { rollBack } from "./roll-back.ts";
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

const ROLLBACK_FIELDS = {
  because: description,
  reason: description,
  to: text,
  from: text,
  breaking: boolean,
  unchecked: boolean,
  dryRun: boolean,
};

export async function rollBackService(exchange: AdminExchange): Promise<AdminAnswer> {
  readQuery(exchange);
  const { operator, res } = exchange;
  const given = readFields(jsonOf(exchange), ROLLBACK_FIELDS);
  const reason = (given.reason ?? given.because ?? operator.reason ?? "").trim();
  if (given.dryRun !== true && reason === "")
    throw invalid('a rollback requires a reason in the field "reason"', { field: "because" });
  const request = { ...given, service: param(exchange, "service"), operator: { ...operator, reason } };
  return { body: await rollBack(exchange, request, () => res.destroyed) };
}
