/** Measures how long a workload delays an unrelated small call, the bystander. */
import { setTimeout as wait } from "node:timers/promises";

const INTERVAL_MS = 20;

export interface StallProbe {
  call(): Promise<unknown>;
  /** Returns the cumulative CPU time of the server's main thread. */
  threadCpuMs(): number;
}

export interface Stalls {
  /** The most CPU time that the main thread used during one call. */
  readonly stallMs: number;
  readonly p99StallMs: number;
  /** The latency of the slowest call. Unlike the stall, it includes time spent waiting for the disk and for a core. */
  readonly latencyMs: number;
  readonly seconds: number;
}

/** Calls the bystander repeatedly until `work` ends. Rejects if the work or any call fails. */
export async function measureStalls(probe: StallProbe, work: () => Promise<void>): Promise<Stalls> {
  const stalls: number[] = [];
  let latencyMs = 0;
  const finished = new AbortController();
  const observe = async (): Promise<void> => {
    while (!finished.signal.aborted) {
      const sentAt = performance.now();
      const cpuBefore = probe.threadCpuMs();
      await probe.call();
      stalls.push(probe.threadCpuMs() - cpuBefore);
      const elapsedMs = performance.now() - sentAt;
      latencyMs = Math.max(latencyMs, elapsedMs);
      if (elapsedMs < INTERVAL_MS) await wait(INTERVAL_MS - elapsedMs);
    }
  };
  const startedAt = performance.now();
  await Promise.all([observe(), work().finally(() => finished.abort())]);
  stalls.sort((a, b) => b - a);
  return {
    stallMs: stalls[0] ?? 0,
    p99StallMs: stalls[Math.floor(stalls.length / 100)] ?? 0,
    latencyMs,
    seconds: (performance.now() - startedAt) / 1_000,
  };
}
