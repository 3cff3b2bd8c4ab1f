/** Tests that a handler that is only waiting frees its slot for other calls in its scope, long before the inactivity timeout. */

import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { MessageType } from "@holdfast/protocol";
import { service } from "@holdfast/sdk";
import { Gate, until } from "@holdfast/testkit";

import { createTestEngine } from "../../hosts/embedded/test-engine.ts";
import { rowOf, statusOf } from "../../hosts/embedded/testing/semantics-harness.ts";
import { frameOf, ScriptedRestate, type ScriptedAttempt } from "./restate/testing/scripted-restate.ts";
import { script } from "./testing/scripted-endpoint.ts";
import { inProcess, overSocket, SessionWorld } from "./testing/session-harness.ts";

const inner = service("inner", { go: async (ctx, name: string) => `${name} in ${ctx.scope}` });
const outer = service("outer", { go: async (ctx) => ctx.call(inner.go, "inner", { scope: "s" }) });
/** An inactivity timeout that no test reaches. */
const PATIENT = { settings: { inactivityTimeoutMs: 3_600_000 } };

describe("a call from a full scope into the same scope", () => {
  for (const [where, reach] of Object.entries({
    "in this process": inProcess,
    "over a socket": overSocket,
  })) {
    it(`gets its caller's slot, with handlers ${where}`, async () => {
      await using world = await SessionWorld.open(await reach([inner, outer]), PATIENT);
      await world.client.setLimitRules({ s: 1 });
      const { invocationId } = await world.client.send(outer.go, undefined, { scope: "s" });
      await until(() => world.status(invocationId) === "completed", "the outcome");
      assert.equal(await world.client.handle(invocationId).attach(), "inner in s");
      assert.equal(world.row(invocationId).attempt, 2);
    });
  }

  it("gets its caller's slot, with handlers that use Restate's SDKs", async () => {
    const endpoint = await ScriptedRestate.listen();
    await using world = await SessionWorld.open(endpoint, PATIENT);
    await world.client.setLimitRules({ s: 1 });
    const attempt = async (number: number): Promise<ScriptedAttempt> => {
      await until(() => endpoint.attempts.length === number, `attempt ${number}`);
      const begun = endpoint.attempts[number - 1] as ScriptedAttempt;
      begun.answer();
      return begun;
    };
    const { attach } = await world.client.send(script.go, undefined, { scope: "s" });
    const caller = await attempt(1);
    const call = { service: "script", handler: "other", key: "", parameter: new Uint8Array(), headers: [] };
    const ids = { invocationIdCompletionId: 1, completionId: 2 };
    caller.send({ type: MessageType.Call, ...call, ...ids, scope: "s" });
    await until(() => caller.hasEnded, "the request to suspend");
    // The payload is a future for completion 2.
    caller.sendBytes(frameOf(MessageType.Suspension, Buffer.from("22030a0102", "hex")));
    caller.stream.end();
    (await attempt(2)).finish("from the callee");
    (await attempt(3)).finish("done");
    assert.equal(await attach(), "done");
    assert.deepEqual(
      endpoint.attempts.map(({ handler }) => handler),
      ["go", "other", "go"],
    );
  });
});

describe("an invocation whose own slot blocks the one it waits for", () => {
  it("finishes its steps in one attempt before it frees the slot", async () => {
    const gates = Array.from({ length: 5 }, () => new Gate());
    const busy = service("busy", {
      go: async (ctx) => {
        const called = ctx.call(inner.go, "inner", { scope: "s" });
        for (const gate of gates) await ctx.run("step", () => gate.pass());
        return called;
      },
    });
    await using engine = await createTestEngine({ services: [busy, inner] });
    await engine.setLimitRules({ s: 1 });
    const { invocationId } = await engine.send(busy.go, undefined, { scope: "s" });
    for (const gate of gates) {
      await engine.advance("30s");
      assert.equal(gate.arrivals, 1);
      assert.equal(rowOf(engine, invocationId).attempt, 1);
      gate.open();
    }
    await engine.settle();
    await engine.advance("1s");
    assert.equal(statusOf(engine, invocationId), "completed");
    assert.equal(rowOf(engine, invocationId).attempt, 2);
  });

  it("frees the slot even if it waits indirectly, through other invocations", async () => {
    const middle = service("middle", { go: async (ctx) => ctx.call(inner.go, "inner", { scope: "s" }) });
    const far = service("far", { go: async (ctx) => ctx.call(middle.go) });
    await using engine = await createTestEngine({ services: [far, middle, inner] });
    await engine.setLimitRules({ s: 1 });
    const { invocationId } = await engine.send(far.go, undefined, { scope: "s" });
    await engine.advance("1s");
    assert.equal(statusOf(engine, invocationId), "completed");
  });
});

it("an invocation that waits for anything else keeps its slot until the inactivity timeout", async () => {
  const approval = service("approval", { wait: async (ctx) => ctx.signal<string>("approved") });
  await using engine = await createTestEngine({ services: [approval, inner] });
  await engine.setLimitRules({ s: 1 });
  const { invocationId } = await engine.send(approval.wait, undefined, { scope: "s" });
  const next = await engine.send(inner.go, "next", { scope: "s" });
  await engine.advance("30s");
  assert.equal(statusOf(engine, invocationId), "running");
  await engine.advance("40s");
  assert.equal(statusOf(engine, invocationId), "suspended");
  assert.equal(statusOf(engine, next.invocationId), "completed");
});
