import { runningCanary, writeCanary } from "../database/canaries.ts";
import { CanaryMeasurements } from "../model/canary-measurements.ts";
import { recordCanaryMeasurements, deploymentOfCanaryStep, type CanaryMeasurement } from "../model/canary.ts";
import type { TrafficCounts, TrafficSample } from "../model/traffic-counts.ts";
import type { OperationDeps } from "./dependencies.ts";

/** The minimum time between two events that only report new counts. */
const EVENT_MS = 5_000;

/** Returns an environment's requests in the minutes before `at`, or null if they are unknown. */
type ReadHistory = (environment: string, at: number) => Promise<TrafficCounts | null>;

/**
 * Adds the edge proxy's samples to the running rollouts.
 *
 * Crash argument: the edge proxy delivers a sample at most once, and a failed transaction is not retried, so no sample counts
 * twice. Measured time is stored in the same transaction as its samples, so lost samples do not count as time. Arrival times
 * are kept only in memory, so the time during which Slipway is down does not count either.
 */
export class CanaryRecorder {
  readonly #deps: Pick<OperationDeps, "clock" | "database" | "desired">;
  readonly #readHistory: ReadHistory;
  /** The sums that wait for the database. */
  readonly #waiting = new CanaryMeasurements();
  #isStoring = false;

  constructor(deps: Pick<OperationDeps, "clock" | "database" | "desired">, readHistory: ReadHistory) {
    this.#deps = deps;
    this.#readHistory = readHistory;
  }

  /** Sums up samples in memory. Ignores the samples of routes without a canary. */
  add(samples: readonly TrafficSample[]): void {
    this.#waiting.add(samples, this.#deps.clock.now());
  }

  /** Stores the sums. Does nothing while an earlier call is still waiting for the database. */
  async store(): Promise<void> {
    if (this.#isStoring) return;
    this.#isStoring = true;
    try {
      const sums = Map.groupBy(this.#waiting.take(), ({ step }) => deploymentOfCanaryStep(step));
      for (const [deployment, measurements] of sums) await this.#storeFor(deployment, measurements);
    } finally {
      this.#isStoring = false;
    }
  }

  async #storeFor(deployment: string, measurements: readonly CanaryMeasurement[]): Promise<void> {
    const { database, desired, clock } = this.#deps;
    const beforeRelease = await this.#beforeRelease(deployment);
    const hasNewRoute = await database.change(async (change) => {
      const canary = await runningCanary(change, deployment);
      if (canary === undefined) return false;
      const now = clock.now();
      const { spreadsRegions } = canary;
      if (beforeRelease !== undefined) canary.beforeRelease = beforeRelease;
      recordCanaryMeasurements(deployment, canary, measurements, now);
      const isEnd = canary.state !== "running";
      const isAnnounced = isEnd || now - (canary.announcedAt ?? 0) >= EVENT_MS;
      if (isAnnounced) canary.announcedAt = now;
      await writeCanary(change, deployment, canary, isAnnounced ? now : undefined);
      return isEnd || canary.spreadsRegions !== spreadsRegions;
    });
    if (hasNewRoute) await desired.apply();
  }

  /** Returns the value of `Canary.beforeRelease`, or undefined if the rollout does not need it. */
  async #beforeRelease(deployment: string): Promise<TrafficCounts | null | undefined> {
    const { read } = this.#deps.database;
    const canary = await runningCanary(read, deployment);
    if (canary === undefined || canary.beforeRelease !== undefined) return undefined;
    const release = await read
      .selectFrom("step")
      .innerJoin("deployment", "deployment.id", "step.deploymentId")
      .select(["step.begunAt", "deployment.environmentId"])
      .where("step.deploymentId", "=", deployment)
      .where("step.name", "=", "release")
      .orderBy("step.begunAt")
      .executeTakeFirst();
    return release === undefined ? null : this.#readHistory(release.environmentId, release.begunAt);
  }
}
