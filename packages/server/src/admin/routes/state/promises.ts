/** The `/services/{service}/promises` routes, for the durable promises of one workflow. */

import {
  declaredPromises,
  promiseExpiryTime,
  toObjectRowKey,
  type ObjectRef,
  type Tables,
} from "@holdfast/engine";
import { HoldfastError, type PromiseInfo } from "@holdfast/protocol";

import { PAGE_BYTES_MAX, pathNotFound, toIso, truncateForList } from "../../../base/index.ts";
import {
  requireService,
  type PromiseRef,
  type PromiseRouteDeps,
  requireWorkflowPromise,
  requireRunHandler,
  validateScope,
  handleSettlePromise,
} from "../../../ingress/index.ts";
import { failureInfo } from "../../../runtime/index.ts";
import { redactPayloads } from "../../operations/access/payload-redaction.ts";
import { previewValue } from "../../operations/values/value-preview.ts";
import { pathParam, readQuery, type AdminResponse, type AdminRequest } from "../request-context.ts";

const BRIEF_LENGTH_MAX = 200;

export function listPromisesRoute(exchange: AdminRequest): AdminResponse {
  const { tables } = exchange.engine;
  const workflow = workflowOf(exchange);
  requireRunHandler(requireService(tables, workflow.service));
  const object = tables.objects.get(toObjectRowKey(workflow));
  // Reject an unknown key, which is probably misspelled. The single-promise route differs: it reports "pending" for any key.
  if (object === undefined) throw new HoldfastError("workflow-not-found", { ...workflow });
  const names = new Set([
    ...(declaredPromises(tables, workflow) ?? new Map<string, unknown>()).keys(),
    ...object.promises.keys(),
  ]);
  let bytes = 0;
  const items = [...names].map((name) => {
    const info = promiseInfo(tables, { ...workflow, name }, bytes > PAGE_BYTES_MAX);
    bytes += JSON.stringify(info).length;
    return redactPayloads(exchange.operator, { ...info, name: truncateForList(name) });
  });
  return { body: { items } };
}

export function getPromiseRoute(exchange: AdminRequest): AdminResponse {
  const address = addressOf(exchange);
  requireWorkflowPromise({ ...exchange, source: "admin" }, address, "all");
  return { body: redactPayloads(exchange.operator, promiseInfo(exchange.engine.tables, address)) };
}

export async function settlePromiseRoute(exchange: AdminRequest): Promise<undefined> {
  const verb = pathParam(exchange, "verb");
  const address = addressOf(exchange);
  if (verb !== "resolve" && verb !== "reject") {
    throw pathNotFound(["services", address.service, "promises", address.key, address.name, verb]);
  }
  const context: PromiseRouteDeps = { ...exchange, source: "admin" };
  const certain = requireWorkflowPromise(context, address, "all");
  await handleSettlePromise(context, exchange.req, exchange.res, { address, certain, verb }, exchange.body);
}

/** `isBrief` shortens the value, because the response is already large. */
function promiseInfo(tables: Tables, address: PromiseRef, isBrief = false): PromiseInfo {
  const row = tables.objects.get(toObjectRowKey(address))?.promises.get(address.name);
  const result = row?.result;
  const waiting = row?.waiters.map(({ id }) => id) ?? [];
  if (row === undefined || result === undefined) return { ...address, status: "pending", waiting };
  const unclaimedUntil = promiseExpiryTime(tables, address, row);
  const rest = {
    completedAt: toIso(row.settledAt),
    ...(unclaimedUntil === undefined ? {} : { unclaimedUntil: toIso(unclaimedUntil) }),
    waiting,
  };
  if (result.kind === "failure")
    return {
      ...address,
      status: "rejected",
      failure: failureInfo(result.failure, isBrief ? BRIEF_LENGTH_MAX : undefined),
      ...rest,
    };
  const value = result.kind === "value" ? { value: previewValue(result.value, isBrief) } : {};
  return { ...address, status: "resolved", ...value, ...rest };
}

function addressOf(exchange: AdminRequest): PromiseRef {
  return { ...workflowOf(exchange), name: pathParam(exchange, "name") };
}

function workflowOf(exchange: AdminRequest): ObjectRef {
  const { scope } = readQuery(exchange, "scope");
  return {
    service: pathParam(exchange, "service"),
    key: pathParam(exchange, "key"),
    ...validateScope(scope),
  };
}
