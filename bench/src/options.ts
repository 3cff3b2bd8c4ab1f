/** Parses the benchmark's command-line options. */
import { parseOptions, readNames, readInteger } from "@holdfast/testkit";

import { CONTENDER_NAMES, type ContenderName } from "./contenders/contender.ts";

/** Contenders excluded from a quick run. It includes `restate-tuned`, which is the fastest peer and therefore the baseline. */
const NOT_QUICK: readonly ContenderName[] = ["holdfast-restate-sdk", "restate"];
const ROUNDS = 3;
/** The default `checkpoint.interval`, so that every measurement contains its share of checkpoints. */
const DURATION_MS = 10_000;
const QUICK_DURATION_MS = 500;
const QUICK_STALL_PERCENT = 10;
const ROUNDS_MAX = 100;
/** The minimum needed to fill one page of each list. */
const STORED_MIN = 10_000;

export interface Options {
  readonly help: boolean;
  readonly quick: boolean;
  readonly rounds: number;
  readonly contenders: readonly ContenderName[];
  /** The names of the scenarios to run. Empty means all. */
  readonly only: readonly string[];
  readonly json: string | undefined;
  readonly report: string | undefined;
  readonly postgres: string | undefined;
  /** The number of concurrently sleeping invocations, for all contenders. Defaults to the scenario's own value. */
  readonly sleepers: number | undefined;
  /** The number of completed invocations in the store in the `stored` scenario. */
  readonly stored: number | undefined;
  /** The size of the `stall` scenarios, as a percentage of their full size. */
  readonly stallPercent: number;
  /** The duration of one measurement. Smoke tests override the default. */
  readonly durationMs: number;
}

export const HELP = `Benchmarks Holdfast against comparable systems and prints medians and ratios.

  npm run bench -- [options]

A full run takes about 90 minutes on two cores. The sleepers, pages, streams, chat, stall, growth, overload, go
and cluster (servers that share a log) scenarios run only if you select them with --only.

  --quick              run shorter, smaller measurements (under five minutes)
  --only NAME[,NAME]   run only these scenarios; --help lists them
  --contenders A[,B]   systems to measure: ${CONTENDER_NAMES.join(", ")}
  --rounds N           number of times to repeat each measurement; default ${ROUNDS}
  --duration MS        duration of each measurement; default ${DURATION_MS}, quick ${QUICK_DURATION_MS}
  --sleepers N         number of sleeping invocations in sleepers and cluster-join
  --stored N           number of completed invocations in the stored scenario
  --stall-percent N    size of the stall scenarios, in percent; default 100, quick ${QUICK_STALL_PERCENT}
  --postgres URL       PostgreSQL server for DBOS; default HOLDFAST_BENCH_POSTGRES, or a temporary server
  --json FILE          write all results to FILE after each scenario
  --report FILE        update docs/internals/benchmarks.md from the results in FILE, without measuring
  --help`;

export function readOptions(
  args: readonly string[],
  variables: NodeJS.ProcessEnv,
  scenarios: readonly string[],
): Options {
  const values = parseOptions(args, {
    help: { type: "boolean", short: "h" },
    quick: { type: "boolean" },
    rounds: { type: "string" },
    contenders: { type: "string" },
    only: { type: "string" },
    json: { type: "string" },
    report: { type: "string" },
    postgres: { type: "string" },
    duration: { type: "string" },
    sleepers: { type: "string" },
    "stall-percent": { type: "string" },
    stored: { type: "string" },
  });
  const quick = values.quick ?? false;
  const contenders = readNames("contender", values.contenders, CONTENDER_NAMES);
  const usual = CONTENDER_NAMES.filter((name) => !quick || !NOT_QUICK.includes(name));
  return {
    help: values.help ?? false,
    quick,
    rounds: readInteger("--rounds", values.rounds, 1, ROUNDS_MAX) ?? ROUNDS,
    contenders: values.contenders === undefined ? usual : contenders,
    only: readNames("scenario", values.only, scenarios),
    json: values.json,
    report: values.report,
    postgres: values.postgres ?? variables["HOLDFAST_BENCH_POSTGRES"],
    sleepers: readInteger("--sleepers", values.sleepers, 1),
    stored: readInteger("--stored", values.stored, STORED_MIN),
    stallPercent:
      readInteger("--stall-percent", values["stall-percent"], 1, 100) ?? (quick ? QUICK_STALL_PERCENT : 100),
    durationMs: readInteger("--duration", values.duration, 1) ?? (quick ? QUICK_DURATION_MS : DURATION_MS),
  };
}
