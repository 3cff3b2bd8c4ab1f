/** Measures several installations in alternating rounds. */
import { setTimeout as sleep } from "node:timers/promises";

import { until } from "@holdfast/testkit";

import type { LoadGenerator } from "../load/load-generator.ts";
import type { CpuSeconds, Installation } from "./installation.ts";

/** The default `checkpoint.interval`, plus time to write the checkpoint. Followers do not report their checkpoints. */
const CHECKPOINT_MS = 11_000;
const APPENDS = "holdfast_log_append_seconds_count";
const CHECKPOINT_AGE = "holdfast_checkpoint_age_seconds";

export interface RoundPlan {
  readonly rounds: number;
  /** The number of workflows in each round. */
  readonly workflows: number;
  /** The number of workflows before the first round. */
  readonly warmUp: number;
}

export interface Sample {
  /** From the first request until the last checkpoint. It includes the idle time between them. */
  readonly cpu: CpuSeconds;
  /** From the first request until the last response. */
  readonly cpuUnderLoad: CpuSeconds;
  readonly loadSeconds: number;
  /** Includes heartbeats. */
  readonly appends: number;
  readonly diskBytes: readonly number[];
  /** See `Installation.placement`. */
  readonly placement: ReadonlyArray<readonly number[]>;
}

/**
 * Returns the samples of each installation, by round. Only one installation is under load at a time. The others wait for their
 * last checkpoint meanwhile.
 */
export async function measureRounds(
  installations: readonly Installation[],
  generator: LoadGenerator,
  { rounds, workflows, warmUp }: RoundPlan,
): Promise<Sample[][]> {
  let queue: Promise<unknown> = Promise.all(installations.map((each) => each.settle()));
  const exclusively = <Result>(work: () => Promise<Result>): Promise<Result> => {
    const result = queue.then(work);
    queue = result;
    return result;
  };
  const measure = async (installation: Installation, count: number): Promise<Sample> => {
    const { appendsBefore, before, ...load } = await exclusively(() =>
      runLoad(installation, generator, count),
    );
    await sleep(CHECKPOINT_MS);
    await until(async () => (await installation.metric(CHECKPOINT_AGE)) === 0, "the last checkpoint", {
      pauseMs: 500,
    });
    return {
      ...load,
      cpu: cpuSince(installation, before),
      appends: (await installation.metric(APPENDS)) - appendsBefore,
      diskBytes: installation.diskBytes(),
      placement: await installation.placement(),
    };
  };
  return Promise.all(
    installations.map(async (installation) => {
      await measure(installation, warmUp);
      const samples: Sample[] = [];
      for (let round = 0; round < rounds; round++) samples.push(await measure(installation, workflows));
      return samples;
    }),
  );
}

async function runLoad(installation: Installation, generator: LoadGenerator, count: number) {
  const appendsBefore = await installation.metric(APPENDS);
  const [before, startedAt] = [installation.cpuSeconds(), performance.now()];
  await installation.runWorkflows(generator, count);
  const loadSeconds = (performance.now() - startedAt) / 1_000;
  return { appendsBefore, before, loadSeconds, cpuUnderLoad: cpuSince(installation, before) };
}

function cpuSince(installation: Installation, before: CpuSeconds): CpuSeconds {
  const { servers, database } = installation.cpuSeconds();
  return {
    servers: servers.map((seconds, index) => seconds - (before.servers[index] ?? 0)),
    database: database - before.database,
  };
}
