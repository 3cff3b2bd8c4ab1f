/** The worker thread that fuzzes one target. The main thread may terminate it at any time if it hangs or runs out of memory. */
import { parentPort, workerData } from "node:worker_threads";

import { findTarget } from "../targets.ts";
import { readCorpus } from "./corpus.ts";
import { Fuzzer, type FailingInput, type FuzzResult } from "./fuzzer.ts";
import { InputRunner } from "./input-runner.ts";
import { Random, seedFor } from "./random.ts";
import { createTracker } from "./watch-memory.ts";

export type WorkerTask = {
  readonly target: string;
  readonly seed: number;
  readonly ms: number;
  /** Stops the run after about this many inputs, even if time remains. */
  readonly runs: number;
  readonly memory: SharedArrayBuffer;
  /** The inputs that hung or crashed earlier workers. */
  readonly avoid: readonly Uint8Array[];
};

export type WorkerMessage =
  | { readonly kind: "found"; readonly found: FailingInput }
  | { readonly kind: "done"; readonly fuzzed: FuzzResult };

const task = workerData as WorkerTask;
const target = findTarget(task.target);
const attempts = new InputRunner(target, createTracker(task.memory));
using _stray = attempts.catchStray();
const deadline = performance.now() + task.ms;

const fuzzer = new Fuzzer({
  target,
  attempts,
  random: new Random(seedFor(task.seed, target.name)),
  corpus: readCorpus(target.name)
    .map(({ bytes }) => bytes)
    .filter((bytes) => !task.avoid.some((avoided) => Buffer.compare(avoided, bytes) === 0)),
  hasTime: (executions) => executions < task.runs && performance.now() < deadline,
  onFound: (found) => post({ kind: "found", found }),
});
post({ kind: "done", fuzzed: await fuzzer.run() });

function post(message: WorkerMessage): void {
  parentPort?.postMessage(message);
}
