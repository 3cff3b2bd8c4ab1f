/** The routes for rollbacks, for invocations without compatible code, and for the names of `ctx.since`. */

import type { CheckReport } from "@holdfast/protocol";

import { boolean, invalidRequest, readFields, text } from "../../../base/index.ts";
import { type EngineAccess, type PartitionJob, runJobOnAll } from "../../../runtime/index.ts";
import { maySeePayloads } from "../../operations/access/payload-redaction.ts";
import { mergeReports } from "../../operations/check/merge-reports.ts";
import { rollBack } from "../../operations/rollback/rollback.ts";
import { sinceNames } from "../../operations/versions/since-names.ts";
import { findUnserved, missingHandlers } from "../../operations/versions/unserved-invocations.ts";
import type { AdminSettings } from "../admin-settings.ts";
import { descriptionField } from "../configuration/limit-rules.ts";
import { readQuery, type AdminResponse, type AdminExchange, jsonBody, param } from "../exchange.ts";

export function unservedJob(settings: AdminSettings): PartitionJob<undefined, CheckReport> {
  const run = async (engine: EngineAccess): Promise<CheckReport> =>
    await (settings.versions?.unserved() ??
      findUnserved(engine, {
        places: await missingHandlers(engine),
        unfit: new Map(),
        away: new Set(engine.health().deploymentsUnreachable),
        listsAway: true,
      }));
  return { job: "unserved", run };
}

export async function getUnserved(exchange: AdminExchange): Promise<AdminResponse> {
  const { engine, settings, operator } = exchange;
  readQuery(exchange);
  const report = mergeReports(await runJobOnAll(engine, unservedJob(settings), undefined));
  if (maySeePayloads(operator)) return { body: report };
  // The detail may contain payload values from an invocation.
  const groups = report.groups.map(({ detail: _detail, ...group }) => group);
  return { body: { ...report, groups } };
}

export async function listSinceNames(exchange: AdminExchange): Promise<AdminResponse> {
  readQuery(exchange);
  return { body: { items: await sinceNames(exchange.engine, { isStopped: () => exchange.res.destroyed }) } };
}

const ROLLBACK_FIELDS = {
  because: descriptionField,
  reason: descriptionField,
  to: text,
  from: text,
  breaking: boolean,
  unchecked: boolean,
  dryRun: boolean,
};

export async function rollBackService(exchange: AdminExchange): Promise<AdminResponse> {
  readQuery(exchange);
  const { operator, res } = exchange;
  const input = readFields(jsonBody(exchange), ROLLBACK_FIELDS);
  const reason = (input.reason ?? input.because ?? operator.reason ?? "").trim();
  if (input.dryRun !== true && reason === "")
    throw invalidRequest('a rollback requires a reason in the field "reason"', { field: "because" });
  const request = { ...input, service: param(exchange, "service"), operator: { ...operator, reason } };
  return { body: await rollBack(exchange, request, () => res.destroyed) };
}
