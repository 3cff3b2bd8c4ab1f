/** Runs a batch of seeds across several processes. */

import { Child } from "@holdfast/testkit";

import {
  addReports,
  emptyReport,
  type BatchReport,
  type FoundFailure,
  type PlainReport,
} from "./seed-report.ts";
import type { SeedShard } from "./worker.ts";

export type BatchOptions = {
  /** The program that runs one share of the batch. See `main.ts`. */
  readonly main: string;
  readonly base: string;
  /** The number of the first seed. Defaults to 0. */
  readonly first?: number;
  /** The exclusive upper bound of the seed numbers. */
  readonly seeds: number;
  readonly seconds: number;
  readonly jobs: number;
  readonly failuresMax: number;
  /** A seeded bug to inject into the product before the run. */
  readonly mutant?: string;
  readonly onFailure: (found: FoundFailure) => void;
};

/** A line that a worker prints. */
export type WorkerLine = { readonly failure: FoundFailure } | { readonly report: PlainReport };

export async function runBatch(options: BatchOptions): Promise<BatchReport> {
  const { first = 0 } = options;
  const shares = Array.from({ length: options.jobs }, (_, job): SeedShard => ({
    base: options.base,
    first: first + job,
    step: options.jobs,
    end: options.seeds,
    seconds: options.seconds,
    failuresMax: options.failuresMax,
    repeats: options.mutant === undefined,
  }));
  const whole = emptyReport();
  for (const report of await Promise.all(shares.map((share) => runWorker(share, options))))
    addReports(whole, report);
  return whole;
}

async function runWorker(share: SeedShard, { main, mutant, onFailure }: BatchOptions): Promise<PlainReport> {
  const seededBug = mutant === undefined ? [] : ["--mutant", mutant];
  const args = [main, "--worker", JSON.stringify(share), ...seededBug];
  await using worker = new Child({ command: process.execPath, args });
  const read = (text: string): PlainReport | undefined => {
    const line = JSON.parse(text) as WorkerLine;
    if ("report" in line) return line.report;
    onFailure(line.failure);
    return undefined;
  };
  return await worker.line("its report", read, Infinity);
}
