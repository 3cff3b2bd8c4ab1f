/** The routes for single-invocation actions, bulk actions and sends. */

import { callGroupRoutingKey, type Tables } from "@holdfast/engine";
import {
  IngressHeader,
  parseQueueOptions,
  CALL_ACTION_NAMES,
  callActionInfo,
  closestName,
  HoldfastError,
  unsafeJsonNumbers,
  type InvocationAction,
} from "@holdfast/protocol";

import {
  newRequestId,
  asBoolean,
  asCount,
  invalidRequest,
  oneOf,
  pathNotFound,
  readFields,
  rejectLargeNumbers,
  required,
  sdkTakesLargeNumbers,
} from "../../../base/index.ts";
import { sendAsOperator, type AdminSendInput } from "../../../ingress/index.ts";
import { callAllPartitions, PING_RPC } from "../../../runtime/index.ts";
import { actOnInvocationById } from "../../operations/actions/move-verdicts.ts";
import {
  actionFieldParsers,
  parseCallAction,
  type ActionRequest,
} from "../../operations/invocations/action-request.ts";
import { requireInvocation, expandFilterIds } from "../../operations/invocations/invocation-lookup.ts";
import { parseCallFilter } from "../../operations/invocations/invocation-search.ts";
import { forwardToPartition } from "../partition-routing.ts";
import {
  pathParam,
  readQuery,
  type AdminResponse,
  type AdminRequest,
  jsonBody,
  withBodyInspection,
  requireRole,
} from "../request-context.ts";

const BULK_LIMIT_DEFAULT = 1_000_000;

/** The fields that a bulk request has in addition to those of its action. */
const BULK_FIELDS = {
  action: oneOf(...CALL_ACTION_NAMES.filter((action) => callActionInfo(action).isBulk)),
  filter: parseCallFilter,
  dryRun: asBoolean,
  limit: asCount,
  repeat: asBoolean,
  includeCancelled: asBoolean,
  includeSkipped: asBoolean,
};

export async function actOnInvocation(exchange: AdminRequest): Promise<AdminResponse> {
  // Restate clients pass the deployment in the query string.
  const query = readQuery(
    exchange,
    ...(pathParam(exchange, "action") === "resume" ? (["deployment"] as const) : []),
  );
  const action = actionInPath(exchange);
  requireRole(exchange.operator, callActionInfo(action).role);
  const { id } = requireInvocation(exchange.engine, pathParam(exchange, "id"));
  const response = await actOnInvocationById(exchange.engine, id, {
    ...query,
    ...(await requestOf(exchange, action)),
  });
  return { status: response.outcome === "requested" ? 202 : 200, body: response };
}

function actionInPath(exchange: AdminRequest): InvocationAction {
  const name = pathParam(exchange, "action");
  const action = CALL_ACTION_NAMES.find((each) => each === name);
  if (action !== undefined) return action;
  const meant = closestName(name, CALL_ACTION_NAMES);
  const { details } = pathNotFound(["invocations", pathParam(exchange, "id"), name]);
  throw new HoldfastError("not-found", details, {
    hint:
      meant === undefined ? `Valid actions: ${CALL_ACTION_NAMES.join(", ")}.` : `Did you mean "${meant}"?`,
  });
}

export async function startBulkJob(exchange: AdminRequest): Promise<AdminResponse> {
  readQuery(exchange);
  const value = jsonBody(exchange);
  const named = readFields(
    fieldsWhere(value, (name) => name === "action"),
    BULK_FIELDS,
  );
  const action = required(named.action, "action");
  requireRole(exchange.operator, callActionInfo(action).role);
  const input = readFields(value, {
    ...BULK_FIELDS,
    ...actionFieldParsers(action, "many"),
  } as typeof BULK_FIELDS);
  const filter = await expandFilterIds(exchange.engine, required(input.filter, "filter"));
  if (Object.keys(filter).length === 0) {
    throw invalidRequest(
      '"filter" must have at least one condition, to prevent acting on all invocations by mistake',
    );
  }
  for (const field of ["repeat", "includeCancelled", "includeSkipped"] as const) {
    if (input[field] !== undefined && action !== "restart")
      throw invalidRequest(`"${field}" is valid only for the restart action`, { field });
  }
  const request = parseCallAction(
    action,
    fieldsWhere(value, (name) => !Object.hasOwn(BULK_FIELDS, name)),
  );
  if (request.result !== undefined && "command" in request.result) {
    const reason =
      'command numbers can differ between invocations, so specify the step by name in "result.step"';
    throw invalidRequest(reason, { field: "result.command" });
  }
  for (const field of ["keep", "rerun", "repeatSteps", "undone"] as const) {
    if (request[field]?.some((step) => typeof step === "number") === true)
      throw invalidRequest(
        `command numbers can differ between invocations, so specify the steps by name in "${field}"`,
        { field },
      );
  }
  // Each restart checks the numbers for its own service. Reject the job now if no service could accept them.
  const { tables } = exchange.engine;
  const [oversized] = unsafeJsonNumbers(JSON.stringify(request));
  const services = filter.service === undefined ? [...tables.services.keys()] : [filter.service];
  if (oversized !== undefined && !services.some((service) => sdkTakesLargeNumbers(tables, service)))
    rejectLargeNumbers(oversized);
  const { dryRun = false, limit = BULK_LIMIT_DEFAULT, repeat = false, includeCancelled = false } = input;
  // Reject the request if a partition is already unavailable. A job that has started waits for it instead.
  await callAllPartitions(exchange.engine, PING_RPC, undefined);
  const progress = await exchange.bulk.start({
    request: repeat ? { ...request, repeat } : request,
    filter,
    dryRun,
    limit,
    repeat,
    includeCancelled,
    ...(input.includeSkipped !== undefined && { includeSkipped: input.includeSkipped }),
    operator: exchange.operator,
  });
  return { status: 202, body: progress, headers: ["location", `/invocations/bulk/${progress.id}`] };
}

export function listBulkJobs(exchange: AdminRequest): AdminResponse {
  return { body: { items: exchange.bulk.list() } };
}

export function getBulkJob(exchange: AdminRequest): AdminResponse {
  return { body: exchange.bulk.get(pathParam(exchange, "id")) };
}

export async function stopBulkJob(exchange: AdminRequest): Promise<AdminResponse> {
  return { body: await exchange.bulk.stop(pathParam(exchange, "id"), exchange.operator) };
}

function fieldsWhere(value: unknown, isIncluded: (name: string) => boolean): unknown {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).filter(([name]) => isIncluded(name)));
}

/** Reads an action. A step result or a new input is a payload, so the limit on the number of values does not apply to it. */
async function requestOf(exchange: AdminRequest, action: ActionRequest["action"]): Promise<ActionRequest> {
  const { engine, body, req, inspection } = exchange;
  if (action === "restart" && inspection !== undefined)
    return parseCallAction(action, jsonBody(await withBodyInspection(exchange, Infinity), Infinity));
  if (action !== "complete-step" || inspection === undefined)
    return parseCallAction(action, jsonBody(exchange));
  const { rest, value } = await engine.bodies.runOrReject("extractValue", body, req.headers["content-type"]);
  return {
    ...parseCallAction(action, jsonBody(await withBodyInspection({ ...exchange, body: rest }))),
    encodedValue: value,
  };
}

/** `POST /services/{service}/handlers/{handler}/send`: the body is the input. */
export async function operatorSendRoute(exchange: AdminRequest): Promise<AdminResponse | undefined> {
  const { engine, settings, body, req } = exchange;
  const { key, delay, idempotencyKey, ...flow } = readQuery(
    exchange,
    "key",
    "delay",
    "idempotencyKey",
    "scope",
    "limitKey",
    "queue",
  );
  const send = {
    service: pathParam(exchange, "service"),
    handler: pathParam(exchange, "handler"),
    key,
    delay,
    idempotencyKey,
    ...flow,
    body,
    contentType: req.headers["content-type"],
  };
  const owner = ownerOf(engine.tables, send);
  if (owner !== undefined) {
    await forwardToPartition(owner, exchange);
    return undefined;
  }
  const sent = await sendAsOperator(engine, settings, send);
  return { status: 202, body: sent, headers: [IngressHeader.invocationId, sent.invocationId] };
}

/** Returns undefined if this partition serves the request. An invalid request is rejected wherever it is sent. */
function ownerOf(tables: Tables, send: AdminSendInput): number | undefined {
  const { partitions } = tables;
  if (partitions.placement === undefined || !partitions.isCoordinator) return undefined;
  const isPlain = tables.service(send.service)?.handlers.get(send.handler)?.kind === "plain";
  const read = send.queue === undefined ? undefined : parseQueueOptions(send.queue);
  const queueing = typeof read === "string" ? undefined : read;
  const routingKey = callGroupRoutingKey(tables, { ...send, key: isPlain ? "" : (send.key ?? ""), queueing });
  return partitions.remoteOwnerAt(routingKey ?? newRequestId());
}
