/**
 * The Restate contenders: its server, with handlers that use its SDK in a separate process. One variant uses the defaults,
 * and one is tuned.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as wait } from "node:timers/promises";

import type { Contender, ContenderName } from "./contender.ts";
import { installPeers, PEERS, peerVersion } from "./peers.ts";
import { HOST, type ServerLocation, type ServerProgram } from "./processes.ts";
import { RunningCluster, type ClusterKind } from "./running-cluster.ts";
import { RunningTwoProcesses, type TwoProcesses } from "./two-processes.ts";

const SERVER = join(
  PEERS,
  `node_modules/@restatedev/restate-server-${process.platform}-${process.arch}/bin/restate-server`,
);

/** Tuning settings by environment variable, each with its reason. None of them weakens durability. */
const TUNING: ReadonlyArray<readonly [variable: string, value: string, reason: string]> = [
  [
    "RESTATE_DEFAULT_NUM_PARTITIONS",
    "2",
    "one partition per core of a small machine instead of 24, for fewer and larger batches",
  ],
  ["RESTATE_LOG_FILTER", "warn", "routine events are not logged"],
  ["RESTATE_DISABLE_PROMETHEUS", "true", "no metrics"],
  ["RESTATE_ROCKSDB_PERF_LEVEL", "disable", "no RocksDB performance counters"],
];

const HANDLERS = join(PEERS, "restate-handlers.mjs");
/**
 * Partitions move between the servers during the first seconds. Workflows in flight at that time are invoked twice and
 * return an error.
 */
const SPREADING_MS = 15_000;
const registration = (url: string): object => ({ uri: url });

function program(
  { dataDirectory, ingressPort, adminPort, otherPort }: ServerLocation,
  settings: Readonly<Record<string, string>>,
): ServerProgram {
  return {
    command: SERVER,
    args: ["--no-logo"],
    environment: {
      RESTATE_BASE_DIR: dataDirectory,
      RESTATE_NODE_NAME: "bench",
      RESTATE_LISTEN_MODE: "tcp",
      RESTATE_BIND_ADDRESS: `${HOST}:${otherPort}`,
      RESTATE_INGRESS__BIND_ADDRESS: `${HOST}:${ingressPort}`,
      RESTATE_ADMIN__BIND_ADDRESS: `${HOST}:${adminPort}`,
      RESTATE_DISABLE_TELEMETRY: "true",
      RESTATE_LOG_DISABLE_ANSI_CODES: "true",
      DO_NOT_TRACK: "1",
      ...settings,
    },
  };
}

const common = {
  version: () =>
    `${peerVersion("@restatedev/restate-server")}, SDK ${peerVersion("@restatedev/restate-sdk")}`,
  lacks: new Map([["embedded", "Restate has no embedded mode"]]),
  embedded: undefined,
  absence: async () =>
    installPeers() ??
    (existsSync(SERVER)
      ? undefined
      : `no Restate server is available for ${process.platform}-${process.arch}`),
};

function processesOf(name: ContenderName, tuning: typeof TUNING): TwoProcesses {
  const settings = Object.fromEntries(tuning.map(([variable, value]) => [variable, value]));
  return {
    name,
    handlers: HANDLERS,
    registration,
    server: (places) => program(places, settings),
  };
}

function contender(name: ContenderName, tuning: typeof TUNING): Contender {
  return {
    ...common,
    name,
    settings: tuning.map(([variable, value, reason]) => [`${variable}=${value}`, reason]),
    start: (directory) => RunningTwoProcesses.start(processesOf(name, tuning), directory),
  };
}

export const restate = contender("restate", []);
export const restateTuned = contender("restate-tuned", TUNING);
export const restateTunedProcesses = processesOf("restate-tuned", TUNING);

/** Follows Restate's guide for a three-node cluster. Every server leads some partitions and accepts requests for all of them. */
const clusterKind: ClusterKind = {
  name: "restate-cluster",
  handlers: HANDLERS,
  registration,
  startLog: undefined,
  readyLine: undefined,
  server: (own, all) => {
    const addresses = all.map(({ otherPort }) => `http://${HOST}:${otherPort}`);
    return program(own, {
      RESTATE_CLUSTER_NAME: "bench",
      RESTATE_NODE_NAME: `bench-${own.otherPort}`,
      RESTATE_ADVERTISED_ADDRESS: `http://${HOST}:${own.otherPort}`,
      RESTATE_AUTO_PROVISION: String(own === all[0]),
      RESTATE_DEFAULT_REPLICATION: "2",
      RESTATE_METADATA_CLIENT__ADDRESSES: JSON.stringify(addresses),
    });
  },
  leader: async (_all, asked) => asked,
};

export const restateCluster: Contender = {
  ...common,
  name: "restate-cluster",
  settings: [["RESTATE_DEFAULT_REPLICATION=2", "three servers, which tolerate the loss of one"]],
  scenarios: [],
  start: async (directory) => {
    const running = await RunningCluster.start(clusterKind, directory);
    await wait(SPREADING_MS);
    return running;
  },
};
