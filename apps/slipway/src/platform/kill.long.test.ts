import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { buildsStarted, killDeployments } from "../testing/kill-deployments.ts";
import { TestData, untilNothingRuns } from "../testing/slipway-process.ts";

describe("a deployment under kill -9", () => {
  // Kill after short intervals, to get many kills per deployment. The demo `crash-in-deployment` kills Slipway during the
  // slow steps.
  for (const { name, ...scenario } of [
    { name: "after every few steps", eventsMax: 2, lateMsMax: 8, isSecond: false },
    { name: "in place of another one", eventsMax: 4, lateMsMax: 50, isSecond: true },
  ]) {
    it(`${name} goes live, and no finished step runs twice`, (t) =>
      killDeployments(t, { ...scenario, killsMin: 4, killsMax: 7 }));
  }
});

describe("a build that is killed repeatedly", () => {
  it("is restarted every time, despite the engine's default crash limit", async () => {
    await using data = new TestData();
    // One more than the number of crashes after which the engine normally pauses an invocation.
    const kills = 21;
    for (let kill = 0; kill < kills; kill++) {
      const slipway = data.start();
      await slipway.until(() => buildsStarted(data) > kill);
      await slipway.kill();
    }
    assert.equal(buildsStarted(data), kills);
    const slipway = data.start();
    await slipway.says(/is live: /);
    assert.equal(await slipway.terminate(), 0);
    await untilNothingRuns(data);
  });
});
