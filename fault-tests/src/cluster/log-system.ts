/** Starts the systems that store the shared log, each on its own simulated machines, and defines their faults. */
import { setTimeout as wait } from "node:timers/promises";

import { NatsServers, PostgresServer, type PostgresOptions } from "@holdfast/testkit";

import { oneOf } from "../workload/random.ts";
import type { Fault, LogSystem } from "./fault.ts";
import { disconnectFault } from "./machine-faults.ts";
import { startMysql } from "./mysql-log.ts";
import type { Machine, Network } from "./network.ts";
import { freezeFault, killFault } from "./process-faults.ts";

/** The log systems, keyed by the names that experiments use. */
export const LOG_SYSTEMS = {
  postgres: startPostgres,
  mysql: (network: Network): Promise<LogSystem> => startMysql(network, "MySQL"),
  mariadb: (network: Network): Promise<LogSystem> => startMysql(network, "MariaDB"),
  nats: startNats,
};

const PORT = 5432;
const SETTINGS = [
  "synchronous_standby_names='*'",
  "wal_receiver_timeout=3s",
  "wal_sender_timeout=3s",
  "max_wal_size=128MB",
];

/** Starts a primary and a synchronous standby, which holds every acknowledged write. */
async function startPostgres(network: Network): Promise<LogSystem> {
  const start = async (
    name: string,
    make: (options: PostgresOptions) => Promise<PostgresServer>,
  ): Promise<DatabaseServer> => {
    const machine = network.machine(name, ["log"]);
    const { wrapper } = machine;
    return {
      machine,
      server: await make({ host: machine.addressOn("log"), port: PORT, wrapper, settings: SETTINGS }),
    };
  };
  let primary = await start("db1", (options) => PostgresServer.start(options));
  let standby = await start("db2", (options) => PostgresServer.startStandby(primary.server, options));
  const hosts = [primary, standby].map(({ machine }) => `${machine.addressOn("log")}:${PORT}`);

  const promote = (): void => {
    standby.server.promote();
    [primary, standby] = [standby, primary];
  };
  const failOver: Fault = {
    name: "the database failed over",
    begin: async () => {
      await primary.server.kill();
      promote();
    },
    // Restore the standby. No write is acknowledged without it.
    end: async () => {
      await standby.server.copy(primary.server);
      return true;
    },
  };
  /** Makes unreplicated entries visible on the primary, then loses them in a failover. */
  const failOverBehind = (how: Interruption): Fault => {
    const waits = interrupted(primary.server, how, "wait_event = 'SyncRep'");
    return {
      name: `waits for the standby were ${how}, and the database failed over`,
      begin: async () => {
        await standby.server.kill();
        await waits.begin();
      },
      end: async () => {
        const isObserved = await waits.end();
        await primary.server.kill();
        await standby.server.start();
        promote();
        await failOver.end();
        return isObserved;
      },
    };
  };
  return {
    url: `postgres://postgres@${hosts.join(",")}/postgres`,
    chooseFault: (random) => {
      const name = random() < 0.7 ? "the database" : "its standby";
      const { server, machine } = name === "the database" ? primary : standby;
      const how = oneOf(random, ["cancelled", "ended"] as const);
      return oneOf(random, [
        killFault(name, server),
        freezeFault(name, server),
        disconnectFault(name, machine, ["log"]),
        failOver,
        failOverBehind(how),
        failOverBehind(how),
        interrupted(primary.server, how, "true"),
      ]);
    },
  };
}

type DatabaseServer = { readonly machine: Machine; readonly server: PostgresServer };

const INTERRUPTIONS = { cancelled: "pg_cancel_backend", ended: "pg_terminate_backend" };
type Interruption = keyof typeof INTERRUPTIONS;
const INTERRUPT_MS = 200;

/** Simulates an administrator who repeatedly cancels or terminates the Holdfast sessions that match `condition`. */
function interrupted(server: PostgresServer, how: Interruption, condition: string): Fault {
  const sessions = `pg_stat_activity WHERE application_name = 'holdfast' AND ${condition}`;
  let count = 0;
  let timer: NodeJS.Timeout | undefined;
  const interrupt = (): void => {
    count += server.query(`SELECT ${INTERRUPTIONS[how]}(pid) FROM ${sessions}`).length;
  };
  return {
    name: `sessions of the database were ${how}`,
    begin: async () => {
      timer = setInterval(interrupt, INTERRUPT_MS);
    },
    end: async () => {
      clearInterval(timer);
      interrupt();
      // Give the servers time to react to the last interruption.
      await wait(INTERRUPT_MS);
      return count > 0;
    },
  };
}

/** Starts three NATS servers, each with a replica. Two form a quorum. */
async function startNats(network: Network): Promise<LogSystem> {
  const machines = ["n1", "n2", "n3"].map((name) => network.machine(name, ["log"]));
  const places = machines.map((machine) => ({ host: machine.addressOn("log"), wrapper: machine.wrapper }));
  const servers = await NatsServers.start(machines.length, { places });
  return {
    url: servers.url("holdfast"),
    chooseFault: (random) => {
      const index = Math.floor(random() * machines.length);
      const [server, machine] = [servers.all[index], machines[index]];
      if (server === undefined || machine === undefined) throw new Error("There is no such server");
      const name = "a NATS server";
      return oneOf(random, [
        killFault(name, server),
        freezeFault(name, server),
        disconnectFault(name, machine, ["log"]),
      ]);
    },
  };
}
