import assert from "node:assert/strict";
import { it } from "node:test";

import type { StepNews } from "../model/interfaces/step-news.ts";
import { World } from "../testing/world.ts";
import { DatabaseRecorder } from "./database-recorder.ts";

it("a step that had ended before a crash is not executed again", async () => {
  await using world = await World.open();
  const deployment = await world.deploy();
  const news: StepNews[] = [];
  const { database, clock } = world.machine;
  const open = (): DatabaseRecorder =>
    new DatabaseRecorder({ database, clock, onNews: (each) => void news.push(each) });
  const step = { deployment, name: "build", key: "k1" };

  await assert.rejects(open().record(step, () => Promise.reject(new Error("the disk is full"))));
  assert.deepEqual(
    await open().record(
      step,
      () => ({ files: 2 }),
      ({ files }) => `${files} files`,
    ),
    { files: 2 },
  );
  const again = await open().record(step, () => assert.fail("executed again"));
  assert.deepEqual(again, { files: 2 });
  assert.deepEqual(
    news.map(({ event, note }) => [event, note]),
    [
      ["begin", undefined],
      ["failed", "the disk is full"],
      ["begin", undefined],
      ["done", "2 files"],
      ["recalled", "2 files"],
    ],
  );
  const { steps } = (await world.views.deployment(deployment)) ?? { steps: [] };
  assert.deepEqual(
    steps.map(({ attempt, status, note }) => [attempt, status, note]),
    [
      [1, "failed", "the disk is full"],
      [2, "done", "2 files"],
    ],
  );
});
