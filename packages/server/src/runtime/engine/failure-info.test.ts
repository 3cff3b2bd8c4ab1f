import assert from "node:assert/strict";
import { test } from "node:test";

import { service, TerminalError } from "@holdfast/sdk";

import { createTestEngine } from "../../hosts/embedded/test-engine.ts";
import { failureInfo } from "./failure-info.ts";

test("operators see which steps could not be undone", async () => {
  const trips = service("trips", {
    book: async (ctx) => {
      await ctx.run("hotel", () => 1, { undo: () => Promise.reject(new TerminalError("too late")) });
      throw new TerminalError("no flight");
    },
  });
  await using engine = await createTestEngine({ services: [trips], log: () => {} });
  const { invocationId } = await engine.send(trips.book);
  await engine.settle();
  const result = engine.engine.tables.invocations.get(invocationId)?.result;
  assert.ok(result?.kind === "failure");
  const { message, hint } = failureInfo(result.failure);
  assert.deepEqual([message, hint], ["no flight", "Steps that were not undone:\nhotel: too late"]);
});

test("operators see a failure's cause if its message does not include it", async () => {
  const rejected = new TypeError("fetch failed", { cause: new AggregateError([new Error("refused")], "") });
  const trips = service("trips", {
    book: () => Promise.reject(new TerminalError("no flight", { cause: rejected })),
    ask: (ctx) => ctx.run("ask", () => Promise.reject(rejected), { retry: { attempts: 1 } }),
  });
  await using engine = await createTestEngine({ services: [trips], log: () => {} });
  const shown = async (handler) => {
    const { invocationId } = await engine.send(handler);
    await engine.settle();
    const { message, hint } = failureInfo(engine.engine.tables.invocations.get(invocationId).result.failure);
    return [message, hint];
  };
  assert.deepEqual(await shown(trips.book), ["no flight", "Cause: fetch failed; refused"]);
  assert.deepEqual(await shown(trips.ask), [
    'step "ask" failed after 1 attempt: TypeError: fetch failed (cause: refused)',
    undefined,
  ]);
});
