/** The `/services` routes of Restate's admin API, which list services and change their options and state. */

import type { ServiceOverrides, ServiceEntry } from "@holdfast/engine";
import { HoldfastError, isRestateEndpoint } from "@holdfast/protocol";

import { asBoolean, invalidRequest, type ParsedFields, type RestateStateChange } from "../../base/index.ts";
import {
  requireHandler,
  requireService,
  rejectionToError,
  requireValidKey,
  validateScope,
} from "../../ingress/index.ts";
import { toRestateHandler, toRestateService } from "../operations/restate-views/service-view.ts";
import { pathParam, queryParam } from "../routes/request-context.ts";
import {
  entriesAfterStateEdits,
  requireStateful,
  suspendHeldStateWriter,
} from "../routes/state/object-state.ts";
import {
  type RestateResponse,
  type RestateRequest,
  toStatus422Error,
  durationField,
  readRestateBody,
} from "./request-context.ts";
import { RestateRefusal, restateUnsupported } from "./restate-errors.ts";
import { serviceOpenApi } from "./service-openapi.ts";

const SERVICE_FIELDS = {
  public: asBoolean,
  idempotency_retention: durationField,
  workflow_completion_retention: durationField,
  journal_retention: durationField,
  inactivity_timeout: durationField,
  abort_timeout: durationField,
};

export function listRestateServices({ engine: { tables } }: RestateRequest): RestateResponse {
  const services = [...tables.services.keys()]
    .filter((name) => tables.retirement(name) === undefined)
    .toSorted()
    .map((name) => toRestateService(tables, requireService(tables, name)));
  return { body: { services } };
}

export function getRestateService(exchange: RestateRequest): RestateResponse {
  return { body: toRestateService(exchange.engine.tables, serviceOf(exchange)) };
}

export function listRestateHandlers(exchange: RestateRequest): RestateResponse {
  const { handlers } = toRestateService(exchange.engine.tables, serviceOf(exchange));
  return { body: { handlers } };
}

export function getRestateHandler(exchange: RestateRequest): RestateResponse {
  const row = serviceOf(exchange);
  const handler = requireHandler(row, pathParam(exchange, "handler"));
  return { body: toRestateHandler(exchange.engine.tables, row, handler) };
}

export function getServiceOpenApi(exchange: RestateRequest): RestateResponse {
  return { body: serviceOpenApi(serviceOf(exchange), exchange.settings.version.ingressUrl) };
}

/** Overrides the manifest's options for the newest revision of the service and all its handlers. */
export async function patchServiceOptions(exchange: RestateRequest): Promise<RestateResponse> {
  const { engine } = exchange;
  const service = serviceOf(exchange).manifest.name;
  const options = readRestateBody(exchange, SERVICE_FIELDS, overridesOf);
  const outcome = await engine.propose({ kind: "configure-service", service, options });
  if (!outcome.ok) throw rejectionToError(outcome, { service });
  return { body: toRestateService(engine.tables, requireService(engine.tables, service)) };
}

function overridesOf(input: ParsedFields<typeof SERVICE_FIELDS>): ServiceOverrides {
  const durations = {
    idempotencyRetentionMs: input.idempotency_retention,
    workflowRetentionMs: input.workflow_completion_retention,
    journalRetentionMs: input.journal_retention,
    inactivityTimeoutMs: input.inactivity_timeout,
    abortTimeoutMs: input.abort_timeout,
  };
  const overrides = Object.entries(durations).filter(([, ms]) => ms !== undefined);
  return {
    ...(input.public === undefined ? {} : { ingressPrivate: !input.public }),
    ...Object.fromEntries(overrides),
  };
}

function serviceOf(exchange: RestateRequest): ServiceEntry {
  return requireService(exchange.engine.tables, pathParam(exchange, "service"));
}

// `POST /services/{service}/state` in Restate's admin API: replaces the whole state of an object or workflow.

/** The `expectedVersion` value that matches any version of the state. */
const ANY_VERSION = -1;

/** Replaces the state. Unlike Restate, this route applies the change before it responds, so that it can report a rejection. */
export async function replaceRestateObjectState(exchange: RestateRequest): Promise<RestateResponse> {
  const { engine, settings } = exchange;
  const service = pathParam(exchange, "service");
  requireStateful(exchange, service);
  const input = await readChange(exchange);
  const { key } = input;
  const scope = validateScope(input.scope);
  requireValidKey(service, key, settings.keyBytesMax);
  await suspendHeldStateWriter(engine, { service, key, ...scope });
  const outcome = await engine.propose({
    kind: "patch-state",
    service,
    key,
    ...scope,
    expectedVersion: input.version === undefined ? ANY_VERSION : versionOf(input.version),
    ...(await entriesAfterStateEdits(engine, input.edits)),
  });
  if (!outcome.ok) throw rejectionToError(outcome, { service, key, ...scope });
  return { status: 202 };
}

async function readChange({ engine, body, req }: RestateRequest): Promise<RestateStateChange> {
  try {
    return await engine.bodies.runOrReject("readRestateState", body, req.headers["content-type"]);
  } catch (error) {
    throw toStatus422Error(error);
  }
}

/**
 * Parses a Holdfast state version. Restate's clients compute a version from the state's contents. Such versions are
 * rejected, so that they cannot match a Holdfast version by accident.
 */
function versionOf(input: string): number {
  const version = /^\d{1,15}$/.test(input) ? Number(input) : Number.NaN;
  if (Number.isNaN(version)) {
    throw invalidRequest(
      '"version" must be the number returned by GET /services/{service}/state/{key}. Omit it to replace the state unconditionally',
      { field: "version" },
    );
  }
  return version;
}

// `POST /internal/services/{service}/serdes/{encode|decode}/{serde}`: asks the service's SDK to convert JSON to the bytes that
// its handlers use, or bytes to JSON for display.

const JSON_TYPE = "application/json";
const BYTES_TYPE = "application/octet-stream";
/** The status that an SDK returns for data that its serde does not accept. */
const UNPROCESSABLE = 422;

export async function handleSerdeRequest(exchange: RestateRequest): Promise<RestateResponse> {
  const { engine, body } = exchange;
  const direction = pathParam(exchange, "direction");
  if (direction !== "encode" && direction !== "decode")
    throw new RestateRefusal(400, `The direction must be encode or decode, not "${direction}"`);
  const service = pathParam(exchange, "service");
  const serde = readSerde(pathParam(exchange, "serde"));
  const deployment = deploymentOf(exchange, service);
  const path = `/serdes/${service}/${direction}/${serde.map(encodeURIComponent).join("/")}`;
  const response = await engine.postToDeployment(deployment, path, body);
  if (response.status !== 200)
    throw sdkRejection(response.status, `${service}/${serde.join("/")}`, direction);
  // Respond only as JSON or plain bytes, regardless of the endpoint's content type, so that a browser never executes the
  // response.
  const isJson = direction === "decode" || response.headers["content-type"] === JSON_TYPE;
  return { bytes: response.body, contentType: isJson ? JSON_TYPE : BYTES_TYPE };
}

/** Splits the name into path segments. */
function readSerde(name: string): string[] {
  const parts = name.split("/");
  if (parts.some((part) => part === "" || part === "." || part === ".."))
    throw new RestateRefusal(400, `"${name.slice(0, 100)}" is not a valid serde name`);
  return parts;
}

/** Returns the requested deployment, or the service's newest deployment. */
function deploymentOf(exchange: RestateRequest, service: string): string {
  const { tables } = exchange.engine;
  const known = tables.service(service);
  const id = queryParam(exchange, "deployment") ?? known?.deployment;
  const row = id === undefined ? undefined : tables.deployments.get(id);
  if (id !== undefined && row === undefined)
    throw new HoldfastError("deployment-not-found", { deploymentId: id });
  if (row?.manifest.services.some(({ name }) => name === service) !== true)
    throw new HoldfastError("service-not-found", { service });
  if (!isRestateEndpoint(row.manifest))
    throw restateUnsupported("serdes for services that do not use a Restate SDK");
  return row.id;
}

function sdkRejection(status: number, serde: string, direction: string): RestateRefusal {
  if (status === UNPROCESSABLE)
    return new RestateRefusal(UNPROCESSABLE, `The serde "${serde}" cannot ${direction} this value`);
  return new RestateRefusal(
    500,
    status === 404
      ? `The deployment has no serde "${serde}" that supports previews`
      : `The deployment responded with status ${status} to a request to ${direction} with the serde "${serde}"`,
  );
}
