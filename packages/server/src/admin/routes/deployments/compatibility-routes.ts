/**
 * The routes that check in-flight invocations and triggers against new code. `POST /journals` exports the journals for a check
 * outside the server. It is a POST because it writes an audit entry.
 */

import { ServerResponse } from "node:http";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";

import { findDeploymentByUrl, type DeploymentRow } from "@holdfast/engine";
import {
  isValidEventWaitQuery,
  type EventWaitQuery,
  type JournalExportOptions,
  HoldfastError,
  type CheckTriggersResponse,
  type EndpointManifest,
} from "@holdfast/protocol";

import {
  invalidRequest,
  readFields,
  recordOf,
  text,
  asBoolean,
  arrayOf,
  required,
} from "../../../base/index.ts";
import { checkManifest, type DeployedCode, type EngineAccess, broadcastJob } from "../../../runtime/index.ts";
import { COMPATIBILITY_JOB } from "../../operations/check/compatibility-check.ts";
import { journalExportBody } from "../../operations/check/journal-export.ts";
import { mergeCompatReports } from "../../operations/check/merge-reports.ts";
import { compareDeclarations } from "../../operations/declarations/compare-declarations.ts";
import { loadDeploymentUsage } from "../../operations/deployments/deployment-usage.ts";
import { parseBaseUrl, requireValidHeaders } from "../../operations/deployments/registration.ts";
import { retirementWarnings, visibilityWarnings } from "../../operations/deployments/service-warnings.ts";
import { expandFilterIds } from "../../operations/invocations/invocation-lookup.ts";
import { parseCallFilter } from "../../operations/invocations/invocation-search.ts";
import { requireDeployment } from "../../operations/registry/deployment-lookup.ts";
import { compareTriggers } from "../../operations/triggers/compare.ts";
import { handlerRenames, limitRuleRenameWarnings } from "../../operations/triggers/rename-warnings.ts";
import {
  recordExport,
  jsonBody,
  readQuery,
  type AdminResponse,
  type AdminRequest,
} from "../request-context.ts";

export async function checkCompatibility(exchange: AdminRequest): Promise<AdminResponse> {
  const { engine, res } = exchange;
  readQuery(exchange);
  const input = readFields(jsonBody(exchange), {
    deployment: text,
    url: text,
    additionalHeaders: recordOf(text),
    filter: parseCallFilter,
    keepInFlight: asBoolean,
  });
  if ((input.deployment === undefined) === (input.url === undefined))
    throw invalidRequest('specify the code to check with either "deployment" or "url"');
  // Fail now if a partition is unavailable, instead of after the other partitions have finished.
  (await loadDeploymentUsage(engine)).requireComplete();
  const code =
    input.url === undefined
      ? requireDeployment(engine.tables, input.deployment ?? "")
      : await resolveCode(engine, parseBaseUrl(input.url), input.additionalHeaders);
  if (engine.tables.deployments.get(code.id) === undefined)
    recordExport(exchange, "check journals", code.url);
  const options = {
    filter: await expandFilterIds(engine, input.filter ?? {}),
    withSchedules: true,
    // A check by URL typically precedes a re-registration, so the address may already serve the new code.
    mayBeReplaced: input.url !== undefined,
    keepInFlight: input.keepInFlight === true,
  };
  const isStopped = (): boolean => res.destroyed;
  const declarations = await compareDeclarations(engine, code.manifest);
  const report = mergeCompatReports(
    await broadcastJob(engine, COMPATIBILITY_JOB, { code, options }, isStopped),
  );
  return { body: { ...report, ...(declarations.length > 0 && { declarations }) } };
}

async function resolveCode(
  engine: EngineAccess,
  url: string,
  own: ReadonlyMap<string, string> | undefined,
): Promise<DeployedCode> {
  const known: Readonly<DeploymentRow> | undefined = findDeploymentByUrl(engine.tables, url);
  if (own !== undefined) requireValidHeaders(own, "additionalHeaders");
  const headers = own === undefined ? (known?.headers ?? {}) : Object.fromEntries(own);
  const isLambda = known?.manifest.restate?.lambda !== undefined;
  const manifest = await engine.discover(url, headers, { isLambda });
  return { id: known?.id ?? engine.deploymentId(), url, headers, manifest };
}

export async function exportJournalsRoute(exchange: AdminRequest): Promise<undefined> {
  const { engine, res } = exchange;
  readQuery(exchange);
  const shape = {
    filter: parseCallFilter,
    lookAhead: asBoolean,
    baselines: asBoolean,
    schedules: arrayOf(text),
    events: eventQueries,
  };
  const { filter: input = {}, ...options } = readFields(jsonBody(exchange), shape);
  // After the headers, an unavailable partition can be reported only by closing the connection.
  (await loadDeploymentUsage(engine)).requireComplete();
  const filter = await expandFilterIds(engine, input);
  if (!(res instanceof ServerResponse)) throw new Error("Exporting journals requires a streaming response");
  recordExport(exchange, "export journals", "in-flight invocations");
  res.writeHead(200, { "content-type": "application/x-ndjson", "cache-control": "no-store" });
  try {
    await pipeline(Readable.from(journalExportBody(engine, filter, options), { highWaterMark: 1 }), res);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ERR_STREAM_PREMATURE_CLOSE") throw error;
  }
}

function eventQueries(value: unknown, path: string): NonNullable<JournalExportOptions["events"]> {
  const query = (input: unknown, at: string): EventWaitQuery => {
    if (isValidEventWaitQuery(input)) return input;
    throw invalidRequest(
      `${at} must have the strings event, key and scope, and the numbers after and lookBackMs`,
    );
  };
  return Object.fromEntries(recordOf(arrayOf(query))(value, path));
}

export async function previewTriggerChanges(exchange: AdminRequest): Promise<AdminResponse> {
  readQuery(exchange);
  const { manifest } = readFields(jsonBody(exchange), { manifest: readManifest });
  const code = required(manifest, "manifest");
  const { services } = code;
  const declarations = await compareDeclarations(exchange.engine, code);
  const triggers = await compareTriggers(exchange.engine, { services });
  const { tables } = exchange.engine;
  const warnings = [
    ...limitRuleRenameWarnings(tables, services.flatMap(handlerRenames)),
    ...services.flatMap((each) => [...retirementWarnings(tables, each), ...visibilityWarnings(tables, each)]),
  ];
  const body: CheckTriggersResponse = {
    triggers,
    ...(declarations.length > 0 && { declarations }),
    ...(warnings.length > 0 && { warnings }),
  };
  return { body };
}

function readManifest(value: unknown): EndpointManifest {
  try {
    return checkManifest("The checked code", value);
  } catch (error) {
    throw error instanceof HoldfastError ? invalidRequest(error.message, { field: "manifest" }) : error;
  }
}
