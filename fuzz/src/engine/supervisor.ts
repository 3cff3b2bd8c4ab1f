/** Runs a target in a supervised worker thread, so that hangs and memory exhaustion are also reported as findings. */
import { Worker } from "node:worker_threads";

import { writeCorpus, writeFinding } from "./corpus.ts";
import type { FuzzResult } from "./fuzzer.ts";
import { watchMemory, Watcher } from "./watch-memory.ts";
import type { WorkerMessage, WorkerTask } from "./worker.ts";

/** At least a thousand times longer than any decoder needs for a few kilobytes. */
const HANG_MS = 10_000;
const POLL_MS = 500;
const HEAP_MB_MAX = 768;
/** The stack size of Node's main thread, where the decoders run in production. */
const STACK_MB = 1;
const RESTARTS_MAX = 5;

export type TargetReport = Omit<FuzzResult, "corpus"> & {
  readonly name: string;
  readonly corpusFiles: number;
};

export type SuperviseOptions = {
  readonly target: string;
  readonly seed: number;
  readonly ms: number;
  readonly runs: number;
  readonly writesCorpus: boolean;
  /** Called for each finding with the path of the saved input and a description of the problem. */
  readonly onFinding: (file: string, text: string) => void;
};

type Ending = { readonly fuzzed: FuzzResult } | { readonly lostTo: Uint8Array };

export async function supervise(options: SuperviseOptions): Promise<TargetReport> {
  const deadline = performance.now() + options.ms;
  /** The inputs that hung or crashed earlier workers. The next worker must not load them from the corpus. */
  const lostTo: Uint8Array[] = [];
  for (;;) {
    const ms = Math.max(0, deadline - performance.now());
    const ending = await runWorker({ ...options, ms, seed: options.seed + lostTo.length }, lostTo);
    if ("fuzzed" in ending) {
      const { fuzzed } = ending;
      if (options.writesCorpus) writeCorpus(options.target, fuzzed.corpus);
      const { executions, blocks, corpus } = fuzzed;
      const findings = fuzzed.findings + lostTo.length;
      return { name: options.target, executions, blocks, findings, corpusFiles: corpus.length };
    }
    lostTo.push(ending.lostTo);
    if (lostTo.length > RESTARTS_MAX)
      return { name: options.target, executions: 0, blocks: 0, findings: lostTo.length, corpusFiles: 0 };
  }
}

function runWorker(options: SuperviseOptions, avoid: readonly Uint8Array[]): Promise<Ending> {
  const { target, seed, ms, runs, onFinding } = options;
  const memory = watchMemory();
  const watcher = new Watcher(memory);
  const workerData: WorkerTask = { target, seed, ms, runs, memory, avoid };
  const worker = new Worker(new URL("worker.ts", import.meta.url), {
    workerData,
    resourceLimits: { maxOldGenerationSizeMb: HEAP_MB_MAX, stackSizeMb: STACK_MB },
  });
  return new Promise((resolve) => {
    const lose = (why: string): void => {
      clearInterval(timer);
      const input = watcher.input();
      onFinding(writeFinding(target, input), why);
      void worker.terminate().then(() => resolve({ lostTo: input }));
    };
    const timer = setInterval(() => {
      if (watcher.runningMs(performance.now()) > HANG_MS) lose(`an input ran for more than ${HANG_MS} ms`);
    }, POLL_MS);
    worker.on("message", (message: WorkerMessage) => {
      if (message.kind === "found") onFinding(writeFinding(target, message.found.input), message.found.text);
      else {
        clearInterval(timer);
        void worker.terminate().then(() => resolve({ fuzzed: message.fuzzed }));
      }
    });
    worker.on("error", (error: Error) => lose(error.stack ?? error.message));
  });
}
