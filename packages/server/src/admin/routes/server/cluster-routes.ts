/** The routes `/cluster` and `/cluster/hand-over`, for servers that share a log. */

import { HoldfastError, type ClusterInfo, type ClusterServerInfo } from "@holdfast/protocol";

import type { ClusterAccess } from "../admin-settings.ts";
import { type AdminExchange, type AdminResponse, readQuery, withAuditEntry } from "../request-context.ts";

export async function getCluster(exchange: AdminExchange): Promise<AdminResponse> {
  readQuery(exchange);
  return { body: await infoOf(clusterOf(exchange)) };
}

async function infoOf(cluster: ClusterAccess): Promise<ClusterInfo> {
  const info = cluster.info();
  return cluster.partition === undefined
    ? info
    : { ...info, partitions: await cluster.partition.partitions() };
}

/** Responds before handing over leadership, because the response could not be sent afterwards. */
export async function handOver(exchange: AdminExchange): Promise<AdminResponse> {
  readQuery(exchange);
  const { engine, operator } = exchange;
  const cluster = clusterOf(exchange);
  const info = await infoOf(cluster);
  const target = info.servers[0]?.name ?? "";
  for (const { servers } of [info, ...(info.partitions ?? [])])
    if (servers[0]?.name === target) requireSuccessor(servers.slice(1));
  const risk = await cluster.checkLog();
  if (risk !== undefined) throw new HoldfastError("handover-unsafe", {}, { message: risk.message });
  await withAuditEntry(exchange, operator, (audit) =>
    engine.propose({ kind: "keep-documents" }, audit({ action: "hand over", target })),
  );
  setImmediate(() => cluster.handOver());
  return { status: 202, body: info };
}

function requireSuccessor(followers: readonly ClusterServerInfo[]): void {
  if (followers.length === 0) throw new HoldfastError("no-other-server");
  if (followers.some(({ unfit }) => unfit === undefined)) return;
  const message = `No other server is healthy enough to lead: ${followers.map(({ name, unfit }) => `${name}, because ${unfit}`).join("; ")}`;
  const hint =
    "Fix these problems or start another server. If you stop this server, one of the others takes over anyway.";
  throw new HoldfastError("no-other-server", {}, { message, hint });
}

function clusterOf({ settings }: AdminExchange): ClusterAccess {
  if (settings.cluster === undefined) throw new HoldfastError("not-clustered");
  return settings.cluster;
}
