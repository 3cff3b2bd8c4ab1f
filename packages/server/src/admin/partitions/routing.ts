/** Forwards an admin request from partition 0 to the partition that owns its invocation or key. */

import { placeOf, type ObjectName } from "@holdfast/engine";
import { HoldfastError, parseAwakeableId } from "@holdfast/protocol";

import { param, type AdminExchange } from "../exchange.ts";
import { resolveInvocationId } from "../invocations/invocation-lookup.ts";
import { routingOf } from "./route-table.ts";

/** Returns false if this partition must serve the request. */
export async function forwardToOwner(operation: string, exchange: AdminExchange): Promise<boolean> {
  return (
    exchange.engine.tables.partitions.isCoordinator && forwardTo(await ownerOf(operation, exchange), exchange)
  );
}

/** The owner receives the original headers and the client's address, so it checks the role and writes the audit entry. */
export function forwardTo(
  partition: number | undefined,
  { settings, req, res, body }: AdminExchange,
): boolean {
  const forward = partition === undefined ? undefined : settings.forwarders?.[partition];
  forward?.(Object.assign(req, { body }), res);
  return forward !== undefined;
}

/** Returns undefined for this partition. A malformed ID or body also stays here, where its route rejects it. */
async function ownerOf(operation: string, exchange: AdminExchange): Promise<number | undefined> {
  const { engine, query } = exchange;
  const { partitions } = engine.tables;
  const ownerOfKey = (name: Omit<ObjectName, "service">): number | undefined =>
    partitions.remoteOwnerAt(placeOf(partitions.placement, { ...name, service: param(exchange, "service") }));
  switch (routingOf(operation) ?? "unavailable") {
    case "invocation":
      return partitions.remoteOwnerOf(await resolveInvocationId(engine, param(exchange, "id")));
    case "awakeable":
      return partitions.remoteOwnerOf(parseAwakeableId(param(exchange, "id"))?.invocationId ?? "");
    case "key": {
      const scope = new URLSearchParams(query).get("scope");
      return ownerOfKey({ key: param(exchange, "key"), ...(scope === null ? {} : { scope }) });
    }
    case "key-in-body":
      return ownerOfKey(await keyInBody(exchange));
    case "coordinator":
    case "merged":
      return undefined;
    case "unavailable":
      throw new HoldfastError("partitions-unsupported", { what: operation });
  }
}

async function keyInBody({ engine, body, req }: AdminExchange): Promise<Omit<ObjectName, "service">> {
  try {
    const { key, scope } = await engine.bodies.runOrReject(
      "readRestateState",
      body,
      req.headers["content-type"],
    );
    return { key, ...(scope === undefined ? {} : { scope }) };
  } catch (error) {
    if (error instanceof HoldfastError && error.status < 429) return { key: "" };
    throw error;
  }
}
