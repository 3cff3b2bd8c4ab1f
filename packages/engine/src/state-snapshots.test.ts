import assert from "node:assert/strict";
import { test } from "node:test";

import * as fc from "fast-check";

import { StateSnapshot } from "./state-snapshots.ts";
import { object } from "./testing/manifest-builders.ts";
import { World } from "./testing/test-world.ts";

const KEY = "cart\u0000ada";
const NAMES = ["a", "b", "c", "d", "e", "f"];

function start() {
  const world = new World({ services: [object("cart", ["add"])] });
  const attempt = world.attempt(world.invoke("cart/ada/add"));
  return { world, attempt, row: () => world.tables.objects.get(KEY) ?? assert.fail("no row") };
}

test("a snapshot keeps its entries through writes, deletions and checkpoints", async () => {
  const actions = fc.constantFrom("set", "set", "set", "clear", "snapshot", "read", "checkpoint", "clearAll");
  await fc.assert(
    fc.asyncProperty(
      fc.array(fc.tuple(actions, fc.constantFrom(...NAMES)), { size: "medium" }),
      async (steps) => {
        const { world, attempt, row } = start();
        for (const name of NAMES.slice(2)) attempt.set(name, name.repeat(100));
        const snapshots: Array<[StateSnapshot, Map<string, Uint8Array>]> = [];
        const check = () => {
          for (const [snapshot, copy] of snapshots) {
            for (const name of NAMES) assert.deepEqual(snapshot.get(name), copy.get(name));
            assert.deepEqual(new Map(snapshot.entries()), copy);
          }
        };
        for (const [index, [action, name]] of steps.entries()) {
          if (action === "set") attempt.set(name, String(index));
          else if (action === "clear") attempt.clear(name);
          else if (action === "clearAll") attempt.clearAll();
          else if (action === "checkpoint") world.checkpoint();
          else if (action === "read") check();
          else snapshots.push([new StateSnapshot(row()), new Map(row().state)]);
        }
        check();
      },
    ),
  );
});

test("the row copies its map once the retained changes exceed the state, and not before", () => {
  const { attempt, row } = start();
  for (let index = 100; index < 200; index++) attempt.set(`key-${index}`, "x".repeat(100));
  const maps = new Set([row().state]);
  for (let write = 0; write < 250; write++) {
    void new StateSnapshot(row());
    attempt.set("key-100", "y".repeat(100));
    maps.add(row().state);
  }
  assert.equal(maps.size, 3);
});
