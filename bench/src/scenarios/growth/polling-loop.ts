/** A workflow that has recorded many steps, and then alternates between a step and a sleep. */
import { statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as wait } from "node:timers/promises";

import { until } from "@holdfast/testkit";

import type { RunningContender } from "../../contenders/contender.ts";
import type { PollingPlan } from "../../handlers/growth-values.ts";
import { post } from "../post.ts";

/** By default, a sleep of five seconds is long enough for Holdfast to consider a suspension. */
const SLEEP_MS = 6_000;
/** The time after a poll in which the engine records its result and starts the sleep. */
const AFTER_POLL_MS = 1_000;

export interface PollingOptions {
  readonly key: string;
  readonly directory: string;
  readonly steps: number;
  /** The number of wake-ups before the measurement. */
  readonly discarded: number;
  readonly measured: number;
}

/** Runs the loop to its end. The meter starts and stops during a sleep, so it covers whole cycles. */
export async function runPollingLoop(
  running: Pick<RunningContender, "ingress">,
  { key, directory, steps, discarded, measured }: PollingOptions,
  meter: { start(): Promise<void>; stop(): Promise<void> },
): Promise<void> {
  const progressFile = join(directory, `polls-${key}`);
  const pollsDone = (): number => statSync(progressFile, { throwIfNoEntry: false })?.size ?? 0;
  const afterPoll = async (poll: number): Promise<void> => {
    await until(() => pollsDone() >= poll, `poll ${poll} of ${key}`, { pauseMs: 50 });
    await wait(AFTER_POLL_MS);
  };
  // The first poll precedes the first sleep.
  const polls = 1 + discarded + measured;
  const plan: PollingPlan = { steps, polls, sleepMs: SLEEP_MS, progressFile };
  const [result] = await Promise.all([
    post(running, `/poller/${key}/run`, JSON.stringify(plan)),
    afterPoll(1 + discarded)
      .then(() => meter.start())
      .then(() => afterPoll(polls))
      .then(() => meter.stop()),
  ]);
  if (result !== String(polls) || pollsDone() !== polls)
    throw new Error(`the loop returned ${result} after ${pollsDone()} of ${polls} polls`);
}
