import { deploymentOfCanaryStep, emptyCanaryPeriod, type CanaryMeasurement } from "./canary.ts";
import { addTrafficCounts, emptyTrafficCounts, type TrafficSample } from "./traffic-counts.ts";

/** The most time that one arrival of canary requests adds to a step. The rest of a longer gap counts as not measured. */
export const CANARY_GAP_MS_MAX = 10_000;
/** The arrival time of a step is forgotten after this long. */
const FORGET_MS = 600_000;

/** Sums up the samples of all edge proxies by step and region. */
export class CanaryMeasurements {
  readonly #sums = new Map<string, CanaryMeasurement>();
  /** The time at which canary requests last arrived, by step and region. */
  readonly #arrivals = new Map<string, number>();

  /** Ignores the samples of routes without a canary. */
  add(samples: readonly TrafficSample[], now: number): void {
    for (const [key, at] of this.#arrivals) if (now - at > FORGET_MS) this.#arrivals.delete(key);
    for (const sample of samples) {
      if (sample.canary === undefined) continue;
      const { step, region, deployment } = sample.canary;
      const key = `${step} ${region}`;
      const sum = this.#sums.get(key) ?? { step, region, ...emptyCanaryPeriod() };
      this.#sums.set(key, sum);
      const isCanary = deployment === deploymentOfCanaryStep(step);
      const version = isCanary ? sum.canary : sum.live;
      addTrafficCounts(version, sample);
      if (sample.isExcluded === true) addTrafficCounts((version.excluded ??= emptyTrafficCounts()), sample);
      if (!isCanary) continue;
      sum.measuredMs += Math.max(0, Math.min(now - (this.#arrivals.get(key) ?? now), CANARY_GAP_MS_MAX));
      this.#arrivals.set(key, now);
    }
  }

  /** Removes and returns the sums. */
  take(): readonly CanaryMeasurement[] {
    const sums = [...this.#sums.values()];
    this.#sums.clear();
    return sums;
  }
}
