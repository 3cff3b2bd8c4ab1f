import assert from "node:assert/strict";
import { test } from "node:test";

import { handler, service, TerminalError } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { findUnserved, placesWithoutCode } from "../admin/versions/unserved.ts";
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
  assert.match(title, /^An undo step of plain\/go has been failing since the release of /);
  assert.equal(kinds[0], "roll-back");
});

test("a pause that keeps the target of a rollback from being tried is named", async (t) => {
  const { harness, send, release, rollBack, incident } = await start(t);
  await release("broken", stalls);
  await send(6);
  await incident();
  await harness.setRule("handler:plain/*", { concurrency: 0 });
  await rollBack();
  const { outlook, actions } = await incident();
  assert.match(outlook, /New calls now go to release-1, which the pause has kept from being tried/);
  assert.equal(actions.length, 1);
  assert.equal(harness.past.engine.meters.count("ready"), 6);
});

test("calls whose handler a rollback has removed name the release that has it", async (t) => {
  const { harness, rollBack, serveAt, incident } = await start(t);
  const plain = service("plain", { go: succeed, remind: succeed });
  await harness.release("second", [plain, code().keyed]);
  await serveAt("second", [plain, code().keyed]);
  await harness.past.client.send(plain.remind, undefined, { delay: "1d" });
  const { from } = (await rollBack({ breaking: true })).releases;
  const { engine } = harness.past;
  await engine.checkpoint();
  const places = await placesWithoutCode(engine);
  harness.unserved = await findUnserved(engine, {
    places,
    unfit: new Map(),
    away: new Set(),
    listsAway: false,
  });
  const { title, outlook } = await incident();
  assert.equal(title, `Calls to plain/remind cannot run on release-1, after the rollback from ${from.name}`);
  assert.ok(outlook.endsWith(`resume ID --on ${from.deployment}`), outlook);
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
