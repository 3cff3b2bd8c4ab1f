/** `/deployments`: list, register, activate, describe, remove. */

import { IN_PROCESS_SCHEME, type ReleaseRequest } from "@holdfast/engine";
import { isReleaseName, RELEASE_NAME_RULE } from "@holdfast/protocol";

import { boolean, invalid, readFields, record, required, text } from "../../http/json-request.ts";
import { refusalOf } from "../../ingress/outcome.ts";
import { jsonOf, param, queryBoolean, readQuery, type AdminAnswer, type AdminExchange } from "../exchange.ts";
import { restateDeployment } from "../restate/deployment-view.ts";
import { allDeployments, requireDeployment } from "./deployment-lookup.ts";
import { deploymentUse, proposeRemoval, useBeforeRemoval } from "./deployment-use.ts";
import { type Registration, registerAt, deploymentInfo, readUrl } from "./registration.ts";

export async function listDeployments(exchange: AdminExchange): Promise<AdminAnswer> {
  readQuery(exchange);
  const use = (await deploymentUse(exchange.engine)).whole();
  const rows = allDeployments(exchange.engine.tables);
  const away = exchange.settings.versions?.away();
  const items = rows.map((row) => deploymentInfo(use, row, away));
  return { body: { items, deployments: rows.map(restateDeployment) } };
}

export async function getDeployment(exchange: AdminExchange): Promise<AdminAnswer> {
  readQuery(exchange);
  const use = (await deploymentUse(exchange.engine)).whole();
  const row = requireDeployment(exchange.engine.tables, param(exchange, "id"));
  const info = deploymentInfo(use, row, exchange.settings.versions?.away());
  return { body: { ...restateDeployment(row), ...info } };
}

export async function registerDeployment(exchange: AdminExchange): Promise<AdminAnswer> {
  readQuery(exchange);
  const {
    url,
    release: label,
    checkCalls,
    ...given
  } = readFields(jsonOf(exchange), {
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
  if (label !== undefined && !isReleaseName(label)) throw invalid(RELEASE_NAME_RULE, { field: "release" });
  const release: ReleaseRequest = {
    ...(label !== undefined && { label }),
    ...(checkCalls === true && { checksCalls: true }),
  };
  return await register(exchange, address, { ...given, ...(Object.keys(release).length > 0 && { release }) });
}

/**
 * `POST /deployments/{id}/activate`. Unlike a forced registration, it asserts that the code at the address is the registered
 * release.
 */
export async function activateDeployment(exchange: AdminExchange): Promise<AdminAnswer> {
  readQuery(exchange);
  const given = readFields(jsonOf(exchange), { breaking: boolean, dryRun: boolean });
  const { id, url } = requireDeployment(exchange.engine.tables, param(exchange, "id"));
  if (url.startsWith(IN_PROCESS_SCHEME))
    throw invalid(`${id} runs in the server process and is activated whenever that process starts`);
  return await register(exchange, url, { ...given, force: true, release: { intent: "activation" } });
}

async function register(exchange: AdminExchange, url: string, given: Registration): Promise<AdminAnswer> {
  const body = await registerAt(exchange.engine, exchange.deployments, url, given, (id) =>
    exchange.settings.versions?.codeReplaced(id),
  );
  const headers = body.deployment === undefined ? [] : ["location", `/deployments/${body.deployment.id}`];
  return { status: body.created ? 201 : 200, body, headers };
}

export async function removeDeployment(exchange: AdminExchange): Promise<AdminAnswer> {
  const { engine } = exchange;
  const { force } = readQuery(exchange, "force");
  const { id } = requireDeployment(engine.tables, param(exchange, "id"));
  const isForced = queryBoolean(force, "force");
  const use = await useBeforeRemoval(engine, isForced);
  const row = requireDeployment(engine.tables, id);
  const outcome = await proposeRemoval(engine, use, id, isForced);
  if (!outcome.ok) throw refusalOf(outcome, { deploymentId: row.id, invocations: use.live(row) });
  return { body: { id: row.id, removed: true, invocationsLeft: use.live(row) } };
}
