/** Experiments with three servers and six partitions. The `cluster` experiments cover the faults of the log's backend. */
import type { Experiment } from "../experiment.ts";
import { startMysql, startNats, startPostgres, type Databases } from "../partitions/databases.ts";
import { runRounds } from "../partitions/rounds.ts";
import type { Requirement } from "../requirements.ts";

export const partitions: Experiment = experiment(
  "partitions",
  "Kills and freezes the processes of three servers with six partitions in PostgreSQL and checkpoints in S3, restores the database, and runs a server on a copy of it",
  "postgresql",
  startPostgres,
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
  startNats,
);

function experiment(
  name: string,
  attempts: string,
  need: Requirement,
  startDatabases: (stack: AsyncDisposableStack) => Promise<Databases>,
): Experiment {
  return {
    name,
    tries: attempts,
    minutes: 9,
    needs: ["linux", need, "versitygw"],
    run: async (scope) => {
      await using stack = new AsyncDisposableStack();
      return await runRounds(scope, await startDatabases(stack));
    },
  };
}
