/**
 * Experiments with several servers that share a log. Any Holdfast server or log server may be killed, frozen or
 * disconnected.
 */
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { runIsolated } from "../cluster/namespaces.ts";
import type { RoundsInput } from "../cluster/rounds.ts";
import { byLength, type Experiment, type Finding } from "../experiment.ts";

const PROGRAM = fileURLToPath(new URL("../cluster/rounds-program.ts", import.meta.url));
const SEED_MAX = 2 ** 32;

export const clusters = experiment(
  "cluster",
  "postgres",
  "Kills, freezes, disconnects or replaces any of three servers, PostgreSQL and its standby, and terminates database sessions, under load from both SDKs",
  ["network", "postgresql"],
);

export const clustersOnMysql = experiment(
  "cluster-mysql",
  "mysql",
  "Repeats the cluster experiment with the log in MySQL, whose semi-synchronous replication falls back to asynchronous",
  ["network", "mysql"],
);

export const clustersOnMariadb = experiment(
  "cluster-mariadb",
  "mariadb",
  "Repeats the MySQL experiment with MariaDB",
  ["network", "mariadb"],
);

export const clustersOnNats = experiment(
  "cluster-nats",
  "nats",
  "Repeats the cluster experiment with the log in three NATS servers",
  ["network", "nats-server"],
);

function experiment(
  name: string,
  system: RoundsInput["system"],
  attempts: string,
  needs: Experiment["needs"],
): Experiment {
  return {
    name,
    tries: attempts,
    minutes: 6,
    needs,
    run: (scope) => {
      const seed = Math.floor(scope.random() * SEED_MAX);
      const rounds = scope.rounds ?? byLength(scope, { short: 5, long: 100 });
      const outputs = join(tmpdir(), `holdfast-${name}-${seed}`);
      return runIsolated<Finding>({
        program: PROGRAM,
        input: { system, rounds, seed, outputs } satisfies RoundsInput,
        directory: scope.directory.path,
        say: scope.say,
      });
    },
  };
}
