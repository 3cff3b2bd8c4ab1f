/** Experiments with three servers and six partitions. The `cluster` experiments cover the faults of the log's backend. */
import { NatsServers, PostgresServer } from "@holdfast/testkit";
import { MysqlPair, type MysqlFlavor } from "@holdfast/testkit/mysql-pair";

import type { Experiment } from "../experiment.ts";
import { runRounds } from "../partitions/rounds.ts";
import type { Need } from "../tools.ts";

// No power failure is simulated, so syncs would only slow the rounds down.
export const partitions: Experiment = experiment(
  "partitions",
  "Kills and freezes servers and single processes of three servers with six partitions in PostgreSQL, while the partitions call each other and their leaders are rebalanced",
  "postgresql",
  async (stack) =>
    stack.adopt(await PostgresServer.start({ settings: ["fsync=off"] }), (server) => server.stop()).url(),
);

export const partitionsOnMysql: Experiment = experiment(
  "partitions-mysql",
  "Repeats the partitions experiment with the logs in MySQL",
  "mysql",
  (stack) => startMysql(stack, "MySQL"),
);

export const partitionsOnMariadb: Experiment = experiment(
  "partitions-mariadb",
  "Repeats the partitions experiment with the logs in MariaDB",
  "mariadb",
  (stack) => startMysql(stack, "MariaDB"),
);

export const partitionsOnNats: Experiment = experiment(
  "partitions-nats",
  "Repeats the partitions experiment with the logs in NATS",
  "nats-server",
  async (stack) => stack.adopt(await NatsServers.start(1), (servers) => servers.stop()).url("holdfast"),
);

async function startMysql(stack: AsyncDisposableStack, flavor: MysqlFlavor): Promise<string> {
  return stack.use(await MysqlPair.start(flavor)).url("tls=off");
}

function experiment(
  name: string,
  tries: string,
  need: Need,
  startLog: (stack: AsyncDisposableStack) => Promise<string>,
): Experiment {
  return {
    name,
    tries,
    minutes: 9,
    needs: ["linux", need],
    run: async (scope) => {
      await using stack = new AsyncDisposableStack();
      return await runRounds(scope, await startLog(stack));
    },
  };
}
