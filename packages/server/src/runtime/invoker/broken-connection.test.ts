/**
 * Tests connections that break at arbitrary bytes. The invocation resumes on the next connection, and no recorded step runs
 * again.
 */

import assert from "node:assert/strict";
import { after, describe, it } from "node:test";

import { verifyTables } from "@holdfast/engine";
import { getCompletionId, MessageType } from "@holdfast/protocol";
import { serve, service } from "@holdfast/sdk";
import { freePort, until } from "@holdfast/testkit";

import { systemClock } from "../../base/clock.ts";
import { dialOverHttp } from "./native-dial.ts";
import { NativeTransport } from "./native-transport.ts";
import { START } from "./testing/scripted-endpoint.ts";
import { anyAddress, quickRetries, SessionWorld } from "./testing/session-harness.ts";
import { TcpProxy } from "./testing/tcp-proxy.ts";

/** The number of cuts in each direction. */
const SAMPLES = 20;

const violations: string[] = [];

/** Executes a step, and records a violation if the journal already contains its result. */
function execute(idempotencyKey: string): void {
  const [id = "", completionId = ""] = idempotencyKey.split(":");
  const isRecorded = world
    .journal(id)
    .some(
      (message) =>
        message.type === MessageType.RunCompletion && getCompletionId(message) === Number(completionId),
    );
  if (isRecorded) violations.push(`step ${idempotencyKey} ran although its result was recorded`);
}

const inner = service("inner", { double: async (_ctx, n: number) => n * 2 });
const flow = service("flow", {
  go: async (ctx, n: number) => {
    let sum = 0;
    for (let i = 1; i <= 3; i++) {
      sum += await ctx.run(`step ${i}`, ({ idempotencyKey }) => {
        execute(idempotencyKey);
        return n * i;
      });
    }
    sum += await ctx.call(inner.double, n);
    await ctx.sleep("1ms");
    const [last] = await Promise.all([
      ctx.run("last", ({ idempotencyKey }) => {
        execute(idempotencyKey);
        return "x".repeat(200);
      }),
      ctx.date.now(),
    ]);
    return sum + last.length;
  },
});
const expected = (n: number): number => n * 6 + n * 2 + 200;

const served = await serve({ services: [inner, flow], port: 0, drainTimeout: "1ms" });
const proxy = await TcpProxy.listen([served.port]);
const world = await SessionWorld.open(proxy, { settings: quickRetries(10) });
after(async () => {
  await world.close();
  await served.close();
});

for (const direction of ["toEngine", "toHandler"] as const) {
  describe(`a connection that is cut in the direction ${direction}`, () => {
    it(`at ${SAMPLES} points in a session only costs a new attempt`, async () => {
      // The first run also opens the connection.
      await world.client.call(flow.go, 1);
      const before = proxy.forwarded[direction];
      await world.client.call(flow.go, 1);
      const total = proxy.forwarded[direction] - before;
      assert.ok(total > 500, `${total} bytes`);
      let cutsSeen = 0;
      for (let sample = 0; sample < SAMPLES; sample++) {
        // Use uneven offsets, so that headers and bodies are cut at different positions.
        const offset = 1 + Math.floor(((sample + (sample % 3) / 3) * total) / SAMPLES);
        proxy.cut = { direction, at: proxy.forwarded[direction] + offset };
        const handle = await world.client.send(flow.go, sample);
        assert.equal(await handle.attach(), expected(sample));
        if (proxy.cut === undefined) cutsSeen += 1;
        proxy.cut = undefined;
        assert.deepEqual(violations, []);
      }
      assert.ok(cutsSeen > SAMPLES * 0.8, `${cutsSeen} cuts`);
      assert.deepEqual(verifyTables(world.engine.tables).problems, []);
      assert.deepEqual(world.failures, []);
    });
  });
}

describe("an unreachable deployment", () => {
  it("whose headers or address cannot be sent does not fail the engine", async () => {
    const target = { url: proxy.url, headers: {} };
    for (const impossible of [
      { ...target, headers: { "x-secret": "line\nbreak" } },
      { ...target, url: "nowhere" },
    ]) {
      const transport = new NativeTransport({
        clock: systemClock,
        messageBytesMax: 1_000,
        dial: dialOverHttp(anyAddress()),
        ...impossible,
      });
      const lost: string[] = [];
      const onLost = (code: string, reason: string, reached: boolean): void => {
        lost.push(`${code} ${reached} ${reason}`);
      };
      transport.open(START, [], { onMessage: () => assert.fail(), onLost });
      assert.deepEqual(lost, [], "nobody is told within the call");
      await until(() => lost.length === 1, "the loss");
      assert.match(lost[0] ?? "", /^connection-lost false .* is unreachable: .*(header|URL)/i);
      assert.equal(transport.isReachable, false);
      transport.close();
    }
  });

  it("is retried without using up attempts, is reported in health, and resumes when it is back", async () => {
    proxy.targets = [await freePort()];
    proxy.cutAll();
    const handle = await world.client.send(flow.go, 4);
    await until(() => world.row(handle.invocationId).lostAttempts >= 1, "a lost attempt");
    await until(() => world.engine.health().deploymentsUnreachable.length === 1, "the word of it");
    assert.equal(world.row(handle.invocationId).retryCount <= 1, true);
    assert.match(world.row(handle.invocationId).lastFailure?.message ?? "", /127\.0\.0\.1/);
    proxy.targets = [served.port];
    assert.equal(await handle.attach(), expected(4));
    assert.deepEqual(world.engine.health().deploymentsUnreachable, []);
  });
});
