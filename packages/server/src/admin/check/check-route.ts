/** `POST /check`: checks in-flight invocations against a deployment, or against the code at an address. */

import { deploymentAt, type DeploymentRow } from "@holdfast/engine";

import type { Code, EngineAccess } from "../../engine/engine-access.ts";
import { invalid, readFields, record, text } from "../../http/json-request.ts";
import { noteReading } from "../audit/noted-reading.ts";
import { requireDeployment } from "../deployments/deployment-lookup.ts";
import { readUrl, requireHeaders } from "../deployments/deployments.ts";
import { jsonOf, readQuery, type AdminAnswer, type AdminExchange } from "../exchange.ts";
import { withWholeIds } from "../invocations/invocation-lookup.ts";
import { readFilter } from "../invocations/invocation-search.ts";
import { checkInvocations } from "./check.ts";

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
  const code =
    given.url === undefined
      ? requireDeployment(engine.tables, given.deployment ?? "")
      : await codeAt(engine, readUrl(given.url), given.additionalHeaders);
  if (engine.tables.deployments.get(code.id) === undefined) noteReading(exchange, "check journals", code.url);
  const options = {
    filter: withWholeIds(engine, given.filter ?? {}),
    isStopped: () => res.destroyed,
    withSchedules: true,
    // A check by URL typically precedes a re-registration, so the address may already serve the new code.
    mayBeReplaced: given.url !== undefined,
  };
  return { body: await checkInvocations(engine, code, options) };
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
