import assert from "node:assert/strict";
import { test } from "node:test";

import { MessageType } from "@holdfast/protocol";

import { objectRowKey } from "../../tables/tables.ts";
import type { Attempt } from "../../testing/attempt.ts";
import { bytesOf, object, workflow } from "../../testing/manifest-builders.ts";
import { World } from "../../testing/test-world.ts";

const ITEM = [["item", bytesOf("1")]] as const;

function world(settings = {}): World {
  return new World({ settings, services: [object("cart", ["add"]), workflow("signup", [])] });
}

/** Returns the new version, or the error code. */
function patch(w: World, fields = {}): number | string | undefined {
  const record = { service: "cart", key: "ada", expectedVersion: -1, entries: ITEM, ...fields };
  const { outcome } = w.apply({ kind: "patch-state", ...record });
  return outcome.ok ? outcome.detail?.version : outcome.code;
}

function call(w: World, steps: (attempt: Attempt) => unknown): void {
  const attempt = w.attempt(w.invoke("cart/ada/add"));
  steps(attempt);
  attempt.return("done");
}

const rowKeys = (w: World): string[] => Array.from(w.tables.objects.all(), ([key]) => key);

const WRITES: Record<string, (attempt: Attempt) => unknown> = {
  entry: (attempt) => attempt.set("item", "1"),
  list: (attempt) =>
    attempt.send({ type: MessageType.AppendList, name: "", key: "item", items: [bytesOf("1")] }),
};
const DELETIONS: Record<string, (w: World) => unknown> = {
  clear: (w) => call(w, (attempt) => attempt.clear("item")),
  clearAll: (w) => call(w, (attempt) => attempt.clearAll()),
  "an operator's clear": (w) => patch(w, { entries: [], clearsLists: true }),
  "an operator's removal": (w) => patch(w, { entries: [], removedLists: ["item"] }),
};

for (const [kind, write] of Object.entries(WRITES))
  for (const [name, remove] of Object.entries(DELETIONS))
    test(`${name} of the last ${kind} leaves no row, and its version is not used again`, () => {
      const w = world();
      call(w, write);
      w.checkpoint();
      remove(w);
      w.checkpoint();
      w.restart();
      assert.deepEqual([rowKeys(w), w.tables.meta.clearedServices], [[], ["cart"]]);
      assert.equal(patch(w, { expectedVersion: 1 }), "state-version-conflict");
      call(w, write);
      assert.equal(patch(w, { expectedVersion: 1 }), "state-version-conflict");
      assert.equal(patch(w, { expectedVersion: 2 }), 3);
    });

test("a key keeps its row while it has a list", () => {
  const w = world();
  call(w, WRITES.list);
  assert.deepEqual([patch(w, { entries: [] }), rowKeys(w).length], [2, 1]);
});

test("a conditional edit of an empty key succeeds, regardless of deletions of other keys", () => {
  const w = world();
  patch(w);
  const cleared = patch(w, { entries: [] });
  for (const entries of [ITEM, [], []]) patch(w, { key: "bob", entries });
  assert.deepEqual(rowKeys(w), []);
  assert.equal(patch(w, { expectedVersion: cleared }), 3);
  assert.equal(patch(w, { key: "new", expectedVersion: 0 }), 3);
});

test("the next run of an expired workflow does not repeat its versions", () => {
  const w = world();
  const run = w.attempt(w.invoke("signup/ada/run"));
  run.set("item", "1");
  run.return("done");
  w.advance(400 * 86_400_000);
  w.must({ kind: "expire", ids: [run.id], budget: false });
  assert.deepEqual(rowKeys(w), []);
  assert.equal(patch(w, { service: "signup" }), 2);
});

test("an empty row of the eighth edition is removed, unless it has received state or is locked", () => {
  const w = world({ edition: 8 });
  const keys = ["ada", "locked", "written"];
  for (const key of keys) assert.deepEqual([patch(w, { key }), patch(w, { key, entries: [] })], [1, 2]);
  const rows = keys.map((key) => objectRowKey("cart", key));
  w.must({ kind: "engine-started", epoch: 2, settings: { ...w.tables.settings, edition: 9 } });
  w.checkpoint();
  w.restart();
  assert.equal(w.tables.meta.mayHaveEmptyObjects, true);
  const holder = w.attempt(w.invoke("cart/locked/add"));
  patch(w, { key: "written" });
  w.must({ kind: "drop-empty-objects", keys: rows, isLast: true });
  assert.deepEqual(rowKeys(w), rows.slice(1));
  holder.return("done");
  assert.deepEqual(rowKeys(w), rows.slice(2));
  assert.equal(patch(w), 3);
});
