/**
 * The `/services` routes, which list services and handlers with all effective options. The responses also include Restate's
 * fields.
 */

import type { ServiceEntry } from "@holdfast/engine";
import {
  HANDLER_OPTIONS,
  type HandlerInfo,
  type HandlerManifest,
  manifestOptions,
  type NamedOption,
  type ServiceInfo,
  type ShownHandlerOptions,
  toReleaseId,
  type ReleaseHistory,
} from "@holdfast/protocol";

import { asBoolean, readFields, toIso, sdkTakesLargeNumbers } from "../../../base/index.ts";
import { requireService } from "../../../ingress/index.ts";
import type { EngineAccess } from "../../../runtime/index.ts";
import { loadDeploymentUsage, type DeploymentUsage } from "../../operations/deployments/deployment-usage.ts";
import { changeRetirement, listRetiredServices } from "../../operations/deployments/retirement.ts";
import {
  allDeployments,
  autoUpgradeHandlers,
  requireServiceReleases,
} from "../../operations/registry/deployment-lookup.ts";
import { toRestateService } from "../../operations/restate-views/service-view.ts";
import { jsonBody, pathParam, readQuery, type AdminResponse, type AdminRequest } from "../request-context.ts";

export async function listServices(exchange: AdminRequest): Promise<AdminResponse> {
  readQuery(exchange);
  const { engine } = exchange;
  const usage = (await loadDeploymentUsage(engine)).requireComplete();
  const names = [...engine.tables.services.keys()]
    .filter((name) => engine.tables.retirement(name) === undefined)
    .toSorted();
  const retired = listRetiredServices(engine.tables);
  const rows = names.map((name) => requireService(engine.tables, name));
  return {
    body: {
      items: rows.map((row) => serviceInfo(engine, usage, row)),
      ...(retired.length > 0 && { retired }),
      services: rows.map((row) => toRestateService(engine.tables, row)),
    },
  };
}

export async function getService(exchange: AdminRequest): Promise<AdminResponse> {
  readQuery(exchange);
  const { engine } = exchange;
  const usage = (await loadDeploymentUsage(engine)).requireComplete();
  const row = requireService(engine.tables, pathParam(exchange, "service"));
  const info = serviceInfo(engine, usage, row);
  const restateInfo = toRestateService(engine.tables, row);
  // Both lists are sorted by name.
  const handlers = info.handlers.map((handler, index) => ({ ...restateInfo.handlers[index], ...handler }));
  return { body: { ...restateInfo, ...info, handlers } };
}

export function retirementRoute(
  action: "retire" | "reinstate",
): (exchange: AdminRequest) => Promise<AdminResponse> {
  return async (exchange) => {
    readQuery(exchange);
    const { dryRun = false } = readFields(jsonBody(exchange), { dryRun: asBoolean });
    const request = { service: pathParam(exchange, "service"), isRetired: action === "retire", dryRun };
    return { body: await changeRetirement(exchange.engine, exchange.deployments, request) };
  };
}

function serviceInfo(engine: EngineAccess, usage: DeploymentUsage, row: ServiceEntry): ServiceInfo {
  const { manifest } = row;
  const copied = manifestOptions("service").filter(({ kind }) => kind === "copied");
  const serving = allDeployments(engine.tables).filter((deployment) =>
    deployment.manifest.services.some(({ name }) => name === manifest.name),
  );
  return {
    name: manifest.name,
    kind: manifest.kind,
    revision: row.revision,
    deployment: row.deployment,
    public: manifest.ingressPrivate !== true,
    ...shownFields(copied, manifest),
    handlers: manifest.handlers
      .map((handler) => handlerInfo(engine, row, handler))
      .toSorted((a, b) => (a.name < b.name ? -1 : 1)),
    ...(sdkTakesLargeNumbers(engine.tables, manifest.name) ? { acceptsLargeNumbers: true } : {}),
    ...(row.retiredAt !== undefined && { retiredAt: toIso(row.retiredAt) }),
    ...(row.stopped.length > 0 && { stoppedTriggers: row.stopped }),
    deployments: serving.map((deployment) => ({
      id: deployment.id,
      revision: deployment.revisions[manifest.name] ?? 0,
      activeInvocations: usage.live(deployment),
    })),
  };
}

function handlerInfo(engine: EngineAccess, row: ServiceEntry, handler: HandlerManifest): HandlerInfo {
  const settings = engine.tables.handlerSettings(row.deployment, row.manifest.name, handler.name);
  const options = HANDLER_OPTIONS.filter(
    ({ isOfWorkflows }) => isOfWorkflows !== true || handler.kind === "run",
  );
  const { inputRule, outputRule, promises } = handler;
  const { inputSchema = inputRule?.jsonSchema, outputSchema = outputRule?.jsonSchema } = handler;
  return {
    name: handler.name,
    kind: handler.kind,
    public: !settings.ingressPrivate,
    ...(inputSchema === undefined ? {} : { inputSchema }),
    ...(inputRule?.contentType === undefined ? {} : { inputContentType: inputRule.contentType }),
    ...(handler.isRaw === true ? { raw: true, inputContentType: "*/*" } : {}),
    ...(sdkTakesLargeNumbers(engine.tables, row.manifest.name, handler.name) && {
      acceptsLargeNumbers: true,
    }),
    ...(handler.verifies === true ? { verifies: true } : {}),
    ...(outputSchema === undefined ? {} : { outputSchema }),
    ...(promises === undefined ? {} : { promises }),
    ...(shownFields(options, { ...handler, ...settings }) as ShownHandlerOptions),
    ...(handler.onFailure && { onFailure: `${handler.onFailure.service}/${handler.onFailure.handler}` }),
    ...(autoUpgradeHandlers(row.manifest).includes(handler.name) ? { versioning: "newest" } : {}),
  };
}

/** Returns the fields of these options that operators can see, and that have a value. */
function shownFields(options: readonly NamedOption[], values: object): object {
  const fields = options.filter(({ isShown }) => isShown).map(({ field }) => field);
  const entries = fields.map((field): [string, unknown] => [field, Reflect.get(values, field)]);
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}

export async function listReleases(exchange: AdminRequest): Promise<AdminResponse> {
  readQuery(exchange);
  const usage = (await loadDeploymentUsage(exchange.engine, { withReleases: true })).requireComplete();
  const { service, releases, changes } = requireServiceReleases(usage, pathParam(exchange, "service"));
  const body: ReleaseHistory = {
    service,
    releases: releases.map(({ info }) => info).toReversed(),
    changes: changes
      .map(({ at, release, cause }) => ({ at: toIso(at), release: toReleaseId(release), cause }))
      .toReversed(),
  };
  return { body };
}
