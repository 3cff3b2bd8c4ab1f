/** The `/deployments` routes of Restate's admin API. */

import { setImmediate as nextTurn } from "node:timers/promises";

import { type DeploymentRow, findDeploymentByUrl, IN_PROCESS_SCHEME, type Tables } from "@holdfast/engine";
import {
  HoldfastError,
  type EndpointManifest,
  isRestateEndpoint,
  parseDeploymentId,
  type ServiceManifest,
} from "@holdfast/protocol";

import {
  boolean,
  readFields,
  required,
  text,
  anyValue,
  invalidRequest,
  knownFields,
  list,
  normalizeHeaders,
  record,
} from "../../base/index.ts";
import { rejectionError } from "../../ingress/index.ts";
import { allDeployments, requireDeployment } from "../operations/deployments/deployment-lookup.ts";
import {
  deploymentUsage,
  proposeRemoval,
  usageBeforeRemoval,
} from "../operations/deployments/deployment-usage.ts";
import { deploymentInfo, readUrl, requireHeaders } from "../operations/deployments/registration.ts";
import {
  protocolVersionRange,
  restateDeployment,
  restateService,
  restateServiceType,
  type ServiceRevision,
} from "../operations/restate-views/service-view.ts";
import { registerDeployment } from "../routes/deployments/deployments.ts";
import { jsonBody, param, type AdminRoute, type AdminExchange } from "../routes/request-context.ts";
import {
  asAdminRoute,
  queryFlag,
  readRequest,
  type RestateExchange,
  type RestateResponse,
} from "./request-context.ts";
import { RestateRefusal, messageWithHint, unsupportedError } from "./restate-errors.ts";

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
      if (known !== undefined && !input.force && apiVersion === 2)
        throw new RestateRefusal(
          409,
          `${known.url} is already registered as ${known.id}. Set "force" to replace it`,
        );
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

function readRegistration(exchange: RestateExchange) {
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

function dryRunServices(tables: Tables, manifest: EndpointManifest, deployment: string): unknown[] {
  const usesRestateSdk = isRestateEndpoint(manifest);
  return manifest.services.map((service) => {
    const revision = (tables.service(service.name)?.revision ?? 0) + 1;
    return restateService(tables, { manifest: service, deployment, revision, usesRestateSdk });
  });
}

// `POST /deployments/bulk-delete`: removes each deployment separately, like `DELETE /deployments/{id}`.

/** The maximum number of deployments in one request. */
const REMOVED_MAX = 1_000;
/** The number of removals proposed at a time, so that other requests are served in between. */
const SLICE = 50;

const readRemoval = knownFields({ deployment_ids: list(text), force: boolean });

type Failed = {
  readonly deployment_id: string;
  readonly reason: "not_found" | "in_use";
  readonly error: string;
};

export async function removeDeployments(exchange: RestateExchange): Promise<RestateResponse> {
  const { engine } = exchange;
  // This route returns 400 for an invalid body, whereas the other Restate routes return 422.
  const { deployment_ids: input, force = false } = readRemoval(jsonBody(exchange), "");
  const ids = required(input, "deployment_ids");
  if (ids.length > REMOVED_MAX)
    throw invalidRequest(`"deployment_ids" has ${ids.length} IDs; the maximum is ${REMOVED_MAX}`);
  for (const id of ids) {
    if (parseDeploymentId(id) === undefined)
      throw new HoldfastError("deployment-id-invalid", { deploymentId: id.slice(0, 100) });
  }
  const unique = [...new Set(ids)];
  const failed: Failed[] = [];
  const use = await usageBeforeRemoval(engine, force);
  for (let at = 0; at < unique.length; at += SLICE) {
    const slice = unique.slice(at, at + SLICE);
    const outcomes = await Promise.all(slice.map((id) => proposeRemoval(engine, use, id, force)));
    for (const [index, outcome] of outcomes.entries()) {
      if (outcome.ok) continue;
      const id = slice[index] ?? "";
      const reason = outcome.code === "deployment-not-found" ? "not_found" : "in_use";
      failed.push({
        deployment_id: id,
        reason,
        error: messageWithHint(rejectionError(outcome, { deploymentId: id })),
      });
    }
    await nextTurn();
  }
  const kept = new Set(failed.map((failure) => failure.deployment_id));
  return { body: { succeeded: unique.filter((id) => !kept.has(id)), failed } };
}

// `PATCH /deployments/{id}`: changes the address and headers of a deployment. It is meant for pinned invocations that cannot
// continue at the old address. New code needs a new deployment.

const UPDATE_FIELDS = {
  uri: text,
  additional_headers: record(text),
  use_http_11: boolean,
  use_lambda: boolean,
  overwrite: boolean,
  dry_run: boolean,
};

export async function updateDeployment(exchange: RestateExchange): Promise<RestateResponse> {
  const { tables } = exchange.engine;
  const { id } = requireMovable(tables, param(exchange, "id"));
  const update = readRequest(exchange, UPDATE_FIELDS, ({ uri, additional_headers: headers, ...input }) => ({
    url: uri === undefined ? undefined : readUrl(uri, "uri", true),
    headers: headers === undefined ? undefined : readHeaders(headers),
    http11Only: input.use_http_11,
    isLambda: input.use_lambda,
    isOverwriting: input.overwrite,
    isDryRun: input.dry_run,
  }));
  const row = await changeDeployment(exchange, id, update);
  return { body: { ...restateDeployment(row), services: deploymentServices(tables, row) } };
}

/** Updates the deployment and returns the new row. A dry run returns the row without storing it. */
export async function changeDeployment(
  { engine, deployments }: Pick<AdminExchange, "engine" | "deployments">,
  idOrPrefix: string,
  input: DeploymentUpdate,
): Promise<Readonly<DeploymentRow>> {
  const { tables } = engine;
  const { id } = requireMovable(tables, idOrPrefix);
  return deployments.change(
    () => requireMovable(tables, id),
    async (row) => {
      const { url = row.url, headers = row.headers, isOverwriting = false, http11Only = false } = input;
      const found = await engine.discover(url, headers, {
        http11Only,
        isLambda: input.isLambda ?? row.manifest.restate?.lambda !== undefined,
      });
      rejectOtherProtocol(row, found);
      if (!isOverwriting) rejectLostHandlers(row, found);
      // The services stay as registered, but the protocol is taken from the endpoint's response.
      const manifest = isOverwriting ? found : { ...found, services: row.manifest.services };
      return async () => {
        if (isOverwriting) rejectChangedTypes(tables, found);
        if (input.isDryRun === true) return { ...row, url, headers, manifest };
        const outcome = await engine.propose({ kind: "update-deployment", id, url, headers, manifest });
        if (!outcome.ok) throw rejectionError(outcome, { deploymentId: id, url });
        return requireDeployment(tables, id);
      };
    },
  );
}

/** An absent `url`, `headers` or `isLambda` keeps its value. */
type DeploymentUpdate = {
  readonly url: string | undefined;
  readonly headers?: Readonly<Record<string, string>> | undefined;
} & { readonly [Flag in "http11Only" | "isLambda" | "isOverwriting" | "isDryRun"]?: boolean | undefined };

function requireMovable(tables: Tables, id: string): Readonly<DeploymentRow> {
  const row = requireDeployment(tables, id);
  if (row.url.startsWith(IN_PROCESS_SCHEME))
    throw invalidRequest(`${row.id} runs in the server process and has no address to change`);
  return row;
}

/** Rejects a different protocol, because existing journals were written with the old one. */
function rejectOtherProtocol({ id, manifest }: Readonly<DeploymentRow>, found: EndpointManifest): void {
  const [before, now] = [protocolVersionRange(manifest), protocolVersionRange(found)];
  const isSame =
    before.min_protocol_version === now.min_protocol_version &&
    before.max_protocol_version === now.max_protocol_version &&
    isRestateEndpoint(manifest) === isRestateEndpoint(found);
  if (isSame) return;
  throw new RestateRefusal(
    400,
    `${id} supports protocol versions ${before.min_protocol_version} to ${before.max_protocol_version}, but the new endpoint supports ${now.min_protocol_version} to ${now.max_protocol_version}. Register the endpoint as a separate deployment`,
    "META0016",
  );
}

/** Rejects the change if handlers are missing, because invocations may be pinned to them. */
function rejectLostHandlers({ id, manifest }: Readonly<DeploymentRow>, found: EndpointManifest): void {
  for (const service of manifest.services) {
    const now = found.services.find(({ name, kind }) => name === service.name && kind === service.kind);
    const lost = service.handlers.find(
      ({ name, kind }) => now?.handlers.some((each) => each.name === name && each.kind === kind) !== true,
    );
    if (lost === undefined) continue;
    throw new RestateRefusal(
      409,
      `The new endpoint does not have ${service.name}/${lost.name}, which ${id} serves. Set "overwrite" to update the deployment anyway`,
    );
  }
}

// Without a version in the path, the body determines whether Holdfast's or Restate's API applies.

const registerViaRestate = asAdminRoute(registerRestateDeployment);
const updateViaRestate = asAdminRoute(updateDeployment);

/** Holdfast requests have "url". Restate requests have "uri" or "arn". */
export const registerInEitherApi: AdminRoute = (exchange) => {
  const input = jsonBody(exchange);
  const isRestates =
    typeof input === "object" && input !== null && !("url" in input) && ("uri" in input || "arn" in input);
  return isRestates ? registerViaRestate(exchange) : registerDeployment(exchange);
};

/**
 * Updates a deployment through either API. A Holdfast request has "url" and changes the deployment's address, which lets
 * invocations resume if they cannot continue at the old address.
 */
export const updateInEitherApi: AdminRoute = async (exchange) => {
  const body = jsonBody(exchange);
  if (typeof body !== "object" || body === null || !("url" in body)) return updateViaRestate(exchange);
  const input = readFields(body, { url: text, dryRun: boolean });
  const url = readUrl(required(input.url, "url"));
  const { dryRun = false } = input;
  const use = await deploymentUsage(exchange.engine);
  if (dryRun) use.requireComplete();
  try {
    const row = await changeDeployment(exchange, param(exchange, "id"), { url, isDryRun: dryRun });
    return { body: { ...deploymentInfo(use, row), ...(dryRun ? { dryRun } : {}) } };
  } catch (error) {
    if (!(error instanceof RestateRefusal)) throw error;
    throw new HoldfastError("deployment-incompatible", { url, reason: error.message });
  }
};
