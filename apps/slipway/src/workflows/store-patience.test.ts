import assert from "node:assert/strict";
import { it } from "node:test";

import { StoreUnavailableError } from "../model/interfaces/blobs.ts";
import { World } from "../testing/world.ts";

const AWAY = new StoreUnavailableError("The store is away.");

it("a build waits for the store, also beyond a restart, and what is live stays live", async () => {
  await using world = await World.open();
  const first = await world.deploy();
  world.machine.builder.failure = AWAY;
  world.machine.store.hold = () => Promise.reject(AWAY);
  const second = await world.begin();
  await world.advance("5m");
  await world.restart();
  await world.advance("5m");
  assert.deepEqual([await world.statusOf(second), (await world.production()).live], ["building", first]);
  world.machine.builder.failure = undefined;
  await world.advance("2m");
  assert.equal((await world.production()).live, second);
});

it("a build gives the store up after half an hour, and other failures after three attempts", async () => {
  await using world = await World.open();
  const { builder } = world.machine;
  builder.failure = new Error("Something else.");
  const first = await world.deploy();
  assert.deepEqual(
    [(await world.views.deployment(first)).failure.code, builder.builds.length],
    ["internal", 3],
  );
  builder.failure = AWAY;
  const second = await world.begin();
  await world.advance("20m");
  assert.equal(await world.statusOf(second), "building");
  await world.advance("20m");
  assert.equal((await world.views.deployment(second)).failure.code, "store_unavailable");
});
