/** Tests that a test gets exactly one warning if it awaits a result that requires advancing the clock. */

import assert from "node:assert/strict";
import { describe, it } from "node:test";

import type { LogEntry } from "@holdfast/protocol";
import { handler, object, PauseError, service, type Context } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { createTestEngine } from "./test-engine.ts";

const RETRY = { retry: { initial: "2s", factor: 1 } } as const;

const fragile = service("fragile", {
  fail: handler(RETRY, async (ctx: Context) => {
    if (ctx.attempt === 1) throw new Error("not yet");
    return "done";
  }),
  step: async (ctx) =>
    ctx.run(
      "ask",
      ({ attempt }) => {
        if (attempt === 1) throw new Error("not yet");
        return "done";
      },
      RETRY,
    ),
  sleep: async (ctx) => {
    await ctx.sleep("3d");
    return "done";
  },
});
const caller = object("caller", {
  call: async (ctx) => ctx.call(fragile.sleep),
});

/** Opens an engine, and collects the warnings that it logs. */
async function start() {
  const warnings: LogEntry[] = [];
  const log = (entry: LogEntry) => void (entry.level === "warn" && warnings.push(entry));
  const engine = await createTestEngine({ services: [fragile, caller], log });
  return { engine, warnings };
}

// The warning takes real time, so these tests run concurrently.
describe("a call that is awaited while the clock is stopped", { concurrency: true }, () => {
  for (const [how, expected] of [
    [
      "fail",
      /^waiting for its next attempt, due in [23]s, but the test clock is not advancing\. To advance it, call: await/,
    ],
    ["step", /^waiting for the step "ask", which failed 1 time: .*not yet, due in [23]s, but the test clock/],
    ["sleep", /^waiting for a sleep, due in 3d, but .* To advance it, call: await engine\.advance\("3d"\)$/],
  ] as const) {
    it(`warns how far to advance the clock (${how}), and that amount is enough`, async () => {
      const { engine, warnings } = await start();
      await using _ = engine;
      const outcome = engine.call(fragile[how]);
      await until(() => warnings.length > 0);
      const [{ message, service: name, handler: of }] = warnings as [LogEntry];
      assert.match(message, expected);
      assert.deepEqual([name, of], ["fragile", how]);
      await engine.advance(/advance\("(.+)"\)$/.exec(message)?.[1] ?? "");
      assert.equal(await outcome, "done");
      assert.equal(warnings.length, 1);
    });
  }

  it("names the blocked invocation, following a call and a lock", async () => {
    const { engine, warnings } = await start();
    await using _ = engine;
    await engine.send(caller.call, "k");
    const second = await engine.send(caller.call, "k");
    const outcome = second.attach();
    await until(() => warnings.length > 0);
    assert.deepEqual([warnings[0]?.service, warnings[0]?.handler], ["fragile", "sleep"]);
    await engine.advance("6d");
    assert.equal(await outcome, "done");
  });

  it("warns if its handler is paused", async () => {
    const warnings: string[] = [];
    const worker = service("worker", {
      go: async () => {
        throw new PauseError("our token has expired");
      },
    });
    const log = ({ level, message }: LogEntry) => void (level === "warn" && warnings.push(message));
    await using engine = await createTestEngine({ services: [worker], log });
    void engine.call(worker.go);
    await until(() => warnings.length > 0);
    assert.match(
      warnings[0] ?? "",
      /^a test is awaiting this invocation, which is waiting for an operator to resume, .*token has expired/,
    );
  });

  it("causes no warning if the test advances the clock or closes the engine", async () => {
    const { engine, warnings } = await start();
    const outcome = engine.call(fragile.sleep);
    await engine.advance("3d");
    assert.equal(await outcome, "done");
    void engine.call(fragile.sleep);
    await engine.settle();
    await engine.close();
    // Any warning about the first engine would arrive before the warning about the second.
    const next = await start();
    await using _ = next.engine;
    void next.engine.call(fragile.sleep);
    await until(() => next.warnings.length > 0);
    assert.deepEqual(warnings, []);
  });
});
