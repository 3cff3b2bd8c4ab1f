import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { service, TerminalError, workflow } from "@holdfast/sdk";

import { createTestEngine } from "./test-engine.ts";
import { statusOf } from "./testing/semantics-harness.ts";

describe("the test engine", () => {
  const trial = workflow("trial", (ctx) => ctx.sleep("1d").then(() => "over"));
  const card = service("card", { charge: () => Promise.reject(new TerminalError("declined")) });

  it("closes after a simulated crash with a record in flight", async () => {
    const engine = await createTestEngine({ services: [trial] });
    await engine.send(trial, "ada");
    await using next = await engine.restart();
    await engine.close();
    await next.advance("1d");
    assert.equal(await next.workflow(trial, "ada").attach(), "over");
  });

  it("keeps a handle's outcome after the clock has passed the retention period", async () => {
    await using engine = await createTestEngine({ services: [trial, card] });
    const sent = await engine.send(trial, "ada");
    const failed = await engine.send(card.charge);
    const run = engine.workflow(trial, "bob");
    await run.submit();
    await engine.advance("5d");
    assert.equal(statusOf(engine, sent.invocationId), "gone");
    assert.deepEqual([await sent.attach(), await run.output()], ["over", { value: "over" }]);
    await assert.rejects(failed.attach(), { message: "declined" });
    await assert.rejects(engine.handle(sent.invocationId).attach(), { code: "invocation-not-found" });
  });
});

it("fake timers and microtasks in a user's test do not block the engine", async (t) => {
  const mail = service("mail", {
    remind: async (ctx, to: string) => {
      await ctx.sleep("3d");
      return ctx.run("send", () => `sent to ${to}`);
    },
  });
  t.mock.timers.enable();
  t.mock.method(performance, "now", () => 0);
  t.mock.method(globalThis, "queueMicrotask", () => {});
  await using engine = await createTestEngine({ services: [mail] });
  const reminder = engine.call(mail.remind, "Ada");
  await engine.advance("3d");
  assert.equal(await reminder, "sent to Ada");
});
