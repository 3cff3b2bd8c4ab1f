/**
 * The `/services` routes, which list services and handlers with all effective options. The responses also include Restate's
 * fields.
 */

import type { HandlerSettings, ServiceEntry } from "@holdfast/engine";
import {
  HANDLER_DURATION_OPTIONS,
  type HandlerDurationOptions,
  type HandlerInfo,
  type HandlerManifest,
  type ServiceInfo,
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
  const { documentation, metadata } = manifest;
  const serving = allDeployments(engine.tables).filter((deployment) =>
    deployment.manifest.services.some(({ name }) => name === manifest.name),
  );
  return {
    name: manifest.name,
    kind: manifest.kind,
    revision: row.revision,
    deployment: row.deployment,
    public: manifest.ingressPrivate !== true,
    ...(documentation === undefined ? {} : { documentation }),
    ...(metadata === undefined ? {} : { metadata }),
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
  const { documentation, metadata, inputRule, outputRule, promises, idempotencyHeader } = handler;
  const { inputSchema = inputRule?.jsonSchema, outputSchema = outputRule?.jsonSchema } = handler;
  return {
    name: handler.name,
    kind: handler.kind,
    public: !settings.ingressPrivate,
    ...(documentation === undefined ? {} : { documentation }),
    ...(metadata === undefined ? {} : { metadata }),
    ...(inputSchema === undefined ? {} : { inputSchema }),
    ...(inputRule?.contentType === undefined ? {} : { inputContentType: inputRule.contentType }),
    ...(handler.isRaw === true ? { raw: true, inputContentType: "*/*" } : {}),
    ...(handler.verifies === true ? { verifies: true } : {}),
    ...(idempotencyHeader === undefined ? {} : { idempotencyHeader }),
    ...(handler.on === undefined ? {} : { on: handler.on }),
    ...(handler.cancelOn === undefined ? {} : { cancelOn: handler.cancelOn }),
    ...(handler.batch === undefined ? {} : { batch: handler.batch }),
    ...(outputSchema === undefined ? {} : { outputSchema }),
    ...(promises === undefined ? {} : { promises }),
    ...durationsOf(handler, settings),
    ...(handler.timeoutMs === undefined ? {} : { timeoutMs: handler.timeoutMs }),
    ...(handler.onFailure && { onFailure: `${handler.onFailure.service}/${handler.onFailure.handler}` }),
    lazyState: settings.lazyState,
    retryPolicy: settings.retryPolicy,
    ...(autoUpgradeHandlers(row.manifest).includes(handler.name) ? { versioning: "newest" } : {}),
  };
}

function durationsOf({ kind }: HandlerManifest, settings: HandlerSettings): HandlerDurationOptions {
  const applying = HANDLER_DURATION_OPTIONS.filter(
    ({ isOfWorkflows }) => isOfWorkflows !== true || kind === "run",
  );
  return Object.fromEntries(applying.map(({ field }) => [field, settings[field]])) as HandlerDurationOptions;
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
