/** The `/services/{service}/promises` routes, for the durable promises of one workflow. */

import {
  declaredPromises,
  promiseExpiryTime,
  toObjectKey,
  type ObjectName,
  type Tables,
} from "@holdfast/engine";
import { HoldfastError, type PromiseInfo } from "@holdfast/protocol";

import { PAGE_BYTES_MAX, pathNotFound, toIso, truncateForList } from "../../../base/index.ts";
import {
  findService,
  type PromiseAddress,
  type PromiseContext,
  requirePromise,
  requireRunHandler,
  requireScope,
  settlePromise,
} from "../../../ingress/index.ts";
import { failureInfo } from "../../../runtime/index.ts";
import { redactPayloads } from "../../operations/access/payload-redaction.ts";
import { previewValue } from "../../operations/values/value-preview.ts";
import { param, readQuery, type AdminResponse, type AdminExchange } from "../request-context.ts";

const BRIEF_LENGTH_MAX = 200;

export function listPromises(exchange: AdminExchange): AdminResponse {
  const { tables } = exchange.engine;
  const workflow = workflowOf(exchange);
  requireRunHandler(findService(tables, workflow.service));
  const object = tables.objects.get(toObjectKey(workflow));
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

export function getPromise(exchange: AdminExchange): AdminResponse {
  const address = addressOf(exchange);
  requirePromise({ ...exchange, source: "admin" }, address, "all");
  return { body: redactPayloads(exchange.operator, promiseInfo(exchange.engine.tables, address)) };
}

export async function completePromise(exchange: AdminExchange): Promise<undefined> {
  const verb = param(exchange, "verb");
  const address = addressOf(exchange);
  if (verb !== "resolve" && verb !== "reject") {
    throw pathNotFound(["services", address.service, "promises", address.key, address.name, verb]);
  }
  const context: PromiseContext = { ...exchange, source: "admin" };
  const certain = requirePromise(context, address, "all");
  await settlePromise(context, exchange.req, exchange.res, { address, certain, verb }, exchange.body);
}

/** `isBrief` shortens the value, because the response is already large. */
function promiseInfo(tables: Tables, address: PromiseAddress, isBrief = false): PromiseInfo {
  const row = tables.objects.get(toObjectKey(address))?.promises.get(address.name);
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

function addressOf(exchange: AdminExchange): PromiseAddress {
  return { ...workflowOf(exchange), name: param(exchange, "name") };
}

function workflowOf(exchange: AdminExchange): ObjectName {
  const { scope } = readQuery(exchange, "scope");
  return { service: param(exchange, "service"), key: param(exchange, "key"), ...requireScope(scope) };
}
