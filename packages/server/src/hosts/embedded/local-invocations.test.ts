import assert from "node:assert/strict";
import { test } from "node:test";

import { service } from "@holdfast/sdk";
import { temporaryDirectory, until } from "@holdfast/testkit";

import { Holdfast } from "./holdfast.ts";
import { createTestEngine } from "./test-engine.ts";

const jobs = service("jobs", {
  quick: async () => "done",
  slow: async (ctx) => ctx.sleep("1d"),
  broken: async () => {
    throw new Error("no such table");
  },
});

async function open(t) {
  const engine = await createTestEngine({ services: [jobs], log: () => undefined });
  t.after(() => engine.close());
  const ids: string[] = [];
  for (const handler of [jobs.quick, jobs.slow, jobs.broken])
    ids.push((await engine.send(handler)).invocationId);
  await engine.settle();
  return { engine, ids };
}

test("describe returns the result or the last failure, and undefined for an unknown id", async (t) => {
  const { engine, ids } = await open(t);
  const [quick, slow, broken] = ids.map((id) => engine.describe(id));
  assert.deepEqual([quick?.target, quick?.status, quick?.result], ["jobs/quick", "completed", "success"]);
  assert.equal(slow?.result, undefined);
  assert.equal(broken?.status, "backing-off");
  assert.match(broken?.lastFailure?.message ?? "", /no such table/);
  assert.equal(engine.describe("inv_unknown"), undefined);
});

test("list yields the invocations that match a filter, and rejects an invalid filter", async (t) => {
  const { engine, ids } = await open(t);
  const listed = async (filter) => (await Array.fromAsync(engine.list(filter), ({ id }) => id)).toSorted();
  assert.deepEqual(await listed(undefined), ids.toSorted());
  assert.deepEqual(await listed({ status: ["backing-off"] }), [ids[2]]);
  assert.deepEqual(await listed({ service: "other" }), []);
  await assert.rejects(listed({ status: ["asleep"] }), { code: "request-invalid" });
});

test("list omits an invocation that stops matching during the iteration", async (t) => {
  const { engine, ids } = await open(t);
  const statuses = [];
  for await (const { status } of engine.list({ status: ["backing-off", "suspended", "running"] })) {
    if (statuses.push(status) === 1)
      for (const id of ids.slice(1)) await engine.engine.propose({ kind: "kill", id });
  }
  assert.equal(statuses.length, 1, statuses.join());
});

test("list finds a running handler by what it waits for", async (t) => {
  const approvals = service("approvals", { ask: (ctx) => ctx.awakeable().promise });
  await using engine = await Holdfast.open({ dir: temporaryDirectory(t), services: [approvals] });
  const { invocationId } = await engine.send(approvals.ask);
  const find = async () =>
    (await Array.fromAsync(engine.list({ status: ["running"], reason: ["decision"] })))[0];
  assert.equal((await until(find, "the handler waits")).id, invocationId);
});
