/** Tests deploying code changes with the CLI while workflow runs are sleeping. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { service, workflow } from "@holdfast/sdk";
import { holdfast, until } from "@holdfast/testkit";
import { z } from "zod";

import { CommandHarness, served } from "./testing/command-harness.ts";

const done: string[] = [];
/** The version is hard-coded in each step's source, because a variable whose value changes would make the verdict unknown. */
const oldStep = (ctx, name) => ctx.run(name, () => void done.push(`${ctx.key} old ${name}`));
const newStep = (ctx, name) => ctx.run(name, () => void done.push(`${ctx.key} new ${name}`));
const common = {
  tags: (input) => ({ customer: input.customer }),
  inactivityTimeout: 0,
  retry: { attempts: 1 },
};
const Before = z.object({ customer: z.string(), seats: z.union([z.number(), z.string()]) });
const After = z.object({ customer: z.string(), seats: z.number() });

const first = workflow("order", { ...common, input: Before }, async (ctx) => {
  await ctx.signal("accepted", { timeout: "30d" });
  await oldStep(ctx, "pay");
  await ctx.signal("packed", { timeout: "30d" });
  await oldStep(ctx, "ship");
  await ctx.signal("arrived", { timeout: "30d" });
  return "old";
});

/** Inserts a guarded "tax" step, renames "ship" without a guard, and no longer accepts `seats` as a string. */
const second = workflow("order", { ...common, input: After, versioning: "newest" }, async (ctx) => {
  await ctx.signal("accepted", { timeout: "30d" });
  await newStep(ctx, "pay");
  if (ctx.since("charge-tax")) await newStep(ctx, "tax");
  await ctx.signal("packed", { timeout: "30d" });
  await newStep(ctx, "dispatch");
  await ctx.signal("arrived", { timeout: "30d" });
  return "new";
});

const post = service("post", { signal: async (ctx, [id, name]) => ctx.sendSignal(id, name) });
const harness = await CommandHarness.open([first, post]);
const { text, json, run } = harness.commands;
const admin = () => harness.client.admin;
const signal = (id, name) => harness.client.call(post.signal, [id, name]);
const sleeps = (id) => until(async () => (await admin().invocations.get(id)).status === "suspended");
const openOn = async (id) => (await admin().deployments.get(id)).activeInvocations;
const SIGNALS = ["accepted", "packed", "arrived"];

async function ordered(customer, seats, signals) {
  const { invocationId: id } = await harness.client.send(first, customer, { customer, seats });
  await sleeps(id);
  for (const name of SIGNALS.slice(0, signals)) {
    await signal(id, name);
    await sleeps(id);
  }
  return id;
}

test("renaming a step, inserting a step and changing a schema pauses no sleeping run", async () => {
  const runs = {
    ada: await ordered("ada", 1, 0),
    bo: await ordered("bo", 2, 1),
    cy: await ordered("cy", 3, 2),
    di: await ordered("di", "four", 1),
  };
  const [{ id: old }] = await admin().deployments.list();
  await using newer = await served([second, post]);

  const told = await holdfast(["deployments", "register", newer.url, "--admin-url", harness.server.adminUrl]);
  assert.equal(told.code, 0, told.stderr);
  assert.match(told.stdout, /4 in-flight invocations: 2 compatible, 2 incompatible/);
  assert.match(told.stdout, /1 incompatible at `ship`.*`dispatch`.*\n.*order\/run\n +customer +cy\n/);
  assert.match(
    told.stdout,
    /1 incompatible.*does not match the new schema.*\n.*order\/run\n +customer +di\n/,
  );
  assert.match(told.stdout, /order\/run move to this code automatically[^]*\nRegistered: /);

  await until(async () => (await openOn(old)) === 2);
  assert.match(await text("deployments", "list"), new RegExp(`${old} +draining +2 `));
  assert.match(await text("deployments", "since"), /charge-tax +needed by 2 +order\/run/);
  assert.equal((await run("health")).code, 0);

  done.length = 0;
  for (const id of Object.values(runs)) for (const name of SIGNALS) await signal(id, name);
  const results = await Promise.all(Object.values(runs).map((id) => json("invocations", "attach", id)));
  assert.deepEqual(results, ["new", "new", "old", "old"]);
  assert.deepEqual(done.toSorted(), [
    "ada new dispatch",
    "ada new pay",
    "ada new tax",
    "bo new dispatch",
    "di old ship",
  ]);
  for (const id of Object.values(runs)) {
    const { events } = await admin().invocations.get(id);
    assert.deepEqual(
      events.filter(({ kind }) => kind === "paused" || kind === "attempt-failed"),
      [],
    );
  }
  assert.match(await text("deployments", "list"), new RegExp(`${old} +drained +0 `));
  assert.deepEqual(await json("deployments", "since"), []);
});

test("runs on an unavailable deployment show in health, metrics and a list until they move to compatible code", async () => {
  const napping = (options = {}) =>
    service("nap", options, { run: (ctx) => ctx.sleep("30d"), doze: (ctx) => ctx.sleep("30d") });
  const older = await served([napping()]);
  const { deployment } = await json("deployments", "register", older.url);
  const { invocationId: id } = await harness.client.send(napping().run);
  const { invocationId: other } = await harness.client.send(napping().doze);
  await Promise.all([id, other].map(sleeps));
  await using pinned = await served([napping()]);
  assert.match(
    await text("deployments", "register", pinned.url),
    /2 in-flight invocations: 2 compatible[^]*These invocations are pinned/,
  );
  await older.close();
  assert.match(
    await text("deployments", "unserved"),
    new RegExp(`^2 invocations are waiting[^]*is unreachable[^]*${id}`),
  );
  assert.match(await text("deployments", "list"), /draining, unreachable +2 /);
  await text("deployments", "remove", deployment.id, "--force", "--yes");
  // Run the suggested command for one of the invocations.
  const [, wayOut] = /was removed[^]*run: holdfast (.*)/.exec(await text("deployments", "unserved"));
  assert.equal(wayOut, `invocations move --deployment ${deployment.id} --resume`);
  await text(...wayOut.split(" "), "--service", "nap", "--handler", "doze", "--yes");
  assert.match(await text("deployments", "unserved"), /^1 invocation is waiting/);
  const health = await run("health");
  assert.equal(health.code, 1);
  assert.match(
    health.stdout,
    /1 invocation is waiting for an unavailable code version \(deployment removed\)/,
  );
  const metrics = await (await fetch(`${harness.server.adminUrl}/metrics`)).text();
  assert.match(metrics, /^holdfast_unserved_invocations\{cause="removed"\} 1$/m);

  await using taking = await served([napping({ versioning: "newest" })]);
  await text("deployments", "register", taking.url);
  assert.match(await text("deployments", "unserved"), /^No invocations are waiting/);
  assert.equal((await run("health")).code, 0);
});
