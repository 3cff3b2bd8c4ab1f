/** Runs one invocation with a large number of steps, to check whether steps get slower as the journal grows. */
import { setTimeout as wait } from "node:timers/promises";

import { until } from "@holdfast/testkit";

import type { RunningContender } from "../contenders/contender.ts";
import type { Cell, CellContext } from "./cell.ts";
import type { Measurement } from "./measurement.ts";
import { post } from "./post.ts";

const STEPS = 10_000;
/** Peers run fewer steps in a quick run, because they would need minutes for the full number. */
const QUICK_PEER_STEPS = 1_000;
const RUN_MS_MAX = 600_000;
const REPLAY_MS_MAX = 120_000;
/** The handler is suspended after one second of inactivity. */
const SUSPENDED_AFTER_MS = 3_000;

export const longJournalCells: readonly Cell[] = [
  {
    scenario: "long-journal",
    title: "one invocation of 10,000 steps: time per step in the last 500, relative to the early steps",
    connections: 1,
    unit: "ratio",
    better: "lower",
    roundsMax: 1,
    measure: measureLongJournal,
  },
];

async function measureLongJournal(stage: CellContext): Promise<Measurement> {
  const running = await stage.running();
  const steps = stage.quick && running.name !== "holdfast" ? QUICK_PEER_STEPS : STEPS;
  const key = `${stage.tag}long`;
  await post(running, `/long/${key}/run/send`, String(steps));
  const awakeable = await noteOf(running, `awakeable ${key}`, RUN_MS_MAX);
  const notes = (await running.control()).notes;
  const earlyMs = Number(notes[`early ${key}`]);
  const lateMs = Number(notes[`late ${key}`]);

  const replayMs = await replay(running, String(awakeable), key);
  return {
    value: lateMs / earlyMs,
    extra: { steps, earlyStepMs: earlyMs, lateStepMs: lateMs, ...replayMs },
  };
}

async function replay(
  running: RunningContender,
  awakeable: string,
  key: string,
): Promise<{ readonly replayMs: number; readonly wakeToReplayedMs: number }> {
  if (running.forceReplay === undefined) await wait(SUSPENDED_AFTER_MS);
  const wokenAt = performance.now();
  if (running.forceReplay === undefined) {
    await post(running, `/restate/awakeables/${awakeable}/resolve`, '"ok"');
  } else {
    await running.forceReplay();
  }
  const replayMs = Number(await noteOf(running, `replay ${key}`, REPLAY_MS_MAX));
  const wakeToReplayedMs = performance.now() - wokenAt;
  if (running.forceReplay !== undefined) {
    await post(running, `/restate/awakeables/${awakeable}/resolve`, '"ok"');
  }
  return { replayMs, wakeToReplayedMs };
}

function noteOf(running: RunningContender, name: string, msMax: number): Promise<number | string> {
  return until(async () => (await running.control()).notes[name], `the note "${name}"`, { msMax });
}
