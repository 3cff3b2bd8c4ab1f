/** The routes under `/cluster`, for servers that share a log. */

import { type ClusterInfo, type ClusterServerInfo, HoldfastError } from "@holdfast/protocol";

import type { ClusterAdmin } from "../admin-settings.ts";
import { type AdminRequest, type AdminResponse, readQuery, withAuditEntry } from "../request-context.ts";

export async function getCluster(exchange: AdminRequest): Promise<AdminResponse> {
  readQuery(exchange);
  return { body: await infoOf(clusterOf(exchange)) };
}

/** Responds before handing over leadership, because the response could not be sent afterwards. */
export async function handOverLeadershipRoute(exchange: AdminRequest): Promise<AdminResponse> {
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

export async function finishUpgradeRoute(exchange: AdminRequest): Promise<AdminResponse> {
  readQuery(exchange);
  const { engine, operator } = exchange;
  const cluster = clusterOf(exchange);
  const { upgrade } = await infoOf(cluster);
  await cluster.upgrade.finish();
  if (upgrade !== undefined)
    await withAuditEntry(exchange, operator, (audit) =>
      engine.propose(
        { kind: "keep-documents" },
        audit({ action: "finish upgrade", target: `format ${upgrade.format}` }),
      ),
    );
  return { body: await infoOf(cluster) };
}

export function removeServerRoute(exchange: AdminRequest): Promise<AdminResponse> {
  return changeRemoval(exchange, true);
}

export function cancelServerRemovalRoute(exchange: AdminRequest): Promise<AdminResponse> {
  return changeRemoval(exchange, false);
}

async function changeRemoval(exchange: AdminRequest, isLeaving: boolean): Promise<AdminResponse> {
  readQuery(exchange);
  const { engine, operator, params } = exchange;
  const { name = "" } = params;
  const cluster = clusterOf(exchange);
  if (cluster.partition === undefined || (await cluster.partition.info()).members === undefined) {
    const reason = "every server of this cluster holds all data, so there are no copies to move";
    const hint =
      "Stop the server with SIGTERM. If it is a leader, another server takes over. The cluster then forgets it.";
    throw new HoldfastError("removal-blocked", { name, reason }, { hint });
  }
  const action = isLeaving ? "remove server" : "cancel server removal";
  const audit = (): Promise<unknown> =>
    withAuditEntry(exchange, operator, (entry) =>
      engine.propose({ kind: "keep-documents" }, entry({ action, target: name })),
    );
  await cluster.partition.changeRemoval({ name, isLeaving, audit });
  return { status: 202, body: await infoOf(cluster) };
}

function requireSuccessor(followers: readonly ClusterServerInfo[]): void {
  if (followers.length === 0) throw new HoldfastError("no-other-server");
  if (followers.some(({ unfit }) => unfit === undefined)) return;
  const message = `No other server is healthy enough to lead: ${followers.map(({ name, unfit }) => `${name}, because ${unfit}`).join("; ")}`;
  const hint =
    "Fix these problems or start another server. If you stop this server, one of the others takes over anyway.";
  throw new HoldfastError("no-other-server", {}, { message, hint });
}

function clusterOf({ settings }: AdminRequest): ClusterAdmin {
  if (settings.cluster === undefined) throw new HoldfastError("not-clustered");
  return settings.cluster;
}

async function infoOf(cluster: ClusterAdmin): Promise<ClusterInfo> {
  const info = { ...cluster.info(), ...(await cluster.partition?.info()) };
  const upgrade = cluster.upgrade.status(info);
  return { ...info, ...(upgrade && { upgrade }) };
}
