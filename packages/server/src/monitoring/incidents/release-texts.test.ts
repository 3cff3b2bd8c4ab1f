import assert from "node:assert/strict";
import { test } from "node:test";

import { handler, service, TerminalError } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import {
  findUnservedCalls,
  unregisteredHandlers,
} from "../../admin/operations/versions/unserved-invocations.ts";
import { code, rejects, retry, stalls, start } from "./testing/release-harness.ts";

const succeed = async () => {};

test("the failures of a release do not count as normal, although they share an interval with earlier calls", async (t) => {
  const { harness, send, release, incident } = await start(t);
  await release("broken", rejects);
  await send(4);
  await harness.after(5);
  await send(30);
  assert.match((await incident()).impact, /^34 calls failed permanently .*normally 0%/);
});

test("an undo step that a release has broken names the release, and suggests a rollback", async (t) => {
  const { harness, send, incident } = await start(t);
  const go = handler({ retry }, async (ctx) => {
    await ctx.run("route", succeed, { undo: () => Promise.reject(stalls) });
    throw new TerminalError("sold out");
  });
  await harness.after(1);
  await harness.release("broken", [service("plain", { go })]);
  await send(6);
  const { title, kinds } = await incident();
  assert.match(title, /^An undo step of plain\/go has been failing since the release at /);
  assert.equal(kinds[0], "roll-back");
});

test("the incident of a paused handler names the target of a rollback", async (t) => {
  const { harness, send, release, rollBack, incident } = await start(t);
  await release("broken", stalls);
  await send(6);
  await incident();
  await harness.setRule("handler:plain/*", { concurrency: 0 });
  await rollBack();
  const { outlook, actions } = await incident();
  assert.match(outlook, /New calls now go to release-1$/);
  assert.equal(actions.length, 1);
  assert.equal(harness.past.engine.meters.count("ready"), 6);
});

test("calls whose handler a rollback has removed name the rollback", async (t) => {
  const { harness, rollBack, serveAt, incident } = await start(t);
  const plain = service("plain", { go: succeed, remind: succeed });
  await harness.release("second", [plain, code().keyed]);
  await serveAt("second", [plain, code().keyed]);
  await harness.past.client.send(plain.remind, undefined, { delay: "1d" });
  const { from } = (await rollBack({ breaking: true })).releases;
  const { engine } = harness.past;
  await engine.checkpoint();
  const missing = await unregisteredHandlers(engine);
  harness.unserved = await findUnservedCalls(engine, {
    missing,
    incompatible: new Map(),
    away: new Set(),
    listsUnreachable: false,
  });
  const { title, outlook } = await incident();
  assert.equal(title, `Calls to plain/remind cannot run on release-1, after the rollback from ${from.name}`);
  assert.match(outlook, /register a fixed release that accepts them$/);
});

test("the error of a blocking call is not sent as new after a retry", async (t) => {
  const { harness, send, release, post, incident } = await start(t);
  await release("broken", stalls);
  for (let call = 0; call < 2; call++) await send(1, "key");
  await harness.after(6);
  const { filter } = (await incident()).actions.find(({ kind }) => kind === "retry");
  assert.equal((await post(`/invocations/${filter.ids[0]}/resume`, {})).status, 200);
  await until(() => harness.past.engine.meters.count("backing-off") === 1, "the call fails again");
  for (let step = 0; step < 4; step++) await harness.after(8);
  assert.deepEqual(await harness.sent(1), ["began poisoned ticket"]);
});

test("a call that starts failing after a rollback is a ticket, even if an older call is failing too", async (t) => {
  const { harness, send, rollBack, serveAt, incident } = await start(t);
  const go = handler({ retry }, (_ctx, fails?: boolean) => (fails ? Promise.reject(stalls) : succeed()));
  const plain = service("plain", { go });
  const failing = (count: number) =>
    until(() => harness.past.engine.meters.count("backing-off") === count, "the call fails");
  await harness.release("old", [plain]);
  await send(25);
  await serveAt("old", [plain]);
  await harness.past.client.send(plain.go, true);
  await failing(1);
  await harness.after(30);
  await harness.release("new", [code().plain]);
  await rollBack({ to: "release-3" });
  await harness.past.client.send(plain.go, true);
  await failing(2);
  const { title, severity } = await incident();
  assert.match(title, /^2 calls .*, some after the rollback to release-3$/);
  assert.equal(severity, "note");
  assert.deepEqual(await harness.kindsAfter(15), ["poisoned ticket"]);
});

test("a retry does not change the start time of the failures", async (t) => {
  const { harness, send, release, post, incident } = await start(t);
  await release("broken", stalls);
  await send(2);
  const { since, actions } = await incident();
  await harness.after(10);
  for (const id of actions.at(-1).filter.ids)
    assert.equal((await post(`/invocations/${id}/resume`, {})).status, 200);
  await until(() => harness.past.engine.meters.count("backing-off") === 2, "the calls fail again");
  await send(4);
  const later = await incident();
  assert.deepEqual([later.kind, later.calls, later.since], ["failing", 6, since]);
});

test("a move is suggested for a few calls that are left on a broken release", async (t) => {
  const { send, release, incident } = await start(t);
  await release("broken", stalls);
  await send(2);
  await release("hotfix");
  await send(5);
  assert.deepEqual((await incident()).kinds, ["open", "move", "retry"]);
});

test("undo steps that are still stuck do not excuse a release whose calls fail permanently", async (t) => {
  const { harness, send, release, incident } = await start(t);
  const go = handler({ retry }, async (ctx) => {
    await ctx.run("route", succeed, { undo: () => Promise.reject(stalls) });
    throw new TerminalError("sold out");
  });
  await harness.release("stuck", [service("plain", { go })]);
  await send(3);
  await harness.after(5);
  await release("broken", rejects);
  await send(6);
  await incident();
  const { impact, actions } = (await harness.after(2)).open.find(({ kind }) => kind === "failing");
  assert.doesNotMatch(impact, /overstated/);
  assert.equal(actions[0].kind, "roll-back");
});
