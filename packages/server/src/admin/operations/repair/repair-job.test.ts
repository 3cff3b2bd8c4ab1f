/** Tests that a repair does no more than its plan, whatever happens between the two or while it runs. */
import assert from "node:assert/strict";
import { it } from "node:test";

import { handler, object } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { Outage } from "../../../hosts/embedded/testing/outage.ts";
import { request, statusOf } from "../../../hosts/embedded/testing/semantics-harness.ts";
import { expectedFailureChange } from "../incidents/expected-failures.ts";
import { answerAll, omittedKinds, openKinds, OPERATOR, repairsOf } from "./testing/repair-harness.ts";

async function start(t) {
  const outage = new Outage();
  const cart = object("cart", {
    pay: (ctx, name) => outage.step(ctx, name),
    refund: (ctx, name) => outage.step(ctx, name),
    clear: async () => {},
    sync: handler({ retry: { initial: "1d", max: "1d" } }, (ctx, name) =>
      ctx.run("request", () => outage.retryable(name)),
    ),
  });
  const { engine, send } = await outage.start(t, [cart]);
  return { outage, engine, send, cart, ...repairsOf(engine) };
}

it("leaves and lists a failure that follows the plan, also in a revision", async (t) => {
  const { outage, send, cart, plan, revise, apply } = await start(t);
  await send(cart.pay, "ada", "planned");
  const first = await plan();
  const late = await send(cart.pay, "bob", "late");
  outage.end();
  const { omitted, outcome } = await apply(await revise(first, {}));
  assert.deepEqual([outage.done, outcome], [["planned"], "incomplete"]);
  assert.deepEqual([omitted[0].kind, omitted[0].examples], ["new", [{ id: late, key: "bob" }]]);
});

it("does not apply an answer to an invocation that gets its question after the plan", async (t) => {
  const { outage, send, cart, plan, apply } = await start(t);
  for (const key of ["ada", "bob"]) await send(cart.pay, key, key);
  await send(cart.clear, "ada");
  const answered = await plan(answerAll((await plan()).repair, "restart"));
  assert.equal(answered.done, 2);
  await send(cart.clear, "bob");
  outage.end();
  assert.deepEqual([omittedKinds(await apply(answered)), outage.done], [["new 1"], ["ada"]]);
});

it("respects a pause and a cancellation that follow the plan", async (t) => {
  const { outage, engine, send, cart, plan, apply } = await start(t);
  const [paused, cancelled] = [await send(cart.sync, "ada", "a"), await send(cart.pay, "bob", "b")];
  const first = await plan();
  await request(engine, { kind: "pause", id: paused });
  await engine.engine.propose({ kind: "cancel", id: cancelled });
  outage.end();
  assert.deepEqual(omittedKinds(await apply(first)), ["paused 1", "excluded 1"]);
  assert.deepEqual([outage.done, statusOf(engine, paused)], [[], "paused"]);
});

it("repairs each invocation once if two plans are applied concurrently, or one plan twice", async (t) => {
  const { outage, send, cart, plan, bulk, finished, engine } = await start(t);
  for (const name of ["a", "b", "c"]) await send(cart.pay, "ada", name);
  const plans = [await plan(), await plan()];
  outage.end();
  const jobs = await Promise.all([...plans, plans[0]].map(({ id }) => bulk.applyRepair(id, OPERATOR)));
  for (const job of jobs) await finished(job);
  await engine.advance("1s");
  assert.equal(jobs[2].id, jobs[0].id);
  assert.deepEqual([jobs[0].repair.restarted, jobs[1].repair.restarted], [3, 0]);
  assert.deepEqual(outage.done, ["a", "b", "c"]);
});

/** Applies a plan, crashes before the first record that `isLost` accepts, and returns the job of the next process. */
async function crashDuring(t, { engine, bulk }, plan, isLost) {
  const propose = engine.engine.propose.bind(engine.engine);
  let hasCrashed = false;
  t.mock.method(engine.engine, "propose", (body, documents = []) => {
    hasCrashed ||= isLost(body, documents);
    return hasCrashed ? new Promise(() => {}) : propose(body, documents);
  });
  void bulk.applyRepair(plan.id, OPERATOR);
  await until(async () => (await engine.advance(1), hasCrashed));
  await engine.advance(1);
  const next = await engine.restart();
  t.after(() => next.close());
  const repairs = repairsOf(next);
  const job = await repairs.finished(repairs.bulk.list()[0]);
  await next.advance("1s");
  return job;
}

it("continues after a crash, and still holds the later calls of a key that it has left", async (t) => {
  const started = await start(t);
  const { outage, engine, send, cart, plan } = started;
  await send(cart.sync, "resumed", "resumed");
  await send(cart.refund, "ada", "marked");
  const names = Array.from({ length: 70 }, (_, index) => `call ${index}`);
  for (const name of names) await engine.send(cart.pay, "bob", name);
  await engine.advance("1s");
  await send(cart.pay, "ada", "held");
  const first = await plan();
  assert.equal(first.done, 73);
  const mark = {
    id: "exp_1",
    service: "cart",
    handler: "refund",
    step: "request",
    code: "500",
    markedAt: "",
  };
  await engine.engine.propose({ kind: "keep-documents" }, [expectedFailureChange(mark.id, mark)]);
  outage.end();
  let restarts = 0;
  const job = await crashDuring(t, started, first, ({ kind }) => kind === "restart-slice" && ++restarts > 60);
  assert.deepEqual(outage.done, ["resumed", ...names]);
  assert.deepEqual([job.repair.resumed, job.repair.restarted], [1, 70]);
  assert.deepEqual(
    [openKinds(job.repair), omittedKinds(job.repair)],
    [["expected-failure 1"], ["waiting 1"]],
  );
});

it("changes nothing after a crash that has lost its plan", async (t) => {
  const started = await start(t);
  const { outage, send, cart, plan } = started;
  await send(cart.pay, "ada", "a");
  outage.end();
  const job = await crashDuring(t, started, await plan(), (_, [first]) =>
    first?.key.startsWith("job-plans/"),
  );
  assert.match(job.stopped, /nothing was changed/);
  assert.deepEqual([outage.done, job.repair.outcome], [[], "incomplete"]);
});
