/** Tests which operations wait for abandoned step functions that are still running. */

import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { handler, object, service, TerminalError, type Context } from "@holdfast/sdk";
import { Gate } from "@holdfast/testkit";

import { createTestEngine } from "../../hosts/embedded/test-engine.ts";
import { request, start, statusOf } from "../../hosts/embedded/testing/semantics-harness.ts";

/** Returns an object whose steps ignore their abort signals, and record when they start and end. */
function stubborn() {
  const events: string[] = [];
  const gates = new Map<string, Gate>();
  const lead = async (name: string): Promise<void> => {
    events.push(`${name} begins`);
    await gates.get(name)?.pass();
    events.push(`${name} ends`);
  };
  const host = object("host", {
    lead: async (ctx, name: string) => ctx.run("lead", () => lead(name)),
    leadAgain: async (ctx, name: string) => ctx.run("lead", () => lead(name)).catch(() => "given up"),
    leadOrFail: async (ctx, name: string) => {
      const rejected = ctx.run("check", () => Promise.reject(new TerminalError("refused")));
      await Promise.all([ctx.run("lead", () => lead(name)), rejected]);
    },
    leadOrReturn: async (ctx, name: string) =>
      Promise.race([ctx.run("lead", () => lead(name)), ctx.sleep("1s")]),
  });
  return { events, gates, host };
}

describe("the next call for a key", () => {
  for (const how of ["lead", "leadAgain", "leadOrFail"] as const) {
    it(`waits for the running step of a call that ended early, whose caller is notified immediately (${how})`, async () => {
      const { events, gates, host } = stubborn();
      const gate = new Gate();
      gates.set("a", gate);
      const engine = await createTestEngine({ services: [host], log: () => {} });
      const first = await engine.send(host[how], "www", "a");
      const second = await engine.send(host.lead, "www", "b");
      await engine.settle();
      if (how !== "leadOrFail") await first.cancel();
      await first.attach().catch(() => undefined);
      await engine.settle();
      assert.deepEqual(events, ["a begins"]);
      gate.open();
      await second.attach();
      assert.deepEqual(events, ["a begins", "a ends", "b begins", "b ends"]);
      await engine.close();
    });
  }

  it("waits a limited time for a step that never ends, and not at all for one that was killed or lost a race", async () => {
    for (const [how, waitMs] of [
      ["cancel", 10_000],
      ["kill", 0],
      ["return", 0],
    ] as const) {
      const { events, gates, host } = stubborn();
      gates.set("a", new Gate());
      const engine = await createTestEngine({ services: [host], log: () => {} });
      const first = await engine.send(how === "return" ? host.leadOrReturn : host.lead, "www", "a");
      const second = await engine.send(host.lead, "www", "b");
      await engine.settle();
      if (how === "return") await engine.advance("1s");
      else await request(engine, { kind: how, id: first.invocationId });
      await engine.settle();
      if (waitMs > 0) {
        await engine.advance(waitMs - 1);
        assert.deepEqual(events, ["a begins"], how);
        await engine.advance(1);
      }
      await second.attach();
      assert.deepEqual(events, ["a begins", "b begins", "b ends"], how);
      await engine.close();
    }
  });
});

describe("a test engine", () => {
  const never = new Promise<void>(() => {});

  it("has no steps still executing after a restart", async () => {
    let executions = 0;
    const flow = service("flow", {
      go: (ctx) => ctx.run("step", () => ((executions += 1) === 1 ? never : undefined)),
    });
    const crashed = await createTestEngine({ services: [flow] });
    const { invocationId } = await crashed.send(flow.go);
    await crashed.settle();
    const engine = await crashed.restart();
    await engine.handle(invocationId).attach();
    assert.equal(executions, 2);
    await engine.close();
  });

  it("is isolated from another engine in which a call with the same idempotency key has the same ID", async () => {
    const engines = await Promise.all(
      ["one", "two"].map(async (name) => {
        const go = async (ctx: Context): Promise<string> => {
          if (name === "one") await Promise.all([ctx.run("a", () => never), ctx.run("b", fail)]);
          return ctx.run("a", () => name);
        };
        const release = service("release", { go });
        const engine = await createTestEngine({ services: [release], log: () => {} });
        const handle = await engine.send(release.go, undefined, { idempotencyKey: "shop" });
        await engine.advance("5s");
        return { engine, handle };
      }),
    );
    const [one, two] = engines;
    assert.equal(one?.handle.invocationId, two?.handle.invocationId);
    assert.equal(await two?.handle.attach(), "two");
    for (const { engine } of engines) await engine.close();
  });
});

describe("a step that timed out in an earlier attempt", () => {
  it("is undone even if its last execution failed with an ordinary error", async () => {
    const undone = [];
    const { engine, outcome } = await start((ctx) =>
      ctx.run("charge", ({ attempt, signal }) => (attempt === 1 ? new Gate().pass(signal) : fail()), {
        timeout: "1s",
        retry: { attempts: 2, initial: "1h", max: "1h" },
        undo: (result) => void undone.push(result),
      }),
    );
    await using _ = engine;
    await engine.advance("2h");
    await assert.rejects(outcome(), /failed after 2 attempts/);
    assert.deepEqual(undone, [undefined]);
  });
});

function fail(): never {
  throw new Error("503");
}

describe("a handler that has returned", () => {
  it("is not suspended because of an earlier wait", async () => {
    const checked = { "~standard": { version: 1, vendor: "test", validate: check } } as const;
    const gate = new Gate();
    async function check(value: unknown): Promise<{ value: unknown }> {
      await gate.pass();
      return { value };
    }
    const limited = async (ctx: Context): Promise<unknown> =>
      Promise.race([ctx.run("step", () => "done"), ctx.sleep("1d")]);
    const flow = service("flow", { go: handler({ output: checked }, limited) });
    const engine = await createTestEngine({ services: [flow] });
    const handle = await engine.send(flow.go);
    await engine.advance("2m"); // By now, the engine has asked the session to suspend.
    assert.equal(statusOf(engine, handle.invocationId), "running");
    gate.open();
    assert.equal(await handle.attach(), "done");
    await engine.close();
  });
});

describe("a step that fails", () => {
  it("is retried as often as its handler's policy specifies, even after other waits have lost a race", async () => {
    const options = { retry: { attempts: 3, initial: "1s", factor: 1 } } as const;
    let executions = 0;
    await using started = await start(async (ctx) => {
      await Promise.race([ctx.run("quote", () => 1), ctx.sleep("30d"), ctx.signal("stop")]);
      await ctx.run("buy", () => {
        executions += 1;
        fail();
      });
    }, options);
    await started.engine.advance("1m");
    assert.deepEqual([statusOf(started.engine, started.id), executions], ["paused", 3]);
  });

  it("does not block its handler's timeout, even after it has exhausted its attempts", async () => {
    const options = { retry: { attempts: 3, initial: "1s", factor: 1 } } as const;
    const limited = (ctx: Context): Promise<string> =>
      Promise.race([ctx.run("buy", fail), ctx.sleep("20s").then(() => "too late")]);
    await using started = await start(limited, options);
    await started.engine.advance("10s");
    assert.equal(statusOf(started.engine, started.id), "paused");
    await started.engine.advance("10s");
    assert.equal(await started.outcome(), "too late");
  });
});
