/** The routes for deployments, rollbacks, invocations without compatible code, and the names of `ctx.since`. */

import { IN_PROCESS_SCHEME, type ReleaseOptions } from "@holdfast/engine";
import { type CompatibilityReport, isReleaseName, RELEASE_NAME_RULE } from "@holdfast/protocol";

import { boolean, invalidRequest, readFields, record, required, text } from "../../../base/index.ts";
import { rejectionError } from "../../../ingress/index.ts";
import { type EngineAccess, type PartitionJob, runJobOnAll } from "../../../runtime/index.ts";
import { maySeePayloads } from "../../operations/access/payload-redaction.ts";
import { mergeCheckReports } from "../../operations/check/merge-reports.ts";
import { allDeployments, requireDeployment } from "../../operations/deployments/deployment-lookup.ts";
import {
  deploymentUsage,
  proposeRemoval,
  usageBeforeRemoval,
} from "../../operations/deployments/deployment-usage.ts";
import {
  type Registration,
  registerEndpoint,
  deploymentInfo,
  readUrl,
} from "../../operations/deployments/registration.ts";
import { restateDeployment } from "../../operations/restate-views/service-view.ts";
import { rollBack } from "../../operations/rollback/rollback.ts";
import { findUnserved, missingHandlers } from "../../operations/versions/unserved-invocations.ts";
import { versionMarkerUsage } from "../../operations/versions/version-markers.ts";
import type { AdminSettings } from "../admin-settings.ts";
import { descriptionField } from "../configuration/limit-rules.ts";
import {
  type AdminExchange,
  type AdminResponse,
  jsonBody,
  param,
  queryBoolean,
  readQuery,
} from "../request-context.ts";

export async function listDeployments(exchange: AdminExchange): Promise<AdminResponse> {
  readQuery(exchange);
  const usage = (await deploymentUsage(exchange.engine)).requireComplete();
  const rows = allDeployments(exchange.engine.tables);
  const unreachable = exchange.settings.versions?.away();
  const items = rows.map((row) => deploymentInfo(usage, row, unreachable));
  return { body: { items, deployments: rows.map(restateDeployment) } };
}

export async function getDeployment(exchange: AdminExchange): Promise<AdminResponse> {
  readQuery(exchange);
  const usage = (await deploymentUsage(exchange.engine)).requireComplete();
  const row = requireDeployment(exchange.engine.tables, param(exchange, "id"));
  const info = deploymentInfo(usage, row, exchange.settings.versions?.away());
  return { body: { ...restateDeployment(row), ...info } };
}

export async function registerDeployment(exchange: AdminExchange): Promise<AdminResponse> {
  readQuery(exchange);
  const {
    url,
    release: label,
    checkCalls,
    ...input
  } = readFields(jsonBody(exchange), {
    url: text,
    release: text,
    checkCalls: boolean,
    additionalHeaders: record(text),
    force: boolean,
    breaking: boolean,
    dryRun: boolean,
    metadata: record(text),
  });
  const address = readUrl(required(url, "url"));
  if (label !== undefined && !isReleaseName(label))
    throw invalidRequest(RELEASE_NAME_RULE, { field: "release" });
  const release: ReleaseOptions = {
    ...(label !== undefined && { label }),
    ...(checkCalls === true && { checksCalls: true }),
  };
  return await register(exchange, address, { ...input, ...(Object.keys(release).length > 0 && { release }) });
}

/**
 * `POST /deployments/{id}/activate`. Unlike a forced registration, it asserts that the code at the address is the registered
 * release.
 */
export async function activateDeployment(exchange: AdminExchange): Promise<AdminResponse> {
  readQuery(exchange);
  const input = readFields(jsonBody(exchange), { breaking: boolean, dryRun: boolean });
  const { id, url } = requireDeployment(exchange.engine.tables, param(exchange, "id"));
  if (url.startsWith(IN_PROCESS_SCHEME))
    throw invalidRequest(`${id} runs in the server process and is activated whenever that process starts`);
  return await register(exchange, url, { ...input, force: true, release: { intent: "activation" } });
}

async function register(exchange: AdminExchange, url: string, input: Registration): Promise<AdminResponse> {
  const body = await registerEndpoint(exchange.engine, exchange.deployments, url, input, (id) =>
    exchange.settings.versions?.codeReplaced(id),
  );
  const headers = body.deployment === undefined ? [] : ["location", `/deployments/${body.deployment.id}`];
  return { status: body.created ? 201 : 200, body, headers };
}

export async function removeDeployment(exchange: AdminExchange): Promise<AdminResponse> {
  const { engine } = exchange;
  const { force } = readQuery(exchange, "force");
  const { id } = requireDeployment(engine.tables, param(exchange, "id"));
  const isForced = queryBoolean(force, "force");
  const usage = await usageBeforeRemoval(engine, isForced);
  const row = requireDeployment(engine.tables, id);
  const outcome = await proposeRemoval(engine, usage, id, isForced);
  if (!outcome.ok) throw rejectionError(outcome, { deploymentId: row.id, invocations: usage.live(row) });
  return { body: { id: row.id, removed: true, invocationsLeft: usage.live(row) } };
}

export function unservedJob(settings: AdminSettings): PartitionJob<undefined, CompatibilityReport> {
  const run = async (engine: EngineAccess): Promise<CompatibilityReport> =>
    await (settings.versions?.unserved() ??
      findUnserved(engine, {
        missing: await missingHandlers(engine),
        incompatible: new Map(),
        away: new Set(engine.health().deploymentsUnreachable),
        listsUnreachable: true,
      }));
  return { job: "unserved", run };
}

export async function getUnserved(exchange: AdminExchange): Promise<AdminResponse> {
  const { engine, settings, operator } = exchange;
  readQuery(exchange);
  const report = mergeCheckReports(await runJobOnAll(engine, unservedJob(settings), undefined));
  if (maySeePayloads(operator)) return { body: report };
  // The detail may contain payload values from an invocation.
  const groups = report.groups.map(({ detail: _detail, ...group }) => group);
  return { body: { ...report, groups } };
}

export async function listSinceNames(exchange: AdminExchange): Promise<AdminResponse> {
  readQuery(exchange);
  return {
    body: { items: await versionMarkerUsage(exchange.engine, { isStopped: () => exchange.res.destroyed }) },
  };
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
