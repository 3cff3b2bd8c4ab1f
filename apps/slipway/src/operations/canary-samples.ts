import { runningCanary, writeCanary } from "../database/canaries.ts";
import { addMeasurement, deploymentOfStep, emptyPeriod, type Measurement } from "../model/canary.ts";
import { addCounts, type TrafficSample } from "../model/traffic-counts.ts";
import type { Core } from "./core.ts";

/** The most time that one arrival of canary requests adds to a step. The rest of a longer gap counts as not measured. */
export const GAP_MS_MAX = 10_000;
/** The minimum time between two events that only report new counts. */
const EVENT_MS = 5_000;
/** The arrival time of a step is forgotten after this long. */
const FORGET_MS = 600_000;

/**
 * Adds the edge proxy's samples to the running rollouts.
 *
 * Crash argument: the edge proxy delivers a sample at most once, and a failed transaction is not retried, so no sample counts
 * twice. Measured time is stored in the same transaction as its samples, so lost samples do not count as time. Arrival times
 * are kept only in memory, so the time during which Slipway is down does not count either.
 */
export class CanarySamples {
  readonly #core: Pick<Core, "clock" | "database" | "desired">;
  /** The sums that wait for the database, by step and region. */
  readonly #waiting = new Map<string, Measurement>();
  /** The time at which canary requests last arrived, by step and region. */
  readonly #arrivals = new Map<string, number>();
  #isStoring = false;

  constructor(core: Pick<Core, "clock" | "database" | "desired">) {
    this.#core = core;
  }

  /** Sums up samples in memory. Ignores the samples of routes without a canary. */
  add(samples: readonly TrafficSample[]): void {
    const now = this.#core.clock.now();
    for (const [key, at] of this.#arrivals) if (now - at > FORGET_MS) this.#arrivals.delete(key);
    for (const sample of samples) {
      if (sample.canary === undefined) continue;
      const { step, region, deployment } = sample.canary;
      const key = `${step} ${region}`;
      const sum = this.#waiting.get(key) ?? { step, region, ...emptyPeriod() };
      this.#waiting.set(key, sum);
      const isCanary = deployment === deploymentOfStep(step);
      addCounts(isCanary ? sum.canary : sum.live, sample);
      if (!isCanary) continue;
      sum.measuredMs += Math.max(0, Math.min(now - (this.#arrivals.get(key) ?? now), GAP_MS_MAX));
      this.#arrivals.set(key, now);
    }
  }

  /** Stores the sums. Does nothing while an earlier call is still waiting for the database. */
  async store(): Promise<void> {
    if (this.#isStoring) return;
    this.#isStoring = true;
    try {
      const sums = Map.groupBy(this.#waiting.values(), ({ step }) => deploymentOfStep(step));
      this.#waiting.clear();
      for (const [deployment, measurements] of sums) await this.#storeFor(deployment, measurements);
    } finally {
      this.#isStoring = false;
    }
  }

  async #storeFor(deployment: string, measurements: readonly Measurement[]): Promise<void> {
    const { database, desired, clock } = this.#core;
    const hasEnded = await database.change(async (change) => {
      const canary = await runningCanary(change, deployment);
      if (canary === undefined) return false;
      const now = clock.now();
      for (const measurement of measurements) addMeasurement(deployment, canary, measurement, now);
      const isEnd = canary.state !== "running";
      const isAnnounced = isEnd || now - (canary.announcedAt ?? 0) >= EVENT_MS;
      if (isAnnounced) canary.announcedAt = now;
      await writeCanary(change, deployment, canary, isAnnounced ? now : undefined);
      return isEnd;
    });
    if (hasEnded) await desired.apply();
  }
}
