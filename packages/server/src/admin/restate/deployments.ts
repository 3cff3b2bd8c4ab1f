/** The `/deployments` routes of Restate's admin API. */

import { findDeploymentByUrl, type DeploymentRow, type Tables } from "@holdfast/engine";
import { isRestateEndpoint, type EndpointManifest, type ServiceManifest } from "@holdfast/protocol";

import { anyValue, boolean, normalizeHeaders, record, required, text } from "../../base/index.ts";
import { rejectionError } from "../../ingress/index.ts";
import { allDeployments, requireDeployment } from "../operations/deployments/deployment-lookup.ts";
import { proposeRemoval, usageBeforeRemoval } from "../operations/deployments/deployment-usage.ts";
import { readUrl, requireHeaders } from "../operations/deployments/registration.ts";
import { protocolVersionRange, restateDeployment } from "../operations/restate-views/deployment-view.ts";
import {
  restateService,
  restateServiceType,
  type ServiceRevision,
} from "../operations/restate-views/service-view.ts";
import { param } from "../routes/exchange.ts";
import type { RestateResponse, RestateExchange } from "./exchange.ts";
import { queryFlag, readRequest } from "./request.ts";
import { RestateRefusal, unsupportedError } from "./restate-errors.ts";

export type RestateRegistration = {
  readonly url: string;
  readonly headers: Readonly<Record<string, string>> | undefined;
  readonly metadata: Readonly<Record<string, string>> | undefined;
  readonly http11Only: boolean;
  readonly isLambda: boolean;
  readonly force: boolean;
  readonly breaking: boolean;
  readonly dryRun: boolean;
};

export function listRestateDeployments({ engine }: RestateExchange): RestateResponse {
  return { body: { deployments: allDeployments(engine.tables).map(restateDeployment) } };
}

export function getRestateDeployment(exchange: RestateExchange): RestateResponse {
  const { tables } = exchange.engine;
  const row = requireDeployment(tables, param(exchange, "id"));
  return { body: { ...restateDeployment(row), services: deploymentServices(tables, row) } };
}

export async function registerRestateDeployment(exchange: RestateExchange): Promise<RestateResponse> {
  const { engine, apiVersion } = exchange;
  const { tables } = engine;
  const input = readRegistration(exchange);
  const { http11Only, isLambda } = input;
  const { manifest, outcome } = await exchange.deployments.change(
    () => findDeploymentByUrl(tables, input.url),
    async (known) => {
      if (known !== undefined && !input.force && apiVersion === 2) throw alreadyRegistered(known);
      const headers = input.headers ?? known?.headers ?? {};
      const found = await engine.discover(input.url, headers, { http11Only, isLambda });
      return async () => {
        if (!input.breaking && !input.force) rejectChangedTypes(tables, found);
        const proposed = engine.propose({
          kind: "register-deployment",
          id: engine.deploymentId(),
          url: input.url,
          manifest: found,
          metadata: input.metadata ?? known?.metadata ?? {},
          headers,
          force: input.force,
          // In Restate, only a change of service type is a breaking change. A newer revision may remove handlers.
          breaking: true,
          dryRun: input.dryRun,
        });
        return { manifest: found, outcome: await proposed };
      };
    },
  );
  if (!outcome.ok) throw rejectionError(outcome, { url: input.url });
  const id = outcome.detail?.id ?? "";
  const row = input.dryRun ? undefined : tables.deployments.get(id);
  const body = {
    id,
    services: row === undefined ? dryRunServices(tables, manifest, id) : deploymentServices(tables, row),
    ...protocolVersionRange(manifest),
    sdk_version: manifest.sdk,
  };
  // A dry run returns the same status as a real registration. Restate's CLI starts with a dry run, and treats 200 as
  // "nothing to register".
  const status = outcome.detail?.existed === true ? 200 : 201;
  return { status, body, headers: ["location", `deployments/${id}`] };
}

export async function removeRestateDeployment(exchange: RestateExchange): Promise<RestateResponse> {
  const { engine } = exchange;
  const { id } = requireDeployment(engine.tables, param(exchange, "id"));
  const force = queryFlag(exchange, "force");
  const outcome = await proposeRemoval(engine, await usageBeforeRemoval(engine, force), id, force);
  if (!outcome.ok) throw rejectionError(outcome, { deploymentId: id });
  return { status: 202 };
}

function readRegistration(exchange: RestateExchange): RestateRegistration {
  const shape = {
    uri: text,
    arn: text,
    auth: anyValue,
    additional_headers: record(text),
    metadata: record(text),
    use_http_11: boolean,
    use_lambda: boolean,
    force: boolean,
    breaking: boolean,
    dry_run: boolean,
  };
  return readRequest(exchange, shape, (input) => {
    if (input.arn !== undefined) throw unsupportedError("deployments on AWS Lambda");
    if (input.auth !== undefined) throw unsupportedError('the field "auth" of a deployment');
    const { additional_headers: headers, metadata } = input;
    return {
      // A query string in the URL is allowed, and is sent with every request.
      url: readUrl(required(input.uri, "uri"), "uri", true),
      headers: headers === undefined ? undefined : readHeaders(headers),
      metadata: metadata === undefined ? undefined : Object.fromEntries(metadata),
      http11Only: input.use_http_11 ?? false,
      isLambda: input.use_lambda ?? false,
      force: input.force ?? exchange.apiVersion === 2,
      breaking: input.breaking ?? false,
      dryRun: input.dry_run ?? false,
    };
  });
}

export function readHeaders(input: ReadonlyMap<string, string>): Readonly<Record<string, string>> {
  requireHeaders(input, "additional_headers");
  return normalizeHeaders(input);
}

function alreadyRegistered({ url, id }: Readonly<DeploymentRow>): RestateRefusal {
  return new RestateRefusal(409, `${url} is already registered as ${id}. Set "force" to replace it`);
}

export function rejectChangedTypes(tables: Tables, manifest: EndpointManifest): void {
  for (const { name, kind } of manifest.services) {
    const known = tables.service(name)?.manifest.kind;
    if (known === undefined || known === kind) continue;
    const change = `is a ${restateServiceType(known)} and would become a ${restateServiceType(kind)}`;
    throw new RestateRefusal(409, `Service "${name}" ${change}. Set "breaking" to allow it`, "META0006");
  }
}

export function deploymentServices(tables: Tables, row: Readonly<DeploymentRow>): unknown[] {
  return row.manifest.services.map((manifest) => restateService(tables, revisionOf(tables, row, manifest)));
}

/**
 * Returns the revision of a service that this deployment serves. If it is the newest revision, it includes the operator's
 * overrides.
 */
function revisionOf(
  tables: Tables,
  row: Readonly<DeploymentRow>,
  manifest: ServiceManifest,
): ServiceRevision {
  const newest = tables.service(manifest.name);
  if (newest?.deployment === row.id) return newest;
  const usesRestateSdk = isRestateEndpoint(row.manifest);
  return { manifest, deployment: row.id, revision: row.revisions[manifest.name] ?? 0, usesRestateSdk };
}

/** Returns the services that a dry run would register. */
function dryRunServices(tables: Tables, manifest: EndpointManifest, deployment: string): unknown[] {
  const usesRestateSdk = isRestateEndpoint(manifest);
  return manifest.services.map((service) => {
    const revision = (tables.service(service.name)?.revision ?? 0) + 1;
    return restateService(tables, { manifest: service, deployment, revision, usesRestateSdk });
  });
}
