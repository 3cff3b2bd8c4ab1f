/** Starts a MySQL or MariaDB primary and its semi-synchronous replica on simulated machines, and defines their faults. */
import { setTimeout as wait } from "node:timers/promises";

import type { MariadbServer } from "@holdfast/testkit/mariadb";
import { MysqlPair, type MysqlFlavor } from "@holdfast/testkit/mysql-pair";

import { oneOf } from "../workload/random.ts";
import type { Fault, LogSystem } from "./fault.ts";
import { disconnectFault } from "./machine-faults.ts";
import type { Machine, Network } from "./network.ts";
import { freezeFault, killFault } from "./process-faults.ts";

const PORT = 3306;
/** Shorter than most faults, so that the primary often falls back to asynchronous replication. */
const FALLBACK_MS = 300;
const INTERRUPT_MS = 200;

export async function startMysql(network: Network, flavor: MysqlFlavor): Promise<LogSystem> {
  const [one, two] = [network.machine("db1", ["log"]), network.machine("db2", ["log"])];
  const placeOf = (machine: Machine) => ({
    host: machine.addressOn("log"),
    port: PORT,
    wrapper: machine.wrapper,
  });
  const pair = await MysqlPair.start(flavor, {
    places: [placeOf(one), placeOf(two)],
    fallbackMs: FALLBACK_MS,
  });
  const machineOf = ({ host }: MariadbServer): Machine => (host === one.addressOn("log") ? one : two);

  // No write is acknowledged until the new primary has a replica.
  const restore = async (): Promise<boolean> => (await pair.rebuildReplica(), true);
  const failOver: Fault = {
    name: "the database failed over",
    begin: async () => {
      await pair.primary.kill();
      await pair.promote();
    },
    end: restore,
  };
  const failOverRunning: Fault = {
    name: "the database failed over, and the old primary kept running",
    begin: () => pair.promote(),
    end: restore,
  };
  /** Makes unreplicated entries visible on the primary, and then loses them in a failover. */
  const failOverBehind: Fault = {
    name: "replication fell back to asynchronous, and the database failed over",
    begin: async () => void (await pair.replica.query("STOP REPLICA IO_THREAD")),
    end: async () => {
      await wait(2 * FALLBACK_MS);
      const isObserved = (await pair.status("status")) === "OFF";
      await failOver.begin();
      return (await restore()) && isObserved;
    },
  };
  return {
    // MySQL creates a self-signed certificate, and MariaDB has none.
    url: pair.url(flavor === "MySQL" ? "tls=unverified" : "tls=off"),
    chooseFault: (random) => {
      const isPrimary = random() < 0.7;
      const [name, server] = isPrimary ? ["the database", pair.primary] : ["its replica", pair.replica];
      const controls = {
        kill: () => server.kill(),
        start: () => (isPrimary ? pair.restartPrimary() : pair.restartReplica()),
        signal: (signal: NodeJS.Signals) => server.signal(signal),
      };
      return oneOf(random, [
        killFault(name, controls),
        freezeFault(name, controls),
        disconnectFault(name, machineOf(server), ["log"]),
        failOver,
        failOverRunning,
        failOverBehind,
        failOverBehind,
        interrupted(pair.primary, oneOf(random, ["QUERY", "CONNECTION"] as const)),
      ]);
    },
  };
}

/** Simulates an administrator who repeatedly kills the statements or the sessions of the Holdfast servers. */
function interrupted(server: MariadbServer, what: "QUERY" | "CONNECTION"): Fault {
  let [count, isOver, running] = [0, false, Promise.resolve()];
  const interrupt = async (): Promise<void> => {
    const sessions = await server.query(
      "SELECT id FROM information_schema.processlist WHERE user = 'holdfast'",
    );
    // A session can end before it is killed.
    for (const { id } of sessions as ReadonlyArray<{ readonly id: number }>)
      count += await server.query(`KILL ${what} ${id}`).then(
        () => 1,
        () => 0,
      );
    await wait(INTERRUPT_MS);
    if (!isOver) await interrupt();
  };
  return {
    name: `${what === "QUERY" ? "statements" : "sessions"} of the database were killed`,
    begin: async () => void (running = interrupt()),
    end: async () => {
      isOver = true;
      await running;
      return count > 0;
    },
  };
}
