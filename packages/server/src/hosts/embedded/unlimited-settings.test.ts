import assert from "node:assert/strict";
import { test } from "node:test";

import { service } from "@holdfast/sdk";
import { TemporaryDirectory } from "@holdfast/testkit";

import { ENGINE_SETTING_NAMES } from "../../runtime/engine/engine-settings.ts";
import { Holdfast } from "./holdfast.ts";

for (const value of [Infinity, null]) {
  test(`an embedded engine works if every number is ${value}`, async () => {
    using folder = new TemporaryDirectory();
    const fill = (names) => Object.fromEntries(Object.keys(names).map((name) => [name, value]));
    const retryPolicy = { initialIntervalMs: 1, factor: value, maxIntervalMs: value, maxAttempts: value };
    const settings = { ...fill(ENGINE_SETTING_NAMES.settings), edition: undefined, retryPolicy };
    const flaky = service("flaky", {
      run: async (ctx) => {
        if (ctx.attempt === 1) throw new Error("down");
        return ctx.run("step", () => "done", {
          timeout: value,
          stopTimeout: value,
          retry: { attempts: value, max: value },
        });
      },
    });
    const options = {
      dir: folder.path,
      services: [flaky],
      settings,
      limits: fill(ENGINE_SETTING_NAMES.limits),
      drainTimeout: value,
    };
    for (let start = 0; start < 2; start++) {
      await using engine = await Holdfast.open({ ...options, log: () => {}, onWarning: () => {} });
      assert.equal(await engine.call(flaky.run), "done");
      await engine.checkpoint();
    }
  });
}
