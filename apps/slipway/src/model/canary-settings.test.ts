import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { parseSlipwayJson } from "./app-settings.ts";

const STEP = { percent: 5, duration: "10m" };
const parse = (canary, others = {}) =>
  parseSlipwayJson(JSON.stringify({ ...others, canary }, null, 1)).app.canary;

describe('the "canary" setting', () => {
  it("has steps and limits", () => {
    assert.deepEqual(parse({ steps: [STEP, { percent: 50, duration: "1h" }], latencyFactor: 2 }), {
      steps: [
        { percent: 5, durationMs: 600_000 },
        { percent: 50, durationMs: 3_600_000 },
      ],
      limits: { latencyFactor: 2 },
    });
  });

  it("has a deadline and its result", () => {
    const rules = { maxWait: "5m", onInconclusive: "continue", clientErrorIncrease: 10 };
    assert.deepEqual(parse({ steps: [STEP], ...rules }).limits, {
      maxWaitMs: 300_000,
      onInconclusive: "continue",
      clientErrorIncrease: 10,
    });
  });

  it("names each mistake and its line", () => {
    for (const [canary, message, others] of [
      [[STEP], /"canary" must be an object, such as \{ "steps"/],
      [{}, /"canary.steps" must be a list of 1 to 10 steps.*See line 2/],
      [{ steps: [] }, /must be a list of 1 to 10 steps/],
      [{ steps: [5] }, /step 1 must be an object/],
      [{ steps: [{ ...STEP, percent: "5%" }] }, /step 1 must have a "percent".*See line 3/],
      [{ steps: [{ ...STEP, percent: 0.05 }] }, /whole number from 1 to 99/],
      [{ steps: [STEP, { percent: 100 }] }, /step 2 has 100%. Remove the step/],
      [{ steps: [STEP, STEP] }, /step 2 must have a higher "percent"/],
      [{ steps: [{ ...STEP, duration: 600 }] }, /must have a "duration"/],
      [{ steps: [{ ...STEP, duration: "0s" }] }, /from one second to seven days/],
      [{ steps: [{ ...STEP, weight: 5 }] }, /unknown setting "weight"/],
      [
        { steps: [STEP], constructor: 1 },
        /unknown setting "constructor". Valid settings: steps, errorIncrease/,
      ],
      [{ steps: [STEP], errorIncrease: 0 }, /"canary.errorIncrease" must be a number of percentage points/],
      [{ steps: [STEP], maxWait: 60 }, /"canary.maxWait" must be a duration.*but it is 60/],
      [{ steps: [STEP], onInconclusive: "wait" }, /must be "rollback" or "continue"/],
      [{ steps: [STEP] }, /"keepsFiles": true forbids/, { keepsFiles: true }],
    ])
      assert.throws(() => parse(canary, others), { code: "settings_invalid", message });
  });
});
