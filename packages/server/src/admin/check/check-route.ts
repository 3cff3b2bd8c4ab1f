/** `POST /check`: checks in-flight invocations against a deployment, or against the code at an address. */

import { deploymentAt, type DeploymentRow } from "@holdfast/engine";
import type { CheckReport } from "@holdfast/protocol";

import type { Code, EngineAccess } from "../../engine/engine-access.ts";
import { runEverywhere, type Job } from "../../engine/partition-jobs.ts";
import { invalid, readFields, record, text } from "../../http/json-request.ts";
import { noteReading } from "../audit/noted-reading.ts";
import { requireDeployment } from "../deployments/deployment-lookup.ts";
import { deploymentUse } from "../deployments/deployment-use.ts";
import { readUrl, requireHeaders } from "../deployments/deployments.ts";
import { jsonOf, readQuery, type AdminAnswer, type AdminExchange } from "../exchange.ts";
import { resolveFilter } from "../invocations/invocation-lookup.ts";
import { readFilter } from "../invocations/invocation-search.ts";
import { checkInvocations, type CheckOptions } from "./check.ts";
import { mergeReports } from "./merge-reports.ts";

export const CHECK: Job<{ readonly code: Code; readonly options: CheckOptions }, CheckReport> = {
  job: "check",
  run: (engine, { code, options }, isStopped) => checkInvocations(engine, code, { ...options, isStopped }),
};

export async function checkCode(exchange: AdminExchange): Promise<AdminAnswer> {
  const { engine, res } = exchange;
  readQuery(exchange);
  const given = readFields(jsonOf(exchange), {
    deployment: text,
    url: text,
    additionalHeaders: record(text),
    filter: readFilter,
  });
  if ((given.deployment === undefined) === (given.url === undefined))
    throw invalid('specify the code to check with either "deployment" or "url"');
  // Fail now if a partition is unavailable, instead of after the other partitions have finished.
  (await deploymentUse(engine)).whole();
  const code =
    given.url === undefined
      ? requireDeployment(engine.tables, given.deployment ?? "")
      : await codeAt(engine, readUrl(given.url), given.additionalHeaders);
  if (engine.tables.deployments.get(code.id) === undefined) noteReading(exchange, "check journals", code.url);
  const options = {
    filter: await resolveFilter(engine, given.filter ?? {}),
    withSchedules: true,
    // A check by URL typically precedes a re-registration, so the address may already serve the new code.
    mayBeReplaced: given.url !== undefined,
  };
  const isStopped = (): boolean => res.destroyed;
  return { body: mergeReports(await runEverywhere(engine, CHECK, { code, options }, isStopped)) };
}

async function codeAt(
  engine: EngineAccess,
  url: string,
  own: ReadonlyMap<string, string> | undefined,
): Promise<Code> {
  const known: Readonly<DeploymentRow> | undefined = deploymentAt(engine.tables, url);
  if (own !== undefined) requireHeaders(own, "additionalHeaders");
  const headers = own === undefined ? (known?.headers ?? {}) : Object.fromEntries(own);
  const isLambda = known?.manifest.restate?.lambda !== undefined;
  const manifest = await engine.discover(url, headers, { isLambda });
  return { id: known?.id ?? engine.deploymentId(), url, headers, manifest };
}
