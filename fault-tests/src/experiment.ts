/** Defines an experiment and its findings. */
import { type EngineOptions, EngineProcess, type TemporaryDirectory } from "@holdfast/testkit";

import type { Requirement } from "./requirements.ts";
import type { Random } from "./workload/random.ts";
import type { Violation } from "./workload/violation.ts";

/**
 * A "short" run takes seconds and is part of `npm run test:long`. A "long" run takes minutes and produces the published
 * results.
 */
export type RunLength = "short" | "long";

export type RunContext = {
  readonly length: RunLength;
  /** Overrides the number of rounds implied by `length`. Only some experiments support this. */
  readonly rounds?: number | undefined;
  readonly random: Random;
  /** A temporary directory that is deleted after the experiment. */
  readonly directory: TemporaryDirectory;
  /** Reports progress to the user. */
  readonly say: (text: string) => void;
};

export type Experiment = {
  readonly name: string;
  /** The description of the experiment in the report. */
  readonly tries: string;
  /** The approximate duration of a long run. */
  readonly minutes: number;
  readonly needs: readonly Requirement[];
  readonly run: (scope: RunContext) => Promise<Finding>;
};

export type Finding = {
  /** The number of rounds that were run. */
  readonly rounds: number;
  /** The number of faults that occurred while they could affect work in progress. */
  readonly faults: number;
  /** The number of acknowledgements that were verified afterward. */
  readonly verified: number;
  readonly violations: readonly Violation[];
  /** Event counts, keyed by description. */
  readonly counts?: Readonly<Record<string, number>>;
  /** Maximum values, keyed by description, such as "s until …". */
  readonly largest?: Readonly<Record<string, number>>;
  /** Additional notes, such as measurements and the limitations of the experiment. */
  readonly notes: readonly string[];
  /** Reasons why this run is inconclusive, such as too little load or too few faults. Any reason makes the run fail. */
  readonly vacuous: readonly string[];
};

/** Returns the value for the length of the run. */
export function byLength<Value>(
  scope: RunContext,
  values: { readonly short: Value; readonly long: Value },
): Value {
  return values[scope.length];
}

/**
 * Starts an engine, runs `work` and then kills the engine. These tests always kill processes instead of stopping them
 * cleanly.
 */
export async function withEngine<Result>(
  options: EngineOptions,
  work: (engine: EngineProcess) => Promise<Result>,
): Promise<Result> {
  const engine = await EngineProcess.start(options);
  try {
    return await work(engine);
  } finally {
    await engine.kill();
  }
}

/** Guards against inconclusive runs. Takes pairs of `[condition, message]` and returns the messages of the unmet conditions. */
export function vacuous(...gates: ReadonlyArray<readonly [isFulfilled: boolean, missing: string]>): string[] {
  return gates.filter(([isFulfilled]) => !isFulfilled).map(([, missing]) => missing);
}
