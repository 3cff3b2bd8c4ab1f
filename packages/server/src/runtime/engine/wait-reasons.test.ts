/** Tests, with real handlers, that the reported wait matches what an invocation is currently waiting for. */

import assert from "node:assert/strict";
import { test } from "node:test";

import type { CallWaitInfo, WaitReason } from "@holdfast/protocol";
import { handler, object, service, workflow } from "@holdfast/sdk";
import { z } from "zod";

import { countInvocations } from "../../admin/operations/invocations/invocation-counts.ts";
import {
  findLocalInvocationPage,
  mergeInvocationPage,
  filterWithWaitInfo,
} from "../../admin/operations/invocations/invocation-search.ts";
import { loadWaitContext } from "../../admin/operations/invocations/invocation-view.ts";
import { createTestEngine, type TestEngine } from "../../hosts/embedded/test-engine.ts";
import { rowOf } from "../../hosts/embedded/testing/semantics-harness.ts";
import { waitReason, listCallWaits } from "./wait-reasons.ts";

const WORDS: Readonly<Record<CallWaitInfo["kind"], WaitReason>> = {
  timer: "timer",
  call: "call",
  promise: "decision",
  awakeable: "decision",
  signal: "signal",
  lock: "key",
  limit: "limit",
  retry: "retry",
  step: "running",
  "outside-ctx": "running",
  deployment: "no-process",
  operator: "paused",
};

async function waits(engine: TestEngine, id: string): Promise<string> {
  await engine.settle();
  const row = rowOf(engine, id);
  const context = await loadWaitContext(engine.engine, [row]);
  const reason = waitReason(context, row);
  // The reason's kind corresponds to the first part of the sentence.
  const [first] = listCallWaits(context, row);
  assert.equal(reason?.kind, first === undefined ? undefined : WORDS[first.kind], reason?.text);
  return reason?.text ?? "";
}

const flow = workflow("flow", { promises: { upload: z.string() } }, async (ctx, how: string) => {
  const upload = ctx.promise("upload");
  if (how === "limit") await upload.get({ timeout: "1d" });
  else if (how === "race") await Promise.race([upload, ctx.sleep("1d")]);
  else await upload;
  if (how === "signal") await ctx.signal("go", { timeout: "1m" });
  else if (how === "awakeable") await ctx.awakeable().promise;
  else if (how === "step") await ctx.run("pay", () => Promise.reject(new Error("no")));
  else await ctx.sleep("3s");
});

for (const [how, expected] of [
  ["limit", /^sleeping, wakes in 3s$/],
  ["race", /^sleeping, wakes in 3s; sleeping, wakes in 23h 59m$/],
  ["signal", /^waiting for signal "go" \(1s so far\); sleeping, wakes in 1m$/],
  ["awakeable", /^waiting for awakeable sign_1[-\w]+ \(1s so far\)$/],
  ["step", /^step "pay" failed once, next attempt in 1s: Error: no$/],
] as const) {
  test(`${how}: a running handler is reported as waiting for the last operation that it awaited`, async () => {
    await using engine = await createTestEngine({ services: [flow], log: () => {} });
    const { invocationId: id } = await engine.send(flow, "k", how);
    assert.match(await waits(engine, id), /^waiting for promise "upload" \(1s so far\)/);
    await engine.advance("1s");
    await engine.promise(flow, "k", "upload").resolve("etag");
    assert.match(await waits(engine, id), expected);
    assert.notEqual(rowOf(engine, id).status, "suspended");
  });
}

const counter = object("counter", { hold: async (ctx) => ctx.awakeable().promise });
const caller = service("caller", {
  both: async (ctx) =>
    Promise.all([ctx.call(counter.hold, "a"), ctx.call(counter.hold, "b"), ctx.sleep("1h")]),
});

test("the sentence names two of several waits, and is the same for a suspended and a running handler", async () => {
  await using engine = await createTestEngine({ services: [counter, caller] });
  const { invocationId: id } = await engine.send(caller.both);
  const running = await waits(engine, id);
  assert.match(
    running,
    /^waiting for the result of "counter\/\w+\/hold" \(1s so far\); waiting for the result of "counter\/\w+\/hold" \(1s so far\); and 1 more$/,
  );
  await engine.advance("2m");
  assert.equal(rowOf(engine, id).status, "suspended");
  assert.equal(await waits(engine, id), running.replaceAll("1s so far", "2m so far"));
});

test("invocations that left a queue early are not counted as ahead", async () => {
  await using engine = await createTestEngine({ services: [counter] });
  const ids: string[] = [];
  for (let each = 0; each < 5; each++) ids.push((await engine.send(counter.hold, "k")).invocationId);
  const [holder = "", second = "", , , last = ""] = ids;
  await engine.advance("3m");
  const held = `in the queue of "counter/k", held by "hold" for 3m`;
  assert.equal(await waits(engine, last), `fourth ${held}`);
  await engine.handle(second).cancel();
  assert.equal(await waits(engine, last), `third or earlier ${held}`);
  await engine.engine.propose({ kind: "pause", id: holder });
  assert.match(await waits(engine, holder), /^paused 1s ago: Paused by request$/);
});

test("a failing handler is reported as retrying, unless no process serves its deployment", async () => {
  const fails = service("fails", {
    again: handler({ retry: { initial: "40s", max: "40s" } }, async () => {
      throw new Error("connection\n refused");
    }),
  });
  await using engine = await createTestEngine({ services: [fails], log: () => {} });
  const { invocationId: id } = await engine.send(fails.again);
  assert.match(await waits(engine, id), /^failed once, next attempt in \d+s: (Error: )?connection refused$/);
  const row = rowOf(engine, id);
  const context = await loadWaitContext(engine.engine, [row]);
  const reason = waitReason({ ...context, unreachable: new Set([row.deployment ?? ""]) }, row);
  assert.equal(reason?.kind, "no-process");
  assert.match(reason.text, /^deployment dp_\w+ is unreachable at in-process:/);
});

test("all failures of a step with its own retry policy are counted", async () => {
  let tries = 0;
  const bank = service("bank", {
    charge: async (ctx) =>
      ctx.run(
        "ask",
        () => {
          tries += 1;
          throw new Error("no");
        },
        { retry: { maxAttempts: 1_000 } },
      ),
  });
  await using engine = await createTestEngine({ services: [bank], log: () => {} });
  const { invocationId: id } = await engine.send(bank.charge);
  await engine.advance("5m");
  const sentence = await waits(engine, id);
  assert.ok(tries > 5);
  assert.match(sentence, new RegExp(`^step "ask" failed ${tries} times, next attempt in`));
});

test("a position in a long queue is shown as a numeral", async () => {
  await using engine = await createTestEngine({ services: [counter] });
  const places: string[] = [];
  for (let each = 0; each < 24; each++) {
    const { invocationId: id } = await engine.send(counter.hold, "k");
    if (each > 0) places.push((await waits(engine, id)).split(" ")[0] ?? "");
  }
  assert.deepEqual(
    [places[0], ...places.slice(8, 13), ...places.slice(20)],
    ["first", "ninth", "10th", "11th", "12th", "13th", "21st", "22nd", "23rd"],
  );
});

test("lists and counts by reason use the reports of running handlers, and stay the same after they suspend", async () => {
  await using engine = await createTestEngine({ services: [counter, caller, flow] });
  const { invocationId: held } = await engine.send(counter.hold, "a");
  const { invocationId: calling } = await engine.send(caller.both);
  const { invocationId: asking } = await engine.send(flow, "k", "limit");
  for (const status of ["running", "suspended"]) {
    await engine.advance(status === "running" ? "1s" : "2m");
    assert.deepEqual([rowOf(engine, held).status, rowOf(engine, asking).status], [status, status]);
    const found = async (reason: WaitReason): Promise<readonly string[]> => {
      const request = { filter: { reason: [reason] }, limit: 10 };
      return mergeInvocationPage(
        [await findLocalInvocationPage(engine.engine, request, (_, { id }) => [id])],
        request,
      ).items;
    };
    assert.deepEqual([await found("call"), (await found("key")).length], [[calling], 1]);
    // The call for key `b` is waiting too.
    const decisions = await found("decision");
    assert.deepEqual(
      [decisions.length, decisions.includes(held), decisions.includes(asking)],
      [3, true, true],
    );
    const counts: Record<string, number> = {};
    const everything = await filterWithWaitInfo(engine.engine, {}, true);
    await countInvocations(engine.engine, everything, ({ reason }, count) => {
      counts[reason] = (counts[reason] ?? 0) + count;
    });
    assert.partialDeepStrictEqual(counts, { decision: 3, call: 1, key: 1 }, status);
  }
});

test("a long wait outside ctx is shown", async () => {
  const stuck = service("stuck", { run: () => new Promise<void>(() => {}) });
  await using engine = await createTestEngine({ services: [stuck] });
  const { invocationId } = await engine.send(stuck.run);
  assert.equal(await waits(engine, invocationId), "");
  await engine.advance("10s");
  assert.equal(await waits(engine, invocationId), "waiting for a promise outside ctx (10s so far)");
});
