import assert from "node:assert/strict";
import { test } from "node:test";

import { emitKeyed, KEYED_SERVICES, sendKeyed } from "../../../engine/src/testing/business-keys.ts";
import { Partitions } from "../../../engine/src/testing/partitions.ts";
import { World } from "../../../engine/src/testing/test-world.ts";
import { createRandom, type Random } from "../random.ts";
import { modelsWatcher } from "./histories.ts";

function rowsOf(world: World) {
  return [...world.tables.invocations.all()].map(([, row]) => row);
}

function step(random: Random, world: World): void {
  const running = rowsOf(world).filter(({ status }) => status === "running");
  if (running.length === 0) return void sendKeyed(world, "sync/other");
  const { id: from, extras } = random.pick(running);
  const key = random.pick(["ada", "ada", "bob"]);
  const sender = {
    from,
    cancelsBefore: random.pick([0, extras?.cancels ?? 0]),
    scope: random.chance(0.1) ? "s" : undefined,
  };
  const name = random.pick(["stop", "stop", "page", "item", "item", "edit", "work"]);
  const queueing = random.pick([
    {},
    { group: key },
    { group: key, singleton: "replace" },
    { group: key, singleton: "replace", debounceMs: 50 },
  ] as const);
  const call = { ...queueing, delayMs: random.pick([undefined, 100, 2_000]) };
  const kind = random.below(12);
  if (kind < 3) emitKeyed(world, name, key, { ...sender, id: random.pick([undefined, undefined, "e"]) });
  else if (kind < 4 && world.tables.partitions.isCoordinator)
    emitKeyed(world, name, random.pick([key, key, ""]));
  else if (kind < 6) sendKeyed(world, "sync/page", { ...call, ...random.pick([sender, {}]) });
  else if (kind < 8)
    sendKeyed(world, `org/${key}/work`, {
      ...call,
      ...sender,
      idempotencyKey: random.pick([undefined, "a", "b"]),
    });
  else if (kind < 9) world.advance(random.pick([1, 100, 1_000]));
  else world.attempt(from).return("done");
}

for (const count of [1, 3])
  test(`the model and the engine agree on cancelOn and replace with ${count === 1 ? "one partition" : "several partitions"}`, () => {
    const rows = [];
    for (let seed = 0; seed < 8; seed++) {
      const random = createRandom(`business-keys-${seed}`);
      const options = { watcher: modelsWatcher(), historic: true };
      const all = count > 1 ? new Partitions(count, KEYED_SERVICES, options) : undefined;
      const worlds = all?.worlds ?? [new World({ services: KEYED_SERVICES, ...options })];
      for (let index = 0; index < 80; index++) {
        step(random, random.pick(worlds));
        const [from, to] = [random.below(count), random.below(count)];
        if (from !== to) all.deliver(from, to, random.between(1, 4));
      }
      all?.settle();
      for (const world of worlds) {
        world.checkpoint();
        world.restart();
        world.replayAll();
        rows.push(...rowsOf(world));
      }
    }
    assert.ok(rows.some(({ extras, attempt }) => extras?.cancelKey?.appliedUpTo > 0 && attempt === 0));
    assert.ok(rows.some(({ extras }) => extras?.isReplaced));
  });
