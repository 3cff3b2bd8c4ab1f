import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";

import { service } from "@holdfast/sdk";
import { TemporaryDirectory, until } from "@holdfast/testkit";

import { Holdfast } from "./holdfast.ts";

const folder = new TemporaryDirectory().path;
const replayed = new Set<string>();
const orders = (changed?: string) =>
  service("orders", {
    run: async (ctx, name: string) => {
      replayed.add(name);
      await ctx.run(name === changed ? "charge" : "pay", () => 1);
      await ctx.sleep("3d");
    },
  });
const open = (name, release, services = [orders()]) =>
  Holdfast.open({ dir: join(folder, name), release, services, log() {}, onWarning() {} });

async function createSleepers(name) {
  await using engine = await open(name, "v1");
  for (const input of ["a", "b"]) {
    const { invocationId } = await engine.send(orders().run, input);
    await until(() => engine.engine.tables.invocations.get(invocationId).status === "suspended");
  }
  const [[, deployment]] = engine.engine.tables.deployments.all();
  assert.equal(deployment.manifest.release, "v1");
}

/** Returns the inputs of the invocations that a start replays, and the number of incompatible groups. */
async function start(name, release, services?) {
  replayed.clear();
  await using engine = await open(name, release, services);
  const { groups } = await engine.unserved();
  return [[...replayed].sort().join(""), groups.length];
}

test("a start replays sleepers unless the release and the manifest are unchanged", async () => {
  await createSleepers("same");
  assert.deepEqual(await start("same", "v1"), ["", 0]);
  assert.deepEqual(await start("same", undefined), ["ab", 0]);
  assert.deepEqual(await start("same", "v1"), ["ab", 0]);
  assert.deepEqual(await start("same", "v1", [orders(), service("added", { run: async () => 1 })]), [
    "ab",
    0,
  ]);
});

test("an unchanged release replays and reports only the incompatible invocations", async () => {
  await createSleepers("incompatible");
  assert.deepEqual(await start("incompatible", "v2", [orders("b")]), ["ab", 1]);
  assert.deepEqual(await start("incompatible", "v2", [orders("b")]), ["b", 1]);
});

for (const next of ["v1", "v2"]) {
  test(`if v2 stops before its check has finished, ${next} replays all sleepers`, async () => {
    await createSleepers(next);
    await (await open(next, "v2")).close();
    assert.deepEqual(await start(next, next), ["ab", 0]);
  });
}

test("an invalid release name is rejected", async () => {
  await assert.rejects(open("invalid", "no spaces"), /The option "release"/);
});
