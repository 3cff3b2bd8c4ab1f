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
  asBoolean,
  readFields,
  required,
  text,
  anyValueField,
  invalidRequest,
  looseObjectOf,
  arrayOf,
  normalizeHeaders,
  recordOf,
} from "../../base/index.ts";
import { rejectionToError } from "../../ingress/index.ts";
import {
  loadDeploymentUsage,
  proposeUnregister,
  usageBeforeRemoval,
} from "../operations/deployments/deployment-usage.ts";
import { deploymentInfo, parseBaseUrl, requireValidHeaders } from "../operations/deployments/registration.ts";
import { allDeployments, requireDeployment } from "../operations/registry/deployment-lookup.ts";
import {
  protocolVersionRange,
  toRestateDeployment,
  toRestateService,
  restateServiceType,
  type ServiceRevision,
} from "../operations/restate-views/service-view.ts";
import { registerDeploymentRoute } from "../routes/deployments/deployments.ts";
import { jsonBody, pathParam, type AdminRoute, type AdminRequest } from "../routes/request-context.ts";
import {
  asAdminRoute,
  restateBooleanParam,
  readRestateBody,
  type RestateRequest,
  type RestateResponse,
} from "./request-context.ts";
import { RestateRefusal, messageWithHint, restateUnsupported } from "./restate-errors.ts";

export function listRestateDeployments({ engine }: RestateRequest): RestateResponse {
  return { body: { deployments: allDeployments(engine.tables).map(toRestateDeployment) } };
}

export function getRestateDeployment(exchange: RestateRequest): RestateResponse {
  const { tables } = exchange.engine;
  const row = requireDeployment(tables, pathParam(exchange, "id"));
  return { body: { ...toRestateDeployment(row), services: restateServicesOf(tables, row) } };
}

export async function registerRestateDeployment(exchange: RestateRequest): Promise<RestateResponse> {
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
        if (!input.breaking && !input.force) rejectServiceKindChanges(tables, found);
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
  if (!outcome.ok) throw rejectionToError(outcome, { url: input.url });
  const id = outcome.detail?.id ?? "";
  const row = input.dryRun ? undefined : tables.deployments.get(id);
  const body = {
    id,
    services: row === undefined ? dryRunServices(tables, manifest, id) : restateServicesOf(tables, row),
    ...protocolVersionRange(manifest),
    sdk_version: manifest.sdk,
  };
  // A dry run returns the same status as a real registration. Restate's CLI starts with a dry run, and treats 200 as
  // "nothing to register".
  const status = outcome.detail?.existed === true ? 200 : 201;
  return { status, body, headers: ["location", `deployments/${id}`] };
}

export async function removeRestateDeployment(exchange: RestateRequest): Promise<RestateResponse> {
  const { engine } = exchange;
  const { id } = requireDeployment(engine.tables, pathParam(exchange, "id"));
  const force = restateBooleanParam(exchange, "force");
  const outcome = await proposeUnregister(engine, await usageBeforeRemoval(engine, [id], force), id, force);
  if (!outcome.ok) throw rejectionToError(outcome, { deploymentId: id });
  return { status: 202 };
}

function readRegistration(exchange: RestateRequest) {
  const shape = {
    uri: text,
    arn: text,
    auth: anyValueField,
    additional_headers: recordOf(text),
    metadata: recordOf(text),
    use_http_11: asBoolean,
    use_lambda: asBoolean,
    force: asBoolean,
    breaking: asBoolean,
    dry_run: asBoolean,
  };
  return readRestateBody(exchange, shape, (input) => {
    if (input.arn !== undefined) throw restateUnsupported("deployments on AWS Lambda");
    if (input.auth !== undefined) throw restateUnsupported('the field "auth" of a deployment');
    const { additional_headers: headers, metadata } = input;
    return {
      // A query string in the URL is allowed, and is sent with every request.
      url: parseBaseUrl(required(input.uri, "uri"), "uri", true),
      headers: headers === undefined ? undefined : parseDeploymentHeaders(headers),
      metadata: metadata === undefined ? undefined : Object.fromEntries(metadata),
      http11Only: input.use_http_11 ?? false,
      isLambda: input.use_lambda ?? false,
      force: input.force ?? exchange.apiVersion === 2,
      breaking: input.breaking ?? false,
      dryRun: input.dry_run ?? false,
    };
  });
}

export function parseDeploymentHeaders(input: ReadonlyMap<string, string>): Readonly<Record<string, string>> {
  requireValidHeaders(input, "additional_headers");
  return normalizeHeaders(input);
}

export function rejectServiceKindChanges(tables: Tables, manifest: EndpointManifest): void {
  for (const { name, kind } of manifest.services) {
    const known = tables.service(name)?.manifest.kind;
    if (known === undefined || known === kind) continue;
    const change = `is a ${restateServiceType(known)} and would become a ${restateServiceType(kind)}`;
    throw new RestateRefusal(409, `Service "${name}" ${change}. Set "breaking" to allow it`, "META0006");
  }
}

export function restateServicesOf(tables: Tables, row: Readonly<DeploymentRow>): unknown[] {
  return row.manifest.services.map((manifest) => toRestateService(tables, revisionOf(tables, row, manifest)));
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
    return toRestateService(tables, { manifest: service, deployment, revision, usesRestateSdk });
  });
}

// `POST /deployments/bulk-delete`: removes each deployment separately, like `DELETE /deployments/{id}`.

/** The maximum number of deployments in one request. */
const REMOVED_MAX = 1_000;
/** The number of removals proposed at a time, so that other requests are served in between. */
const SLICE = 50;

const readRemoval = looseObjectOf({ deployment_ids: arrayOf(text), force: asBoolean });

type Failed = {
  readonly deployment_id: string;
  readonly reason: "not_found" | "in_use";
  readonly error: string;
};

export async function removeRestateDeployments(exchange: RestateRequest): Promise<RestateResponse> {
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
  const use = await usageBeforeRemoval(engine, unique, force);
  for (let at = 0; at < unique.length; at += SLICE) {
    const slice = unique.slice(at, at + SLICE);
    const outcomes = await Promise.all(slice.map((id) => proposeUnregister(engine, use, id, force)));
    for (const [index, outcome] of outcomes.entries()) {
      if (outcome.ok) continue;
      const id = slice[index] ?? "";
      const reason = outcome.code === "deployment-not-found" ? "not_found" : "in_use";
      failed.push({
        deployment_id: id,
        reason,
        error: messageWithHint(rejectionToError(outcome, { deploymentId: id })),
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
  additional_headers: recordOf(text),
  use_http_11: asBoolean,
  use_lambda: asBoolean,
  overwrite: asBoolean,
  dry_run: asBoolean,
};

export async function updateRestateDeployment(exchange: RestateRequest): Promise<RestateResponse> {
  const { tables } = exchange.engine;
  const { id } = requireMovable(tables, pathParam(exchange, "id"));
  const update = readRestateBody(
    exchange,
    UPDATE_FIELDS,
    ({ uri, additional_headers: headers, ...input }) => ({
      url: uri === undefined ? undefined : parseBaseUrl(uri, "uri", true),
      headers: headers === undefined ? undefined : parseDeploymentHeaders(headers),
      http11Only: input.use_http_11,
      isLambda: input.use_lambda,
      isOverwriting: input.overwrite,
      isDryRun: input.dry_run,
    }),
  );
  const row = await applyRestateDeploymentPatch(exchange, id, update);
  return { body: { ...toRestateDeployment(row), services: restateServicesOf(tables, row) } };
}

/** Updates the deployment and returns the new row. A dry run returns the row without storing it. */
export async function applyRestateDeploymentPatch(
  { engine, deployments }: Pick<AdminRequest, "engine" | "deployments">,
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
        if (isOverwriting) rejectServiceKindChanges(tables, found);
        if (input.isDryRun === true) return { ...row, url, headers, manifest };
        const outcome = await engine.propose({ kind: "update-deployment", id, url, headers, manifest });
        if (!outcome.ok) throw rejectionToError(outcome, { deploymentId: id, url });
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
const updateViaRestate = asAdminRoute(updateRestateDeployment);

/** Holdfast requests have "url". Restate requests have "uri" or "arn". */
export const dualApiRegisterRoute: AdminRoute = (exchange) => {
  const input = jsonBody(exchange);
  const isRestates =
    typeof input === "object" && input !== null && !("url" in input) && ("uri" in input || "arn" in input);
  return isRestates ? registerViaRestate(exchange) : registerDeploymentRoute(exchange);
};

/**
 * Updates a deployment through either API. A Holdfast request has "url" and changes the deployment's address, which lets
 * invocations resume if they cannot continue at the old address.
 */
export const patchDeploymentRoute: AdminRoute = async (exchange) => {
  const body = jsonBody(exchange);
  if (typeof body !== "object" || body === null || !("url" in body)) return updateViaRestate(exchange);
  const input = readFields(body, { url: text, dryRun: asBoolean });
  const url = parseBaseUrl(required(input.url, "url"));
  const { dryRun = false } = input;
  const use = await loadDeploymentUsage(exchange.engine, { withWaiting: true });
  if (dryRun) use.requireComplete();
  try {
    const row = await applyRestateDeploymentPatch(exchange, pathParam(exchange, "id"), {
      url,
      isDryRun: dryRun,
    });
    return { body: { ...deploymentInfo(use, row), ...(dryRun ? { dryRun } : {}) } };
  } catch (error) {
    if (!(error instanceof RestateRefusal)) throw error;
    throw new HoldfastError("deployment-incompatible", { url, reason: error.message });
  }
};
