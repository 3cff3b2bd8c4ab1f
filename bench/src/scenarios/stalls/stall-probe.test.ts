import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { measureStalls } from "./stall-probe.ts";

describe("measureStalls", () => {
  it("reports the most CPU time during one call, including a call that outlasts the work", async () => {
    const costs = [3, 9, 40];
    const work = Promise.withResolvers<void>();
    let cpuMs = 1_000;
    const call = async (): Promise<void> => {
      if (costs.length === 1) work.resolve();
      await new Promise(setImmediate);
      cpuMs += costs.shift() ?? 0;
    };
    const { stallMs } = await measureStalls({ call, threadCpuMs: () => cpuMs }, () => work.promise);
    assert.equal(stallMs, 40);
  });

  it("fails if the server rejects a call", async () => {
    const probe = { call: () => Promise.reject(new Error("overloaded")), threadCpuMs: () => 0 };
    await assert.rejects(
      measureStalls(probe, async () => {}),
      /overloaded/,
    );
  });
});
