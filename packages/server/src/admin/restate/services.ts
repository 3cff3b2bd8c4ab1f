/** The `/services` routes of Restate's admin API, which list services and change their options. */

import type { ServiceOverrides, ServiceRow } from "@holdfast/engine";

import { boolean, type ParsedFields } from "../../base/index.ts";
import { findHandler, findService, rejectionError } from "../../ingress/index.ts";
import { restateHandler, restateService } from "../operations/restate-views/service-view.ts";
import { param } from "../routes/exchange.ts";
import type { RestateResponse, RestateExchange } from "./exchange.ts";
import { durationField, readRequest } from "./request.ts";
import { serviceOpenApi } from "./service-openapi.ts";

const SERVICE_FIELDS = {
  public: boolean,
  idempotency_retention: durationField,
  workflow_completion_retention: durationField,
  journal_retention: durationField,
  inactivity_timeout: durationField,
  abort_timeout: durationField,
};

export function listRestateServices({ engine: { tables } }: RestateExchange): RestateResponse {
  const services = [...tables.services.keys()]
    .toSorted()
    .map((name) => restateService(tables, findService(tables, name)));
  return { body: { services } };
}

export function getRestateService(exchange: RestateExchange): RestateResponse {
  return { body: restateService(exchange.engine.tables, serviceOf(exchange)) };
}

export function listHandlers(exchange: RestateExchange): RestateResponse {
  const { handlers } = restateService(exchange.engine.tables, serviceOf(exchange));
  return { body: { handlers } };
}

export function getHandler(exchange: RestateExchange): RestateResponse {
  const row = serviceOf(exchange);
  const handler = findHandler(row, param(exchange, "handler"));
  return { body: restateHandler(exchange.engine.tables, row, handler) };
}

export function getOpenApi(exchange: RestateExchange): RestateResponse {
  return { body: serviceOpenApi(serviceOf(exchange), exchange.settings.version.ingressUrl) };
}

/** Overrides the manifest's options for the newest revision of the service and all its handlers. */
export async function patchService(exchange: RestateExchange): Promise<RestateResponse> {
  const { engine } = exchange;
  const service = serviceOf(exchange).manifest.name;
  const options = readRequest(exchange, SERVICE_FIELDS, overridesOf);
  const outcome = await engine.propose({ kind: "configure-service", service, options });
  if (!outcome.ok) throw rejectionError(outcome, { service });
  return { body: restateService(engine.tables, findService(engine.tables, service)) };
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

function serviceOf(exchange: RestateExchange): ServiceRow {
  return findService(exchange.engine.tables, param(exchange, "service"));
}
