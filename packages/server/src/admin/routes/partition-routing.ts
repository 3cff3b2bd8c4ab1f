/** Forwards an admin request from partition 0 to the partition that owns its invocation or key. */

import { setTimeout as wait } from "node:timers/promises";

import { callRoutingKey, type ObjectRef } from "@holdfast/engine";
import { HoldfastError, parseAwakeableId } from "@holdfast/protocol";

import { PING_RPC, callPartition } from "../../runtime/index.ts";
import { expandInvocationIdPrefix } from "../operations/invocations/invocation-lookup.ts";
import { pathParam, type AdminRequest, type RoutePartitioning } from "./request-context.ts";

/** The interval between checks that the owner of a pending request still responds, in ms. */
const CHECK_MS = 500;

/** Returns false if this partition must serve the request. */
export async function forwardAdminToPartition(
  routing: RoutePartitioning,
  exchange: AdminRequest,
): Promise<boolean> {
  const owner = exchange.engine.tables.partitions.isCoordinator
    ? await ownerOf(routing, exchange)
    : undefined;
  if (owner !== undefined) await forwardToPartition(owner, exchange);
  return owner !== undefined;
}

/**
 * The owner receives the original headers and the client's address, so it checks the role and writes the audit entry. The
 * request has no time limit, because a restart can take minutes. It fails if the owner stops responding.
 */
export async function forwardToPartition(
  owner: number,
  { engine, settings, req, res, body }: AdminRequest,
): Promise<void> {
  const forward = settings.forwarders?.[owner];
  if (forward === undefined) throw new HoldfastError("partition-unavailable", { partition: owner });
  const ping = (): Promise<undefined> => callPartition(engine, owner, PING_RPC, undefined);
  const isPending = (): boolean => !res.headersSent && !res.destroyed;
  // Check first, because a frozen owner would apply the change when it resumes, long after the request has failed.
  await ping();
  forward(Object.assign(req, { body }), res);
  for (;;) {
    await wait(CHECK_MS, undefined, { ref: false });
    if (!isPending()) return;
    await ping().catch((error: unknown) => {
      if (isPending()) throw error;
    });
  }
}

/** Returns undefined for this partition. A malformed ID or body also stays here, where its route rejects it. */
async function ownerOf(routing: RoutePartitioning, exchange: AdminRequest): Promise<number | undefined> {
  const { engine, query } = exchange;
  const { partitions } = engine.tables;
  const ownerOfKey = (name: Omit<ObjectRef, "service">): number | undefined =>
    partitions.remoteOwnerAt(
      callRoutingKey(partitions.placement, { ...name, service: pathParam(exchange, "service") }),
    );
  switch (routing) {
    case "invocation":
      return partitions.remoteOwnerOf(await expandInvocationIdPrefix(engine, pathParam(exchange, "id")));
    case "awakeable":
      return partitions.remoteOwnerOf(parseAwakeableId(pathParam(exchange, "id"))?.invocationId ?? "");
    case "key": {
      const scope = new URLSearchParams(query).get("scope");
      return ownerOfKey({ key: pathParam(exchange, "key"), ...(scope === null ? {} : { scope }) });
    }
    case "key-in-body":
      return ownerOfKey(await keyInBody(exchange));
    case "coordinator":
      return undefined;
  }
}

async function keyInBody({ engine, body, req }: AdminRequest): Promise<Omit<ObjectRef, "service">> {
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
