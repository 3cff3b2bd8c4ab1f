/** Runs workflows continuously in the engine's process and reports the number of steps executed. Shared by all contenders. */

const POLL_MS = 5;

export interface EmbeddedLoad {
  readonly concurrency: number;
  readonly stepsPerWorkflow: number;
  readonly warmupMs: number;
  readonly durationMs: number;
}

/** `run` must execute one workflow with the given key and return the sum of its step results. */
export async function runEmbeddedLoad(
  load: EmbeddedLoad,
  run: (key: string, steps: number) => Promise<number>,
): Promise<void> {
  const { concurrency, stepsPerWorkflow: steps, warmupMs, durationMs } = load;
  const expected = (steps * (steps + 1)) / 2;
  let completed = 0;
  let started = 0;
  let isOver = false;

  const work = async (): Promise<void> => {
    while (!isOver) {
      started += 1;
      const sum = await run(`${process.pid}-${started}`, steps);
      if (sum !== expected) throw new Error(`a workflow returned ${sum}, expected ${expected}`);
      completed += 1;
    }
  };
  const workers = Promise.all(Array.from({ length: concurrency }, work));

  await sleep(warmupMs);
  const before = completed;
  const startedAt = performance.now();
  const cpu = process.cpuUsage();
  await sleep(durationMs);
  // Slow workflows start and complete in waves. Wait for a full wave so that there is something to count.
  while (completed - before < concurrency) await sleep(POLL_MS);
  const { user, system } = process.cpuUsage(cpu);
  const report = {
    steps: (completed - before) * steps,
    elapsedMs: performance.now() - startedAt,
    cpuMicros: user + system,
  };
  isOver = true;
  await workers;
  process.send?.(report);
}

/** Returns the benchmark load. The warm-up and measurement durations come from the last two command-line arguments. */
export function readLoadArguments(): EmbeddedLoad {
  const [warmupMs, durationMs] = process.argv.slice(-2).map(Number);
  return { concurrency: 200, stepsPerWorkflow: 10, warmupMs: warmupMs ?? 0, durationMs: durationMs ?? 0 };
}

function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
