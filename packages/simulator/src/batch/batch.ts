/** Runs a batch of seeds across several processes. */

import { fileURLToPath } from "node:url";

import { Child } from "@holdfast/testkit";

import {
  addReports,
  describeFailure,
  emptyReport,
  type BatchReport,
  type FoundFailure,
  type PlainReport,
} from "./seed-report.ts";
import type { SeedShard, WorkerLine } from "./worker.ts";

export const MAIN: string = fileURLToPath(new URL("../main.ts", import.meta.url));

export type BatchOptions = Omit<SeedShard, "first" | "step"> & {
  readonly jobs: number;
  /** A seeded bug to inject into the product before the run. */
  readonly mutant?: string | undefined;
  readonly onFailure: (found: FoundFailure) => void;
};

export async function runBatch(options: BatchOptions): Promise<BatchReport> {
  const { rotation, end, seconds, failuresMax, jobs } = options;
  const shares = Array.from({ length: jobs }, (_, first): SeedShard => ({
    rotation,
    first,
    step: jobs,
    end,
    seconds,
    failuresMax,
  }));
  const whole = emptyReport();
  for (const report of await Promise.all(shares.map((share) => runWorker(share, options))))
    addReports(whole, report);
  return whole;
}

async function runWorker(share: SeedShard, { mutant, onFailure }: BatchOptions): Promise<PlainReport> {
  const seededBug = mutant === undefined ? [] : ["--mutant", mutant];
  const args = [MAIN, "--worker", JSON.stringify(share), ...seededBug];
  await using worker = new Child({ command: process.execPath, args });
  let seed: string | undefined;
  const read = (text: string): PlainReport | undefined => {
    const line = JSON.parse(text) as WorkerLine;
    if ("report" in line) return line.report;
    if ("started" in line) seed = line.started;
    else onFailure(line.failure);
    return undefined;
  };
  try {
    const report = await worker.line("its report", read, Infinity);
    await worker.kill();
    // Closing the output reads the real clock, which throws once this process has started a run.
    await worker.ended;
    return report;
  } catch (error) {
    if (seed === undefined) throw error;
    throw new Error(describeFailure({ seed, message: (error as Error).message }, mutant), { cause: error });
  }
}
