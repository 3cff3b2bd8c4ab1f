/** The routes for single-invocation actions, bulk actions and sends. */

import { groupedRoutingKey, type Tables } from "@holdfast/engine";
import {
  IngressHeader,
  parseQueueing,
  ACTION_NAMES,
  actionInfo,
  closestName,
  HoldfastError,
  oversizedNumbers,
  type InvocationAction,
} from "@holdfast/protocol";

import {
  newRequestId,
  boolean,
  count,
  invalidRequest,
  oneOf,
  pathNotFound,
  readFields,
  rejectLargeNumbers,
  required,
} from "../../../base/index.ts";
import { operatorSend, type OperatorSend } from "../../../ingress/index.ts";
import { callAllPartitions, PING } from "../../../runtime/index.ts";
import { performActionById } from "../../operations/actions/move-verdicts.ts";
import { actionShape, readAction, type ActionRequest } from "../../operations/invocations/action-request.ts";
import { requireInvocation, expandFilterIds } from "../../operations/invocations/invocation-lookup.ts";
import { readFilter } from "../../operations/invocations/invocation-search.ts";
import { acceptsLargeNumbers } from "../../operations/values/large-numbers.ts";
import { forwardToPartition } from "../partition-routing.ts";
import {
  param,
  readQuery,
  type AdminResponse,
  type AdminExchange,
  jsonBody,
  withInspection,
  requireRole,
} from "../request-context.ts";

const BULK_LIMIT_DEFAULT = 1_000_000;

/** The fields that a bulk request has in addition to those of its action. */
const BULK_FIELDS = {
  action: oneOf(...ACTION_NAMES.filter((action) => actionInfo(action).isBulk)),
  filter: readFilter,
  dryRun: boolean,
  limit: count,
  repeat: boolean,
  includeCancelled: boolean,
};

export async function actOnInvocation(exchange: AdminExchange): Promise<AdminResponse> {
  // Restate clients pass the deployment in the query string.
  const query = readQuery(
    exchange,
    ...(param(exchange, "action") === "resume" ? (["deployment"] as const) : []),
  );
  const action = actionInPath(exchange);
  requireRole(exchange.operator, actionInfo(action).role);
  const { id } = requireInvocation(exchange.engine, param(exchange, "id"));
  const response = await performActionById(exchange.engine, id, {
    ...query,
    ...(await requestOf(exchange, action)),
  });
  return { status: response.outcome === "requested" ? 202 : 200, body: response };
}

function actionInPath(exchange: AdminExchange): InvocationAction {
  const name = param(exchange, "action");
  const action = ACTION_NAMES.find((each) => each === name);
  if (action !== undefined) return action;
  const meant = closestName(name, ACTION_NAMES);
  const { details } = pathNotFound(["invocations", param(exchange, "id"), name]);
  throw new HoldfastError("not-found", details, {
    hint: meant === undefined ? `Valid actions: ${ACTION_NAMES.join(", ")}.` : `Did you mean "${meant}"?`,
  });
}

export async function startBulk(exchange: AdminExchange): Promise<AdminResponse> {
  readQuery(exchange);
  const value = jsonBody(exchange);
  const named = readFields(
    fieldsWhere(value, (name) => name === "action"),
    BULK_FIELDS,
  );
  const action = required(named.action, "action");
  requireRole(exchange.operator, actionInfo(action).role);
  const input = readFields(value, { ...BULK_FIELDS, ...actionShape(action, "many") } as typeof BULK_FIELDS);
  const filter = await expandFilterIds(exchange.engine, required(input.filter, "filter"));
  if (Object.keys(filter).length === 0) {
    throw invalidRequest(
      '"filter" must have at least one condition, to prevent acting on all invocations by mistake',
    );
  }
  for (const field of ["repeat", "includeCancelled"] as const) {
    if (input[field] !== undefined && action !== "restart")
      throw invalidRequest(`"${field}" is valid only for the restart action`, { field });
  }
  const request = readAction(
    action,
    fieldsWhere(value, (name) => !Object.hasOwn(BULK_FIELDS, name)),
  );
  if (request.result !== undefined && "command" in request.result) {
    const reason =
      'command numbers can differ between invocations, so specify the step by name in "result.step"';
    throw invalidRequest(reason, { field: "result.command" });
  }
  for (const field of ["keep", "rerun", "repeatSteps"] as const) {
    if (request[field]?.some((step) => typeof step === "number") === true)
      throw invalidRequest(
        `command numbers can differ between invocations, so specify the steps by name in "${field}"`,
        { field },
      );
  }
  // Each restart checks the numbers for its own service. Reject the job now if no service could accept them.
  const { tables } = exchange.engine;
  const [oversized] = oversizedNumbers(JSON.stringify(request));
  const services = filter.service === undefined ? [...tables.services.keys()] : [filter.service];
  if (oversized !== undefined && !services.some((service) => acceptsLargeNumbers(tables, service)))
    rejectLargeNumbers(oversized);
  const { dryRun = false, limit = BULK_LIMIT_DEFAULT, repeat = false, includeCancelled = false } = input;
  // Reject the request if a partition is already unavailable. A job that has started waits for it instead.
  await callAllPartitions(exchange.engine, PING, undefined);
  const progress = await exchange.bulk.start({
    request: repeat ? { ...request, repeat } : request,
    filter,
    dryRun,
    limit,
    repeat,
    includeCancelled,
    operator: exchange.operator,
  });
  return { status: 202, body: progress, headers: ["location", `/invocations/bulk/${progress.id}`] };
}

export function listBulk(exchange: AdminExchange): AdminResponse {
  return { body: { items: exchange.bulk.list() } };
}

export function getBulk(exchange: AdminExchange): AdminResponse {
  return { body: exchange.bulk.get(param(exchange, "id")) };
}

export async function stopBulk(exchange: AdminExchange): Promise<AdminResponse> {
  return { body: await exchange.bulk.stop(param(exchange, "id"), exchange.operator) };
}

function fieldsWhere(value: unknown, isIncluded: (name: string) => boolean): unknown {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).filter(([name]) => isIncluded(name)));
}

/** Reads an action. A step result or a new input is a payload, so the limit on the number of values does not apply to it. */
async function requestOf(exchange: AdminExchange, action: ActionRequest["action"]): Promise<ActionRequest> {
  const { engine, body, req, inspection } = exchange;
  if (action === "restart" && inspection !== undefined)
    return readAction(action, jsonBody(await withInspection(exchange, Infinity), Infinity));
  if (action !== "complete-step" || inspection === undefined) return readAction(action, jsonBody(exchange));
  const { rest, value } = await engine.bodies.runOrReject("extractValue", body, req.headers["content-type"]);
  return {
    ...readAction(action, jsonBody(await withInspection({ ...exchange, body: rest }))),
    encodedValue: value,
  };
}

/** `POST /services/{service}/handlers/{handler}/send`: the body is the input. */
export async function sendToHandler(exchange: AdminExchange): Promise<AdminResponse | undefined> {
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
    service: param(exchange, "service"),
    handler: param(exchange, "handler"),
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
  const sent = await operatorSend(engine, settings, send);
  return { status: 202, body: sent, headers: [IngressHeader.invocationId, sent.invocationId] };
}

/** Returns undefined if this partition serves the request. An invalid request is rejected wherever it is sent. */
function ownerOf(tables: Tables, send: OperatorSend): number | undefined {
  const { partitions } = tables;
  if (partitions.placement === undefined || !partitions.isCoordinator) return undefined;
  const isPlain = tables.service(send.service)?.handlers.get(send.handler)?.kind === "plain";
  const read = send.queue === undefined ? undefined : parseQueueing(send.queue);
  const queueing = typeof read === "string" ? undefined : read;
  const routingKey = groupedRoutingKey(tables, { ...send, key: isPlain ? "" : (send.key ?? ""), queueing });
  return partitions.remoteOwnerAt(routingKey ?? newRequestId());
}
