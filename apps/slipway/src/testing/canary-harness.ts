/** Drives canary rollouts in a `TestSlipway`, with traffic that follows the routes of the fake edge proxy. */

import assert from "node:assert/strict";

import { TrafficHistory } from "../database/traffic-history.ts";
import type { AppSettings } from "../model/app-settings.ts";
import type { EdgeCanary } from "../model/interfaces/edge.ts";
import { addToTrafficCounts, emptyTrafficCounts, type TrafficSample } from "../model/traffic-counts.ts";
import { CanaryOperations } from "../operations/canaries.ts";
import type { CanaryReport } from "../operations/canary-view.ts";
import { TrafficStats } from "../operations/traffic.ts";
import { TestSlipway } from "./test-slipway.ts";

const HOST = "shop.localhost";
export const CANARY_STEPS = [
  { percent: 5, durationMs: 20_000 },
  { percent: 50, durationMs: 20_000 },
];

export interface CanaryLoad {
  /** The number of requests to each version in each region. */
  readonly requests?: number;
  /** The canary's server errors, by region. */
  readonly errors?: Readonly<Record<string, number>>;
  /** How many times as long as the live version the canary takes to respond. */
  readonly slowdown?: number;
}

export class CanaryHarness {
  readonly world: TestSlipway;
  #traffic: TrafficStats;

  constructor(world: TestSlipway) {
    this.world = world;
    this.#traffic = this.#newTraffic();
  }

  /** The canary's part of the production route. */
  get split(): EdgeCanary | undefined {
    return this.world.deps.edge.routes.get(HOST)?.canary;
  }

  get live(): string | undefined {
    return this.world.deps.edge.routes.get(HOST)?.deployment;
  }

  get canaries(): CanaryOperations {
    return new CanaryOperations(this.world.core);
  }

  /** Deploys a version without a canary, and enables the canary for the following deployments. */
  async deployFirst(): Promise<string> {
    const id = await this.world.deploy();
    const { builder } = this.world.deps;
    builder.settings = { ...builder.settings, canary: { steps: CANARY_STEPS, limits: {} } };
    return id;
  }

  async view(deployment: string): Promise<CanaryReport> {
    const canary = (await this.world.views.deployment(deployment))?.canary;
    assert.ok(canary, `${deployment} has no canary`);
    return canary;
  }

  /** Returns the samples that the edge proxy would report for the current route. */
  samples({ requests = 500, errors = {}, slowdown = 1 }: CanaryLoad = {}): readonly TrafficSample[] {
    const { split, live = "" } = this;
    if (split === undefined) return [];
    return Object.keys(split.percent).flatMap((region) =>
      [live, split.deployment].map((deployment) => {
        const sample = {
          environment: "",
          at: 0,
          canary: { step: split.step, region, deployment },
          ...emptyTrafficCounts(),
        };
        const failures = deployment === live ? 0 : (errors[region] ?? 0);
        for (let index = 0; index < requests; index++)
          addToTrafficCounts(sample, index < failures ? 500 : 200, deployment === live ? 20 : 20 * slowdown);
        return sample;
      }),
    );
  }

  async report(samples: readonly TrafficSample[]): Promise<void> {
    this.world.deps.edge.samples.push(...samples);
    await this.#traffic.measureCanaries();
  }

  /** Reports traffic and then advances the clock by ten seconds, `times` times. A step of `CANARY_STEPS` needs three rounds. */
  async serve(times: number, load?: CanaryLoad): Promise<void> {
    for (let round = 0; round < times; round++) {
      await this.report(this.samples(load));
      await this.world.advance("10s");
    }
  }

  /** Simulates a crash that also loses Slipway's memory. */
  async crash(): Promise<void> {
    await this.world.restart();
    this.#traffic = this.#newTraffic();
    await this.world.deps.desired.apply();
  }

  /** Starts a new traffic history, as a replica does when it takes over. */
  takeOver(): void {
    this.#traffic = this.#newTraffic(this.world.deps.clock.now());
  }

  #newTraffic(since = 0): TrafficStats {
    return new TrafficStats(this.world.deps, new TrafficHistory(undefined, assert.fail), since);
  }
}

/** Starts a rollout that is at its first step. */
export async function openRollout(settings: Partial<AppSettings> = {}) {
  const world = await TestSlipway.open();
  world.deps.builder.settings = settings;
  const own = new CanaryHarness(world);
  const live = await own.deployFirst();
  const next = await world.deploy();
  const [fra] = world.deps.regions;
  return { world, own, live, next, fra, [Symbol.asyncDispose]: () => world[Symbol.asyncDispose]() };
}
