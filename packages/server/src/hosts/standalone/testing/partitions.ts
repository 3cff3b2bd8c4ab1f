/**
 * Runs several partitions in the test's own process, which starts much faster than a supervisor. Each partition has its own
 * ingress port, so that a test can choose which one receives a request.
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:net";

import { evenLayout, partitionOfId, routeToPartition, streamKey } from "@holdfast/engine";
import { serve } from "@holdfast/sdk";
import { createPartitionLayout, partitionDirectory, readLayoutFile } from "@holdfast/storage/data-directory";
import { growPartitionCount } from "@holdfast/storage/growth";
import { BUSY_MACHINE_SETTINGS, freePort, TemporaryDirectory } from "@holdfast/testkit";

import { systemClock } from "../../../base/clock.ts";
import { PartitionPeers } from "../../../cluster/partition-peers.ts";
import { loadConfig } from "../config.ts";
import { partitionConfig } from "../partition-config.ts";
import { startServer } from "../server.ts";

/** Starts a server with one partition. */
export function serveUnpartitioned(data: string) {
  const config = loadConfig({ arguments: { data, "ingress.port": 0, "admin.port": 0 } });
  return startServer({ config, onLog: () => {} });
}

/** Creates an empty data directory with partitions. */
export function createData(data: string, count: number): void {
  createPartitionLayout(data, { ...evenLayout(count), generation: 1 });
}

/** Adds partitions to a stopped data directory, and returns the IDs that are exceptions in its new layout. */
export async function growData(data: string, count: number): Promise<string[]> {
  await growPartitionCount(data, count);
  return Object.keys(readLayoutFile(data).exceptions ?? {});
}

export function servePartitions(t, services, settings = {}) {
  const opened = new AsyncDisposableStack();
  const started = startPartitions(opened, services, settings);
  // An uncaught error can end the test during the start.
  t.after(() => Promise.allSettled([started]).then(() => opened.disposeAsync()));
  return started;
}

async function startPartitions(opened: AsyncDisposableStack, services, settings) {
  const folder = opened.use(new TemporaryDirectory());
  const config = loadConfig({
    arguments: { data: folder.path, "partitions.count": 3, ...BUSY_MACHINE_SETTINGS, ...settings },
  });
  // If `settings.data` names a directory with partitions, they are served, and no deployment is registered.
  const { generation, ...layout } =
    readLayoutFile(config.values.data) ??
    evenLayout(config.values["partitions.count"], config.values["partitions.pinned"]);
  const numbers = Array.from({ length: layout.count }, (_, number) => number);
  const handlers = await serve({ services, port: await freePort(), log: () => {} });
  opened.defer(() => handlers.close());
  const secret = randomBytes(32);
  const leaders = numbers.map(() => ({ leader: undefined, epoch: 0 }));
  const [servers, peers, listeners, lines] = [[], [], [], []];
  const listen = async (number: number, name: string): Promise<number> => {
    const server = createServer((socket) => {
      // The port opens before its partition has started, and a client of its previous owner may still connect.
      if (listeners[number] === undefined) socket.destroy();
      else listeners[number].adopt(name, socket);
    }).listen(0, "127.0.0.1");
    await once(server, "listening");
    opened.defer(() => void server.close());
    return server.address().port;
  };
  const ingressPorts = await Promise.all(numbers.map((number) => listen(number, "ingress")));
  const adminPort = await listen(0, "admin");
  const announce = (number: number, leader): void => {
    leaders[number] = leader;
    for (const each of peers) each?.watchOf(number).update(leader);
  };
  const start = async (number: number): Promise<void> => {
    const placement = { ...layout, partition: number };
    const own = {
      data:
        generation !== undefined
          ? partitionDirectory(config.values.data, generation, number)
          : folder.file(String(number)),
      "ingress.port": ingressPorts[number],
      "admin.port": adminPort,
    };
    peers[number] = new PartitionPeers(placement, secret, systemClock);
    for (const other of numbers) peers[number].watchOf(other).update(leaders[other]);
    servers[number] = await startServer({
      config: partitionConfig(config, placement, own),
      onLog: (line) => lines.push(line),
      partition: {
        peers: peers[number],
        epoch: leaders[number].epoch + 1,
        onListening: (each) => (listeners[number] = each),
        onLeader: (leader) => announce(number, leader),
      },
    });
  };
  const stop = async (number: number): Promise<void> => {
    const server = servers[number];
    servers[number] = undefined;
    await server?.close();
    peers[number]?.close();
    announce(number, { ...leaders[number], leader: undefined });
  };
  const starts = numbers.map(start);
  opened.defer(async () => {
    // If one partition fails to start, the others may still be starting.
    await Promise.allSettled(starts);
    await Promise.all(numbers.map(stop));
  });
  await Promise.all(starts);
  const { adminUrl } = servers[0];
  const ingressUrls = servers.map(({ ingressUrl }) => ingressUrl);
  const adminToken = config.values["admin.token"] || undefined;
  if (generation === undefined) {
    const response = await fetch(`${adminUrl}/deployments`, {
      method: "POST",
      headers: {
        "content-type": "application/json",
        ...(adminToken && { authorization: `Bearer ${adminToken}` }),
      },
      body: JSON.stringify({ url: handlers.url }),
    });
    assert.ok(response.ok, await response.text());
  }
  /** Returns an object key, workflow key or scope that belongs to a partition. */
  const keyIn = (partition: number, prefix = "k"): string => {
    for (let number = 0; ; number++)
      if (routeToPartition(layout, prefix + number) === partition) return prefix + number;
  };
  const partitionOf = (id: string) => partitionOfId(layout, id);
  const partitionWithStream = (name: string, scope: string): number =>
    servers.findIndex(
      ({ engine }) => engine.tables.sequences.streams.get(streamKey({ name, scope })) !== undefined,
    );
  return {
    config,
    servers,
    peers,
    adminToken,
    ingressUrls,
    adminUrl,
    handlers,
    lines,
    folder,
    start,
    stop,
    keyIn,
    partitionOf,
    partitionWithStream,
  };
}
