/** The routes for deployments, rollbacks, invocations without compatible code, and the names of `ctx.since`. */

import { IN_PROCESS_SCHEME, type RegistrationReleaseOptions } from "@holdfast/engine";
import { type CompatibilityReport, isReleaseName, RELEASE_NAME_RULE_TEXT } from "@holdfast/protocol";

import { asBoolean, invalidRequest, readFields, recordOf, required, text } from "../../../base/index.ts";
import { rejectionToError } from "../../../ingress/index.ts";
import { type EngineAccess, type PartitionJob, broadcastJob } from "../../../runtime/index.ts";
import { maySeePayloads } from "../../operations/access/payload-redaction.ts";
import { mergeCompatReports } from "../../operations/check/merge-reports.ts";
import {
  loadDeploymentUsage,
  proposeUnregister,
  usageBeforeRemoval,
} from "../../operations/deployments/deployment-usage.ts";
import {
  type RegisterInput,
  registerEndpoint,
  deploymentInfo,
  parseBaseUrl,
} from "../../operations/deployments/registration.ts";
import { allDeployments, requireDeployment } from "../../operations/registry/deployment-lookup.ts";
import { toRestateDeployment } from "../../operations/restate-views/service-view.ts";
import { runRollback } from "../../operations/rollback/rollback.ts";
import { findUnservedCalls, unregisteredHandlers } from "../../operations/versions/unserved-invocations.ts";
import { versionMarkerUsage } from "../../operations/versions/version-markers.ts";
import type { AdminSettings } from "../admin-settings.ts";
import { parseRuleDescription } from "../configuration/limit-rules.ts";
import {
  type AdminRequest,
  type AdminResponse,
  jsonBody,
  pathParam,
  booleanParam,
  readQuery,
} from "../request-context.ts";

const USAGE_DETAILS = { withWaiting: true, withFailures: true } as const;

export async function listDeploymentsRoute(exchange: AdminRequest): Promise<AdminResponse> {
  readQuery(exchange);
  const usage = (await loadDeploymentUsage(exchange.engine, USAGE_DETAILS)).requireComplete();
  const rows = allDeployments(exchange.engine.tables);
  const unreachable = exchange.settings.versions?.away();
  const items = rows.map((row) => deploymentInfo(usage, row, unreachable));
  return { body: { items, deployments: rows.map(toRestateDeployment) } };
}

export async function getDeploymentRoute(exchange: AdminRequest): Promise<AdminResponse> {
  readQuery(exchange);
  const usage = (await loadDeploymentUsage(exchange.engine, USAGE_DETAILS)).requireComplete();
  const row = requireDeployment(exchange.engine.tables, pathParam(exchange, "id"));
  const info = deploymentInfo(usage, row, exchange.settings.versions?.away());
  return { body: { ...toRestateDeployment(row), ...info } };
}

export async function registerDeploymentRoute(exchange: AdminRequest): Promise<AdminResponse> {
  readQuery(exchange);
  const {
    url,
    release: label,
    checkCalls,
    ...input
  } = readFields(jsonBody(exchange), {
    url: text,
    release: text,
    checkCalls: asBoolean,
    additionalHeaders: recordOf(text),
    force: asBoolean,
    breaking: asBoolean,
    dryRun: asBoolean,
    metadata: recordOf(text),
  });
  const address = parseBaseUrl(required(url, "url"));
  if (label !== undefined && !isReleaseName(label))
    throw invalidRequest(RELEASE_NAME_RULE_TEXT, { field: "release" });
  const release: RegistrationReleaseOptions = {
    ...(label !== undefined && { label }),
    ...(checkCalls === true && { checksCalls: true }),
  };
  return await register(exchange, address, { ...input, ...(Object.keys(release).length > 0 && { release }) });
}

/**
 * `POST /deployments/{id}/activate`. Unlike a forced registration, it asserts that the code at the address is the registered
 * release.
 */
export async function activateDeploymentAdminRoute(exchange: AdminRequest): Promise<AdminResponse> {
  readQuery(exchange);
  const input = readFields(jsonBody(exchange), { breaking: asBoolean, dryRun: asBoolean });
  const { id, url } = requireDeployment(exchange.engine.tables, pathParam(exchange, "id"));
  if (url.startsWith(IN_PROCESS_SCHEME))
    throw invalidRequest(`${id} runs in the server process and is activated whenever that process starts`);
  return await register(exchange, url, { ...input, force: true, release: { intent: "activation" } });
}

async function register(exchange: AdminRequest, url: string, input: RegisterInput): Promise<AdminResponse> {
  const body = await registerEndpoint(exchange.engine, exchange.deployments, url, input, (id) =>
    exchange.settings.versions?.codeReplaced(id),
  );
  const headers = body.deployment === undefined ? [] : ["location", `/deployments/${body.deployment.id}`];
  return { status: body.created ? 201 : 200, body, headers };
}

export async function removeDeploymentRoute(exchange: AdminRequest): Promise<AdminResponse> {
  const { engine } = exchange;
  const { force } = readQuery(exchange, "force");
  const { id } = requireDeployment(engine.tables, pathParam(exchange, "id"));
  const isForced = booleanParam(force, "force");
  const usage = await usageBeforeRemoval(engine, [id], isForced);
  const row = requireDeployment(engine.tables, id);
  const outcome = await proposeUnregister(engine, usage, id, isForced);
  if (!outcome.ok) throw rejectionToError(outcome, { deploymentId: row.id, invocations: usage.live(row) });
  return { body: { id: row.id, removed: true, invocationsLeft: usage.live(row) } };
}

export function unservedCallsJob(settings: AdminSettings): PartitionJob<undefined, CompatibilityReport> {
  const run = async (engine: EngineAccess): Promise<CompatibilityReport> =>
    await (settings.versions?.unserved() ??
      findUnservedCalls(engine, {
        missing: await unregisteredHandlers(engine),
        incompatible: new Map(),
        away: new Set(engine.health().deploymentsUnreachable),
        listsUnreachable: true,
      }));
  return { job: "unserved", run };
}

export async function unservedInvocationsRoute(exchange: AdminRequest): Promise<AdminResponse> {
  const { engine, settings, operator } = exchange;
  readQuery(exchange);
  const report = mergeCompatReports(await broadcastJob(engine, unservedCallsJob(settings), undefined));
  if (maySeePayloads(operator)) return { body: report };
  // The detail may contain payload values from an invocation.
  const groups = report.groups.map(({ detail: _detail, ...group }) => group);
  return { body: { ...report, groups } };
}

export async function listVersionMarkersRoute(exchange: AdminRequest): Promise<AdminResponse> {
  readQuery(exchange);
  return {
    body: { items: await versionMarkerUsage(exchange.engine, { isStopped: () => exchange.res.destroyed }) },
  };
}

const ROLLBACK_FIELDS = {
  because: parseRuleDescription,
  reason: parseRuleDescription,
  to: text,
  from: text,
  breaking: asBoolean,
  unchecked: asBoolean,
  dryRun: asBoolean,
};

export async function rollBackServiceRoute(exchange: AdminRequest): Promise<AdminResponse> {
  readQuery(exchange);
  const { operator, res } = exchange;
  const input = readFields(jsonBody(exchange), ROLLBACK_FIELDS);
  const reason = (input.reason ?? input.because ?? operator.reason ?? "").trim();
  if (input.dryRun !== true && reason === "")
    throw invalidRequest('a rollback requires a reason in the field "reason"', { field: "because" });
  const request = { ...input, service: pathParam(exchange, "service"), operator: { ...operator, reason } };
  return { body: await runRollback(exchange, request, () => res.destroyed) };
}
