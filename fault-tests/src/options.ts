/** Parses the command-line options. */
import { parseOptions, readNames, readWhole } from "@holdfast/testkit";

import type { Length } from "./experiment.ts";

export type Options = {
  readonly help: boolean;
  readonly length: Length;
  /** The names of the experiments to run. Empty means all. */
  readonly only: readonly string[];
  readonly seed: number;
  readonly rounds: number | undefined;
  readonly json: string | undefined;
  readonly write: boolean;
};

export const HELP = `Runs real processes under real faults and verifies every acknowledgement.

  npm run test:faults -- [options]

  --short         seconds instead of minutes for each experiment; what npm run test:long runs
  --only NAME     only this experiment (repeatable); --help lists them
  --seed N        repeats the choices of an earlier run
  --rounds N      how often it is tried, for cluster and cluster-nats
  --json FILE     writes all results to FILE
  --write         puts the table into docs/internals/testing.md; with --only, its row
  --help`;

const SEED_MAX = 2 ** 32 - 1;

export function readOptions(args: readonly string[], names: readonly string[]): Options {
  const values = parseOptions(args, {
    help: { type: "boolean", short: "h" },
    short: { type: "boolean" },
    only: { type: "string", multiple: true },
    seed: { type: "string" },
    rounds: { type: "string" },
    json: { type: "string" },
    write: { type: "boolean" },
  });
  return {
    help: values.help ?? false,
    length: values.short === true ? "short" : "long",
    only: readNames("experiment", values.only, names),
    seed: readWhole("--seed", values.seed, 0, SEED_MAX) ?? Date.now() % SEED_MAX,
    rounds: readWhole("--rounds", values.rounds, 1),
    json: values.json,
    write: values.write ?? false,
  };
}
