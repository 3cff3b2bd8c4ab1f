import assert from "node:assert/strict";
import { it } from "node:test";

import { HoldfastError } from "@holdfast/protocol";
import { object, TerminalError } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { RESTATE_BULK_ACTION_RPC } from "../../restate/invocations.ts";
import { partitionedAdmin } from "../../testing/partitioned-admin.ts";
import { performRestart, serveCalleeRestarts } from "../restart/perform-restart.ts";
import { RESTART_CALLEE_RPC } from "../restart/remote-callees.ts";
import { RUN_BULK_SLICE_RPC } from "./bulk-slice.ts";

const box = object("box", {
  wait: async (ctx, next: string | null) => {
    try {
      await (next === null ? ctx.awakeable().promise : ctx.call(box.wait, next, null));
    } catch (error) {
      throw next === null ? error : new TerminalError("the callee failed");
    }
  },
  sendAndFail: async (ctx, next: string) => {
    await ctx.send(box.fail, next, null);
    await ctx.run("charge", () => {
      throw new TerminalError("declined");
    });
  },
  order: async (ctx, next: string | null) => {
    if (next !== null) return await ctx.call(box.order, next, null);
    try {
      await ctx.run("charge", () => {
        throw new TerminalError("declined");
      });
    } finally {
      await ctx.run("notify", () => {});
    }
  },
  provision: async (ctx, next: string | null) => {
    if (next !== null) return await ctx.call(box.provision, next, null);
    await ctx.run("create", () => {}, { undo() {} });
    await ctx.run("migrate", () => Promise.reject(new Error("socket hang up")), { retry: { attempts: 1 } });
  },
  checkOut: async (ctx, next: string) => {
    try {
      await ctx.call(box.order, next, null);
    } finally {
      await ctx.run("log", () => {});
    }
  },
  fail: async (ctx, next: string | null) => {
    if (next !== null) await ctx.call(box.fail, next, null);
    throw new TerminalError("out of stock");
  },
});

async function serve(t) {
  const served = await partitionedAdmin(t, [box]);
  const finished = (id: string) =>
    until(async () => {
      const progress = await served.get(`/invocations/bulk/${id}`);
      return progress.finished && progress;
    });
  const bulk = async (order) => finished((await served.post("/invocations/bulk", order)).id);
  return { ...served, finished, bulk };
}

it("does not act on a callee together with its caller in another partition", async (t) => {
  const { get, post, send, counted, bulk, keyIn } = await serve(t);
  const caller = await send(`/box/${keyIn(1)}/fail`, keyIn(2));
  await counted("result=failure", 2);
  for (const dryRun of [true, false]) {
    const { matched, done, leftOut } = await bulk({
      action: "restart",
      filter: { result: "failure" },
      dryRun,
    });
    assert.deepEqual([matched, done, leftOut.length], [2, 1, 1]);
    assert.match(leftOut[0].reason, new RegExp(`upstream caller ${caller}`));
  }
  await counted("result=failure", 4);

  await send(`/box/${keyIn(2)}/wait`, keyIn(1));
  await counted("reason=decision", 1);
  const cancel = await bulk({ action: "cancel", filter: { handler: "wait" } });
  assert.deepEqual([cancel.done, cancel.failedCount], [2, 0]);
  await counted("handler=wait&status=completed", 2);
  for (const { id } of (await get("/invocations?handler=wait")).items) {
    assert.equal(
      (await get(`/invocations/${id}`)).events.filter(({ kind }) => kind === "cancel-requested").length,
      1,
    );
    assert.equal((await get(`/audit?contains=${id}`)).items[0].jobId, cancel.id);
  }

  // The caller fails because its callee was killed, so a restart would repeat work that an operator has stopped.
  const failed = await send(`/box/${keyIn(1, "x")}/wait`, keyIn(2, "x"));
  await counted("reason=decision", 1);
  const [{ id: callee }] = (await get(`/invocations?caller=${failed}`)).items;
  const batch = await post("/internal/invocations_batch_operations/kill", { invocation_ids: [callee] });
  assert.deepEqual(batch, { succeeded: [callee], failed: [] });
  await counted("handler=wait&status=completed", 4);
  const { leftOut } = await bulk({ action: "restart", filter: { key: keyIn(1, "x") }, dryRun: true });
  assert.match(leftOut[0].reason, new RegExp(`${callee}, which it called, was killed`));
});

it("performs each step once if a response is lost and partition 0 restarts", async (t) => {
  const { get, post, send, counted, bulk, finished, keyIn, servers, stop, start, request, adminUrl } =
    await serve(t);
  for (const partition of [2, 2, 1, 0, 2]) await send(`/box/${keyIn(partition)}/fail`);
  await counted("result=failure", 5);
  assert.equal((await bulk({ action: "purge", filter: { service: "box" }, limit: 2, dryRun: true })).done, 2);
  const { engine } = servers[2];
  let lost = 0;
  const loseResponses = () =>
    engine.partitions.serve(RUN_BULK_SLICE_RPC, async (steps) => {
      const results = await RUN_BULK_SLICE_RPC.run(engine, steps);
      if (steps.entry === undefined) return results;
      lost += 1;
      throw new HoldfastError("outcome-unknown");
    });
  loseResponses();
  const { id } = await post("/invocations/bulk", {
    action: "restart",
    filter: { result: "failure" },
    repeat: true,
  });
  await until(() => lost > 0);
  await stop(0);
  engine.partitions.serve(RUN_BULK_SLICE_RPC, (steps) => RUN_BULK_SLICE_RPC.run(engine, steps));
  await start(0);
  const { done, failedCount, restarted } = await until(() => finished(id).catch(() => false));
  assert.deepEqual([done, failedCount, restarted.length], [5, 0, 5]);
  assert.equal((await get("/invocations/count")).total, 10);

  // A job that waits for a partition can be stopped.
  await counted("result=failure", 10);
  lost = 0;
  loseResponses();
  const purge = await post("/invocations/bulk", { action: "purge", filter: { service: "box" } });
  await until(() => lost > 0);
  await request("DELETE", `${adminUrl}/invocations/bulk/${purge.id}`);
  assert.notEqual((await finished(purge.id)).stopped, undefined);
});

it("restarts a failed send together with its sender, and previews moves in every partition", async (t) => {
  const { send, counted, bulk, keyIn } = await serve(t);
  await send(`/box/${keyIn(1)}/sendAndFail`, keyIn(2));
  await counted("result=failure", 2);
  const restart = { action: "restart", filter: { result: "failure" }, dryRun: true };
  assert.equal((await bulk(restart)).leftOutCount, 1);
  // A restart from the failed step does not repeat the send.
  const kept = await bulk({ ...restart, fromCommand: "failed" });
  assert.deepEqual([kept.done, kept.leftOutCount], [2, 0]);

  for (const partition of [0, 1, 2]) await send(`/box/${keyIn(partition)}/wait`);
  await counted("reason=decision", 3);
  const move = await bulk({ action: "move", deployment: "latest", filter: { handler: "wait" } });
  assert.deepEqual([move.done, move.failedCount, move.leftOutCount], [0, 0, 3]);
});

it("waits for the partition of a callee during a bulk restart", async (t) => {
  const { send, counted, bulk, keyIn, servers } = await serve(t);
  await send(`/box/${keyIn(1)}/fail`, keyIn(2));
  await counted("result=failure", 2);
  const { engine } = servers[2];
  let interruptions = 0;
  engine.partitions.serve(RESTART_CALLEE_RPC, () => {
    interruptions += 1;
    serveCalleeRestarts(engine);
    throw new HoldfastError("partition-unavailable", { partition: 2 });
  });
  const { done, stopped } = await bulk({
    action: "restart",
    fromCommand: "failed",
    filter: { key: keyIn(1) },
  });
  assert.deepEqual([interruptions, done, stopped], [1, 1, undefined]);
  await counted("result=failure", 4);
});

it("sends a batch of Restate's API to its owner in one request, newest first", async (t) => {
  const { post, send, keyIn, servers } = await serve(t);
  const { engine } = servers[2];
  const ids = [];
  for (let count = 0; count < 3; count++) {
    ids.push(await send(`/box/${keyIn(2)}/wait`));
    const sentAt = engine.now();
    await until(() => engine.now() > sentAt);
  }
  const requests = [];
  engine.partitions.serve(RESTATE_BULK_ACTION_RPC, (request) => {
    requests.push(request.ids);
    return new Map();
  });
  await post("/internal/invocations_batch_operations/pause", { invocation_ids: [ids[1], ids[2], ids[0]] });
  assert.deepEqual(requests, [ids.toReversed()]);
});

it("groups the questions of all partitions, and passes the answers to callees in other partitions", async (t) => {
  const { send, counted, bulk, keyIn } = await serve(t);
  await send(`/box/${keyIn(0)}/order`);
  await send(`/box/${keyIn(1)}/order`, keyIn(2));
  await counted("result=failure", 3);
  const order = { action: "restart", fromCommand: "failed", filter: { result: "failure" } };
  for (const dryRun of [true, false]) {
    const { done, failedCount, questions } = await bulk({ ...order, dryRun });
    assert.deepEqual([done, failedCount], [0, 2]);
    assert.deepEqual(
      questions.map(({ name, kind, count }) => [name, kind, count]),
      [["notify", "after-failure", 2]],
    );
  }
  // This invocation has no step with the name.
  await send(`/box/${keyIn(2)}/fail`);
  await counted("result=failure", 4);
  const { done, failed, questions } = await bulk({ ...order, keep: ["notify"] });
  assert.deepEqual([done, failed, questions], [3, [], undefined]);
});

it("shows the steps and questions of a caller and of its callee in another partition together", async (t) => {
  const { send, counted, bulk, keyIn } = await serve(t);
  await send(`/box/${keyIn(1)}/checkOut`, keyIn(2));
  await counted("result=failure", 2);
  const order = { action: "restart", fromCommand: "failed", filter: { handler: "checkOut" } };
  const { table, questions } = await bulk(order);
  assert.deepEqual(
    table.rows.map(({ name }) => name),
    ["box/order", "log", "charge", "notify"],
  );
  assert.deepEqual(
    questions.map(({ name }) => name),
    ["log", "notify"],
  );
  const keep = table.rows.filter((row) => row.questions.length > 0).map(({ selector }) => selector);
  assert.equal((await bulk({ ...order, keep })).done, 1);
});

it("a repair asks about a doubt in a callee of another partition, and passes the answer to it", async (t) => {
  const { send, counted, keyIn, servers } = await serve(t);
  const id = await send(`/box/${keyIn(1)}/provision`, keyIn(2));
  await counted("result=failure", 2);
  const repair = (choices) =>
    performRestart(
      servers[1].engine,
      id,
      { action: "restart", fromCommand: "failed", isRepair: true, ...choices },
      {},
    );
  const { details } = await repair({ others: "keep" }).catch((error) => error);
  const names = details.questions.map(({ name }) => name);
  assert.deepEqual(names, ["migrate (reused key)"]);
  assert.equal((await repair({ rerun: names })).outcome, "done");
  await counted("result=failure", 4);
});

it("skips an invocation of another partition that was restarted while the job was planning", async (t) => {
  const { get, post, send, counted, bulk, keyIn, servers } = await serve(t);
  const id = await send(`/box/${keyIn(2)}/fail`);
  await counted("result=failure", 1);
  const { engine } = servers[2];
  let single;
  engine.partitions.serve(RUN_BULK_SLICE_RPC, async (steps) => {
    single ??= await post(`/invocations/${id}/restart`, {});
    return await RUN_BULK_SLICE_RPC.run(engine, steps);
  });
  const { done, leftOut } = await bulk({ action: "restart", filter: { result: "failure" } });
  assert.deepEqual(
    [done, leftOut],
    [0, [{ id, reason: `it was already restarted as ${single.newInvocationId}` }]],
  );
  assert.equal((await get("/invocations/count")).total, 2);
});

it("restarts an invocation once for concurrent jobs if its partition does not check exclusions", async (t) => {
  const { send, counted, bulk, keyIn, servers } = await serve(t);
  await send(`/box/${keyIn(2)}/fail`);
  await counted("result=failure", 1);
  const { engine } = servers[2];
  engine.partitions.serve(RUN_BULK_SLICE_RPC, async ({ ids, request, entry }) => {
    // The delay lets a concurrent job make its plan.
    if (entry !== undefined) await engine.delay(200);
    return await RUN_BULK_SLICE_RPC.run(engine, { ids, request, entry });
  });
  const jobs = await Promise.all(
    [1, 2].map(() => bulk({ action: "restart", filter: { result: "failure" } })),
  );
  assert.equal(jobs[0].done + jobs[1].done, 1);
});
