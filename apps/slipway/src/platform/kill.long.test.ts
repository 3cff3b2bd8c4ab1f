import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { buildsBegun, killDeployments } from "../testing/kill-deployments.ts";
import { TestData, untilNothingRuns } from "../testing/slipway-process.ts";

describe("a deployment under kill -9", () => {
  // Short advances, for many kills in one deployment. kill.process.test.ts has long ones, which also hit what takes long.
  for (const { name, ...scenario } of [
    { name: "after every few steps", eventsMax: 2, lateMsMax: 8, isSecond: false },
    { name: "in place of another one", eventsMax: 4, lateMsMax: 50, isSecond: true },
  ]) {
    it(`${name} ends live, and no finished step runs twice`, (t) =>
      killDeployments(t, { ...scenario, killsMin: 4, killsMax: 7 }));
  }
});

describe("a build that is killed again and again", () => {
  it("is begun as often, however the engine would judge a program of its own", async () => {
    await using data = new TestData();
    // One more than an engine takes before it pauses what ran each time.
    const kills = 21;
    for (let kill = 0; kill < kills; kill++) {
      const slipway = data.start();
      await slipway.until(() => buildsBegun(data) > kill);
      await slipway.kill();
    }
    assert.equal(buildsBegun(data), kills);
    const slipway = data.start();
    await slipway.says(/is live: /);
    assert.equal(await slipway.terminate(), 0);
    await untilNothingRuns(data);
  });
});
