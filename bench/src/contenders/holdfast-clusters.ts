/**
 * Clusters of three Holdfast servers with an external log: PostgreSQL with and without a synchronous standby, MySQL with
 * a semi-synchronous replica, and NATS JetStream.
 */
import { natsProgram, postgresPrograms, PostgresServer, NatsServers } from "@holdfast/testkit";
import { lacksMysql, MysqlPair } from "@holdfast/testkit/mysql-pair";

import type { Contender, ContenderName } from "./contender.ts";
import { holdfast, HOLDFAST_PROGRAM, holdfastProcesses, portArguments } from "./holdfast.ts";
import { HOST, type ServerLocation } from "./processes.ts";
import { RunningCluster, type ClusterKind, type LogSystem } from "./running-cluster.ts";

/** MySQL's default size of the redo log replaces the small one of the tests. */
export const MYSQL_SETTINGS: readonly string[] = ["--innodb-redo-log-capacity=100M"];
export const NO_POSTGRES =
  "PostgreSQL not found: initdb and postgres are not on PATH or in Debian's default location";
const NO_NATS = "NATS server not found: go install github.com/nats-io/nats-server/v2@v2.15.3";

export const holdfastClusters: readonly Contender[] = [
  cluster({
    name: "holdfast-postgres",
    system: "on PostgreSQL",
    settings: [],
    absence: () => (postgresPrograms() === undefined ? NO_POSTGRES : undefined),
    startLog: () => startDatabase(false),
  }),
  cluster({
    name: "holdfast-postgres-standby",
    system: "on PostgreSQL with a standby",
    settings: [["synchronous_standby_names=*", "an entry is committed after it is on both disks"]],
    absence: () => (postgresPrograms() === undefined ? NO_POSTGRES : undefined),
    startLog: () => startDatabase(true),
  }),
  cluster({
    name: "holdfast-mysql",
    system: "on MySQL with a replica",
    settings: [
      [
        "rpl_semi_sync_source_enabled=ON",
        "an entry is committed after it is on the primary's disk and the replica has received it",
      ],
    ],
    absence: () => lacksMysql("MySQL"),
    startLog: startMysql,
  }),
  cluster({
    name: "holdfast-nats",
    system: "on three NATS servers",
    settings: [["sync_interval: always", "an entry is committed after it is on two of three disks"]],
    absence: () => (natsProgram() === undefined ? NO_NATS : undefined),
    startLog: startJetStream,
  }),
];

interface Shared {
  readonly name: ContenderName;
  readonly system: string;
  /** The settings of the log system. */
  readonly settings: Contender["settings"];
  readonly absence: () => string | undefined;
  readonly startLog: () => Promise<LogSystem>;
}

function cluster({ name, system, settings, absence, startLog }: Shared): Contender {
  const kind: ClusterKind = {
    ...holdfastProcesses,
    name,
    startLog,
    readyLine: /"event":"ready"/,
    server: ({ dataDirectory, ingressPort, adminPort, otherPort }, _all, logUrl) => {
      const places = ["--log", logUrl, "--data", dataDirectory, "--set", `cluster.port=${otherPort}`];
      const ports = portArguments(ingressPort, adminPort);
      return {
        command: process.execPath,
        args: [HOLDFAST_PROGRAM, "serve", "--json", ...places, ...ports],
      };
    },
    leader: findLeader,
  };
  return {
    name,
    version: () => `${holdfast.version()} ${system}`,
    settings,
    scenarios: [],
    lacks: new Map(),
    absence: async () => absence(),
    embedded: undefined,
    start: (directory) => RunningCluster.start(kind, directory),
  };
}

async function findLeader(
  all: readonly ServerLocation[],
  asked: ServerLocation,
): Promise<ServerLocation | undefined> {
  const response = await fetch(`http://${HOST}:${asked.adminPort}/cluster`);
  if (!response.ok) return undefined;
  const { servers } = (await response.json()) as {
    readonly servers: ReadonlyArray<{ readonly address: string; readonly role: string }>;
  };
  const leader = servers.find(({ role }) => role === "leading");
  return all.find(({ otherPort }) => leader?.address.endsWith(`:${otherPort}`));
}

async function startDatabase(hasStandby: boolean): Promise<LogSystem> {
  // With this setting, no commit completes until the standby is running.
  const settings = hasStandby ? ["synchronous_standby_names='*'"] : [];
  const primary = await PostgresServer.start({ settings });
  const servers = [primary];
  const stop = async (): Promise<void> => {
    for (const server of servers) await server.stop();
  };
  try {
    if (hasStandby) servers.push(await PostgresServer.startStandby(primary, {}));
  } catch (error) {
    await stop();
    throw error;
  }
  return { url: primary.url(), pids: servers.map(({ pid }) => pid), stop };
}

async function startMysql(): Promise<LogSystem> {
  const pair = await MysqlPair.start("MySQL", { settings: MYSQL_SETTINGS });
  return {
    url: pair.url(),
    pids: [pair.primary.pid, pair.replica.pid],
    stop: () => pair[Symbol.asyncDispose](),
  };
}

async function startJetStream(): Promise<LogSystem> {
  const servers = await NatsServers.start(3);
  return {
    url: servers.url("bench"),
    pids: servers.all.map(({ pid }) => pid),
    stop: () => servers.stop(),
  };
}
