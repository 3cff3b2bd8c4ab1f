/** Measures the process: versions, memory, CPU time and event-loop delay. */

import { getHeapStatistics } from "node:v8";

import { HOLDFAST_VERSION } from "@holdfast/protocol";

import { DELAY_BUCKETS_MS, Histogram } from "./histogram.ts";
import { toSample, type MetricSample } from "./metric-families.ts";

/** The interval between measurements of the event-loop delay. */
const INTERVAL_MS = 100;

export class EventLoopLagMeter {
  readonly #delays = new Histogram(DELAY_BUCKETS_MS);
  readonly #timer: NodeJS.Timeout;
  #due = performance.now() + INTERVAL_MS;

  constructor() {
    this.#timer = setInterval(() => this.#tick(), INTERVAL_MS).unref();
  }

  #tick(): void {
    const now = performance.now();
    this.#delays.add(Math.max(0, now - this.#due));
    this.#due = now + INTERVAL_MS;
  }

  measure(): MetricSample[] {
    const { user, system } = process.cpuUsage();
    const { used_heap_size: heapUsed, heap_size_limit: heapLimit } = getHeapStatistics();
    return [
      toSample("holdfast_info", 1, HOLDFAST_VERSION, process.versions.node),
      toSample("holdfast_start_time_seconds", performance.timeOrigin / 1_000),
      toSample("holdfast_cpu_seconds_total", (user + system) / 1_000_000),
      toSample("holdfast_memory_bytes", process.memoryUsage.rss()),
      toSample("holdfast_heap_used_bytes", heapUsed),
      toSample("holdfast_heap_limit_bytes", heapLimit),
      toSample("holdfast_event_loop_delay_seconds", this.#delays.read()),
    ];
  }

  close(): void {
    clearInterval(this.#timer);
  }
}
