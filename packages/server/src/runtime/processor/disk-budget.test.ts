import assert from "node:assert/strict";
import { test } from "node:test";

import { event, object } from "@holdfast/sdk";

import { createTestEngine, type TestEngine } from "../../hosts/embedded/test-engine.ts";
import { request } from "../../hosts/embedded/testing/semantics-harness.ts";

const KIB = 1024;
const TEXT = "x".repeat(100 * KIB);
const data = object("data", {
  log: (ctx, retention?: "30d") =>
    ctx.run("write", (step) => step.stream(ctx.key, retention ? { retention } : {}).write(TEXT)),
  running: async (ctx) => {
    await ctx.run("write", (step) => step.stream(ctx.key).write(TEXT));
    await ctx.sleep("20d");
  },
  keep: async (ctx) => {
    ctx.state.set("value", TEXT);
    ctx.state.list("items").append(TEXT, TEXT);
    for (const key of ["a", "b", "c"]) ctx.emit(event("stored"), TEXT, { key });
  },
});

function streamsIn({ engine }: TestEngine): string[] {
  const rows = [...engine.tables.sequences.streams.each("streams/", "streams0")];
  return rows.flatMap(([key, { bytes }]) => (bytes < TEXT.length ? [] : [key.slice("streams//".length)]));
}

test("the budget deletes the oldest streams with the default retention, and measures but keeps all other data", async () => {
  await using engine = await createTestEngine({ services: [data], limits: { diskBudgetBytes: 500 * KIB } });
  await engine.call(data.log, "retained", "30d");
  await engine.send(data.running, "running");
  await engine.call(data.keep, "ada");
  await engine.advance("2h");
  for (const key of ["d", "c", "b", "a"]) {
    await engine.call(data.log, key);
    await engine.advance("1s");
  }
  await engine.advance("3h");
  assert.deepEqual(streamsIn(engine), ["a", "b", "retained", "running"]);
  const { invocationBytes: _invocations, ...sizes } = engine.engine.diskBudget.usage;
  assert.deepEqual(
    Object.fromEntries(Object.entries(sizes).map(([kind, bytes]) => [kind, Math.round(bytes / TEXT.length)])),
    { stateBytes: 1, listBytes: 2, eventBytes: 3, streamBytes: 4, protectedBytes: 8 },
  );
});

test("a shorter default retention applies to existing streams", async () => {
  await using engine = await createTestEngine({ services: [data] });
  await engine.call(data.log, "default");
  await engine.call(data.log, "retained", "30d");
  const { settings, meta } = engine.engine.tables;
  await request(engine, {
    kind: "engine-started",
    epoch: meta.epoch,
    settings: { ...settings, streamRetentionMs: 60_000 },
  });
  await engine.advance("3h");
  assert.deepEqual(streamsIn(engine), ["retained"]);
});
