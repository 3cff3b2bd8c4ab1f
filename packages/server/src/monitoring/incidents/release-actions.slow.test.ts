import assert from "node:assert/strict";
import { test } from "node:test";

import { handler, object, service, workflow } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";
import { z } from "zod";

import { addMoveVerdicts } from "../../admin/operations/actions/move-verdicts.ts";
import { code, rejects, retry, stalls, start } from "./testing/release-harness.ts";
import { WatchHarness } from "./testing/watch-harness.ts";

test("calls are not moved to a hotfix that is failing", async (t) => {
  const { send, release, incident } = await start(t);
  await release("broken", stalls);
  await send(6);
  await release("hotfix", rejects);
  assert.deepEqual((await incident()).kinds, ["move", "retry"]);
  await send(4);
  assert.deepEqual((await incident()).kinds, ["roll-back", "retry"]);
});

test("a rollback is suggested first if blocked keys keep a hotfix unproven", async (t) => {
  const { send, release, incident } = await start(t);
  await release("broken", stalls);
  await send(8, "key");
  await release("hotfix", stalls);
  await send(4, "key");
  assert.deepEqual((await incident()).kinds, ["roll-back", "move", "retry"]);
});

for (const count of [1, 6]) {
  test(`neither a move nor a retry is suggested for incompatible calls after a rollback (${count})`, async (t) => {
    const { harness, send, release, rollBack, incident } = await start(t);
    await release("broken", stalls, "scan");
    await send(count);
    await rollBack();
    assert.doesNotMatch(
      (await harness.after(0)).open[0].outlook,
      /did not move/,
      "it may still be moving them",
    );
    const { kinds, actions, outlook } = await incident();
    assert.deepEqual(new Set(kinds), new Set(["open"]));
    assert.equal(actions.at(-1).command, "holdfast services rollback plain --to release-1 --dry-run");
    assert.match(outlook, new RegExp(`The rollback to release-1 did not move ${count} call`));
  });
}

test("a rollback is not reported as leaving behind the calls of a release older than its target", async (t) => {
  const { harness, send, release, rollBack, serveAt, incident } = await start(t);
  await release("broken", stalls, "scan");
  await send(6);
  await rollBack();
  await release("fixed");
  await send(25);
  await serveAt("fixed");
  await release("next");
  await rollBack();
  await harness.after(0);
  assert.doesNotMatch((await incident()).outlook, /rollback/);
});

test("after a rollback, permanent failures point to --restart-failed instead of a pause", async (t) => {
  const { harness, send, release, rollBack, incident } = await start(t);
  // The failures need their own history interval.
  await harness.after(5);
  await release("broken", rejects);
  await send(10);
  assert.deepEqual((await incident()).kinds, ["roll-back", "pause", "open"]);
  await rollBack();
  const { kinds, title, outlook } = await incident();
  assert.deepEqual(kinds, ["open", "open"]);
  assert.match(title, /, and was rolled back to release-1$/);
  assert.match(outlook, /repeat the rollback with --restart-failed/);
});

test("failures that begin after a rollback name it, and suggest a dry run of its undo", async (t) => {
  const { harness, send, release, rollBack, serveAt, incident } = await start(t);
  let isMigrated = false;
  const go = handler({ retry }, () => (isMigrated ? Promise.reject(stalls) : Promise.resolve()));
  await release("old");
  await serveAt("old", [service("plain", { go }), code().keyed]);
  await send(25);
  await until(() => harness.past.engine.meters.count("completed") === 58, "the calls succeed");
  await release("new");
  await send(25);
  await serveAt("new");
  isMigrated = true;
  const { to, from } = (await rollBack()).releases;
  await send(6);
  await until(() => harness.past.engine.meters.count("backing-off") === 6, "the calls fail");
  const { title, actions } = await incident();
  assert.match(title, new RegExp(`failing since \\S+, after the rollback to ${to.name}$`));
  assert.equal(actions[0].command, `holdfast services rollback plain --to ${from.name} --dry-run`);
});

test("a rollback that removes a handler warns about its delayed calls and its schedule", async (t) => {
  const { harness, rollBack } = await start(t);
  const go = async () => {};
  const plain = service("plain", { go, remind: go, sweep: handler({ schedule: { cron: "@daily" } }, go) });
  await harness.release("second", [plain, code().keyed]);
  await harness.past.client.send(plain.remind, undefined, { delay: "1d" });
  await harness.after(0);
  const { warnings } = await rollBack({ dryRun: true });
  assert.deepEqual(warnings, [
    "1 delayed or queued call to plain/remind will have no handler. Each call runs on the earlier deployment if that still serves the handler. Otherwise, it still starts when it is due, then fails, and is paused when its retries run out. It resumes automatically when a release restores the handler.",
    "The schedule plain/sweep will stop, because the release does not declare it.",
  ]);
});

test("a new error after a rollback is shown before the permanent failures of the rolled-back release", async (t) => {
  const { harness, send, release, rollBack, serveAt, incident } = await start(t);
  let isMigrated = false;
  const go = handler({ retry }, () => (isMigrated ? Promise.reject(stalls) : Promise.resolve()));
  await release("old");
  await serveAt("old", [service("plain", { go }), code().keyed]);
  await send(25);
  await until(() => harness.past.engine.meters.count("completed") === 58, "the calls succeed");
  await harness.after(5);
  await release("broken", rejects);
  await send(20);
  await incident();
  isMigrated = true;
  await rollBack();
  await send(6);
  await until(() => harness.past.engine.meters.count("backing-off") === 6, "the calls fail");
  const { title, cause, outlook } = await incident();
  assert.match(title, /, both before and after the rollback to release-\d$/);
  assert.match(cause, /^no zone; also: .*invalid manifest$/);
  assert.match(outlook, /^Retries run out .*The failed calls are not retried/);
  await harness.after(2);
  assert.deepEqual(await harness.sent(2), ["began failing page", "worsened failing page"]);
  assert.match(harness.taken[1].text, /^Urgent: .*\nCalls also fail after the rollback to release-\d\n/);
});

test("a move that has rejected the calls is not suggested again until there is a new release", async (t) => {
  const { harness, send, release, post, incident } = await start(t);
  await release("broken", stalls, "scan");
  await send(3);
  await release("incompatible");
  const [{ kind, filter, caution }] = (await incident()).actions;
  assert.equal(kind, "move");
  assert.match(caution, /has not proven healthy/);
  const move = async (id: string) => assert.equal((await post(`/invocations/${id}/move`, {})).status, 409);
  await move(filter.ids[0]);
  assert.deepEqual((await incident()).actions[0].filter.ids, filter.ids.slice(1));
  for (const id of filter.ids.slice(1)) await move(id);
  const { kinds, actions, outlook } = await incident();
  assert.deepEqual(kinds, ["open", "retry"]);
  assert.match(actions[0].command, /^holdfast invocations move inv_.* --dry-run$/);
  assert.match(outlook, /3 calls failed the compatibility check/);
  assert.deepEqual(await harness.sent(1), ["began failing page"]);
  await release("compatible", undefined, "scan");
  assert.equal((await incident()).kinds[0], "move");
});

test("a move is suggested again when the calls pass a later check of the same release", async (t) => {
  const { harness, incident } = await start(t);
  let step = "route";
  const go = handler({ retry }, (ctx) => ctx.run(step, () => Promise.reject(stalls)));
  const services = [service("plain", { go }), code().keyed];
  await harness.release("broken", services);
  const sent = await Promise.all([1, 2, 3].map(() => harness.past.client.send(services[0].go)));
  await harness.after(1);
  await harness.release("next", [...services, service("other", { go })]);
  const check = async () => {
    const ids = sent.map(({ invocationId }) => invocationId);
    await addMoveVerdicts(harness.past.engine, { action: "move" }, ids, new Map());
    return await incident();
  };
  step = "scan";
  const { kinds, outlook } = await check();
  assert.equal(kinds.includes("move"), false);
  assert.doesNotMatch(outlook, /cancel/);
  step = "route";
  assert.equal((await check()).kinds.includes("move"), true);
});

test("a rollback has a dry run, and a hotfix is neither paused nor rolled back", async (t) => {
  const { harness, send, release, incident } = await start(t);
  await harness.after(5);
  await release("broken", rejects);
  await send(10);
  const [{ command, dryRunCommand }] = (await incident()).actions;
  assert.deepEqual(
    [command, dryRunCommand],
    [
      "holdfast services rollback plain --to release-1 --reason 'go is failing'",
      "holdfast services rollback plain --to release-1 --dry-run",
    ],
  );
  await release("hotfix");
  assert.deepEqual((await incident()).kinds, ["open"]);
});

test("the actions of permanent failures are withdrawn when the failures leave the recent history", async (t) => {
  const { harness, send, release, incident } = await start(t);
  await harness.after(5);
  await release("broken", rejects);
  await send(10);
  await incident();
  await harness.after(7 * 60);
  assert.deepEqual((await incident()).kinds, ["open"]);
});

test("a rollback warns about a schedule that stops, even if its handler keeps another one", async (t) => {
  const { harness, rollBack, serveAt } = await start(t);
  const withSchedules = (...names: string[]) => {
    const schedule = names.map((name) => ({ name, cron: "@daily" }));
    return [service("plain", { go: handler({ schedule }, async () => {}) }), code().keyed];
  };
  await harness.release("one", withSchedules("eu"));
  await serveAt("one", withSchedules("eu"));
  const to = harness.past.engine.tables.service("plain").deployment;
  await harness.release("two", withSchedules("eu", "us"));
  const { warnings } = await rollBack({ dryRun: true, to });
  assert.deepEqual(
    warnings.filter((text) => text.includes("schedule")),
    ["The schedule plain/go/us will stop, because the release does not declare it."],
  );
});

test("a rollback warns that the broken release of an object may have written state", async (t) => {
  const { harness, send, warnings } = await start(t);
  await harness.after(1);
  const keyed = object("keyed", {
    go: handler({ retry }, () => Promise.reject(stalls)),
    earn: async () => {},
  });
  await harness.release("broken", [keyed]);
  await harness.past.client.send(keyed.earn, "ada");
  await send(4, "key");
  assert.match(
    await warnings(),
    /^Later releases of keyed may have written state.*\nkeyed\/earn does not exist on.*\n.* last calls succeeded: keyed\/earn\.$/m,
  );
});

test("a rollback warns about a handler that failed after the previous rollback", async (t) => {
  const { harness, send, rollBack, serveAt, warnings } = await start(t);
  const plainWith = (go, earn) => [service("plain", { go: handler({ retry }, go), earn }), code().keyed];
  const [succeed, fail] = [async () => {}, () => Promise.reject(stalls)];
  const completed = () => harness.past.engine.meters.count("completed");
  await harness.release("old", plainWith(succeed, succeed));
  await send(25);
  await serveAt(
    "old",
    plainWith(succeed, () => Promise.reject(rejects)),
  );
  await harness.release("new", plainWith(fail, succeed));
  await serveAt("new", plainWith(fail, succeed));
  const failOnNew = async () => {
    await send(6);
    await until(() => harness.past.engine.meters.count("backing-off") === 6, "the calls fail");
  };
  await failOnNew();
  assert.doesNotMatch(await warnings(), /plain\/earn/);

  const before = completed();
  const { from } = (await rollBack()).releases;
  await harness.past.client.send(plainWith(succeed, succeed)[0].earn);
  await until(() => completed() === before + 7, "the calls complete");
  await rollBack({ to: from.name });
  await harness.past.client.send(plainWith(succeed, succeed)[0].earn);
  await until(() => completed() === before + 8, "the call succeeds");
  await failOnNew();
  assert.match(
    await warnings(),
    /^plain\/earn has succeeded on release-5, but its last calls on release-3 failed/m,
  );
});

test("a rollback warns about the risks for a service that is rolled back with it", async (t) => {
  const { harness, send, serveAt, warnings } = await start(t);
  const taking = (...kinds) => object("keyed", { go: handler({ input: z.enum(kinds) }, async () => {}) });
  await harness.release("narrow", [code().plain, taking("car")]);
  await send(25);
  await serveAt("narrow", [code().plain, taking("car")]);
  await harness.after(1);
  const keyed = taking("car", "van");
  await harness.release("broken", [code(stalls).plain, keyed]);
  await harness.past.client.send(keyed.go, "ada", "van");
  await send(6);
  assert.match(
    await warnings(),
    /Later releases of keyed may have written state.*\nkeyed\/go accepts different requests on/,
  );
});

const succeed = async () => {};
const priced = (field: string) =>
  handler({ output: z.object({ [field]: z.number() }) }, async () => ({ [field]: 1 }));
const trip = () => workflow("trip", succeed, { status: succeed });
/** Each release has the service "plain" with these additional handlers, and these additional services. */
for (const [name, { old, next, call, expected }] of Object.entries({
  "a changed output": {
    old: [{ get: priced("cents") }],
    next: [{ get: priced("total") }],
    call: (client, [plain]) => client.send(plain.get),
    expected: /^plain\/get returns a different result on/m,
  },
  "a new schedule": {
    old: [{}],
    next: [{ sweep: handler({ schedule: { cron: "@yearly" } }, succeed) }],
    call: succeed,
    expected: /^The schedule plain\/sweep will stop/m,
  },
  "a changed schedule": {
    old: [{ sweep: handler({ schedule: { cron: "@monthly" } }, succeed) }],
    next: [{ sweep: handler({ schedule: { cron: "@yearly" } }, succeed) }],
    call: succeed,
    expected: /^The schedule plain\/sweep has different timing/m,
  },
  "a workflow's state": {
    old: [{}, trip()],
    next: [{}, trip()],
    call: (client, [, flow]) => client.send(flow, "ada"),
    expected: /^Later releases of trip may have written state/m,
  },
  "the delayed calls of the later release": {
    old: [{ remind: succeed }],
    next: [{ remind: succeed }],
    call: (client, [plain]) => client.send(plain.remind, undefined, { delay: "1d" }),
    expected: /^1 delayed call was sent after release-3 was replaced/m,
  },
})) {
  test(`a rollback warns about ${name}`, async (t) => {
    const { harness, send, serveAt, warnings } = await start(t);
    const release = ([more, ...others], go) => [
      service("plain", { go: handler({ retry }, go), ...more }),
      ...others,
    ];
    await harness.release("old", release(old, succeed));
    await send(25);
    await serveAt("old", release(old, succeed));
    const broken = release(next, () => Promise.reject(stalls));
    await harness.release("broken", broken);
    await call(harness.past.client, broken);
    await send(6);
    assert.match(await warnings(), expected);
  });
}

test("a rollback warns about handlers and services that were removed since the target was replaced", async (t) => {
  const { harness, send, release, serveAt, warnings } = await start(t);
  const stock = service("stock", { old: succeed, fresh: succeed });
  await harness.release("stock", [stock]);
  await harness.past.client.send(stock.old);
  await release("good");
  await send(25);
  await serveAt("good");
  // A delayed call from before the broken release needs no warning.
  await harness.past.client.send(code().plain.go, undefined, { delay: "1d" });
  await release("broken", stalls);
  await send(6);
  assert.match(
    await warnings(),
    /^A rollback changes only the code\. The server cannot check that release-3 works[^\n]+$/,
  );
  await harness.release("contracted", [service("stock", { fresh: succeed })]);
  assert.match(
    await warnings(),
    /^Other services have changed: stock\/old does not exist\. The server does not know whether release-3 of plain/m,
  );
  await harness.release("without stock", [service("other", { go: succeed })]);
  const { engine } = harness.past;
  while (engine.tables.service("stock") !== undefined)
    await engine.propose({
      kind: "remove-deployment",
      id: engine.tables.service("stock").deployment,
      force: true,
    });
  assert.match(await warnings(), /^Other services have changed: stock is no longer registered\./m);
});

test("one call that starts failing after a rollback names the rollback, and is a ticket after 15 minutes", async (t) => {
  const { harness, send, rollBack, serveAt, incident } = await start(t);
  const go = handler({ retry }, (_ctx, isNew?: boolean) => (isNew ? Promise.reject(stalls) : succeed()));
  const plain = service("plain", { go });
  await harness.release("old", [plain]);
  await send(25);
  await serveAt("old", [plain]);
  await harness.release("new", [code().plain]);
  await harness.past.client.send(plain.go, true, { delay: "1m" });
  await rollBack();
  await harness.after(1);
  await until(() => harness.past.engine.meters.count("backing-off") === 1, "the call fails");
  const { title, severity } = await incident();
  assert.match(title, /^1 call to plain\/go has been failing since \S+, after the rollback to release-3$/);
  assert.equal(severity, "note");
  assert.deepEqual(await harness.kindsAfter(15), ["poisoned ticket"]);
});

test("a rollback to a release that was current all along has no undo", async (t) => {
  const { release, serveAt, rollBack } = await start(t);
  await release("second");
  await serveAt("second");
  const { releases } = await rollBack({ dryRun: true, to: "release-1" });
  assert.deepEqual((await rollBack({ to: releases.from.id })).undo, []);
});

test("a rollback warns about state that only stalled calls may have written", async (t) => {
  const { send, release, warnings } = await start(t);
  await release("broken", stalls);
  await send(4, "key");
  assert.match(await warnings(), /^Later releases of keyed may have written state/);
});

test("a pause is not suggested for a handler whose failing calls come from a schedule", async (t) => {
  const go = handler({ retry, schedule: { every: "1m", overlap: "allow" } }, () => Promise.reject(stalls));
  const harness = await WatchHarness.start(t, [service("plain", { go })]);
  await harness.after(6);
  const { severity, actions } = (await harness.after(2)).open.find(({ kind }) => kind === "failing");
  assert.deepEqual([severity, actions.map(({ kind }) => kind)], ["page", ["retry"]]);
});
