import assert from "node:assert/strict";
import { existsSync, renameSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { TemporaryDirectory } from "@holdfast/testkit";

import { WatchedFiles } from "./watched-files.ts";

const directory = new TemporaryDirectory().path;

const forever = new AbortController().signal;

function watching(...names: readonly string[]): WatchedFiles & Disposable {
  const files = new WatchedFiles((message) => assert.fail(message));
  for (const name of names) files.add(join(directory, name));
  return Object.assign(files, { [Symbol.dispose]: () => files.close() });
}

test("saving or replacing a file counts as a change", async () => {
  const path = join(directory, "a.ts");
  writeFileSync(path, "1");
  using files = watching("a.ts");
  writeFileSync(path, "12");
  assert.deepEqual(await files.change(forever), [path]);
  writeFileSync(`${path}.tmp`, "123");
  renameSync(`${path}.tmp`, path);
  assert.deepEqual(await files.change(forever), [path]);
});

test("a file that was imported in another case is watched", async (t) => {
  writeFileSync(join(directory, "Orders.ts"), "1");
  if (!existsSync(join(directory, "orders.ts"))) return t.skip("needs a case-insensitive file system");
  using files = watching("orders.ts");
  writeFileSync(join(directory, "Orders.ts"), "12");
  assert.deepEqual(await files.change(forever), [join(directory, "orders.ts")]);
});

test("files saved together are one change", async () => {
  writeFileSync(join(directory, "b.ts"), "1");
  writeFileSync(join(directory, "c.ts"), "1");
  using files = watching("b.ts", "c.ts");
  writeFileSync(join(directory, "b.ts"), "12");
  writeFileSync(join(directory, "c.ts"), "12");
  const changed = await files.change(forever);
  assert.deepEqual(changed?.toSorted(), [join(directory, "b.ts"), join(directory, "c.ts")]);
});

test("creating a watched file counts as a change", async () => {
  using files = watching("later.ts");
  writeFileSync(join(directory, "later.ts"), "1");
  assert.deepEqual(await files.change(forever), [join(directory, "later.ts")]);
});

test("a change between being read and being watched is not lost", async () => {
  const path = join(directory, "d.ts");
  writeFileSync(path, "1");
  using files = watching();
  files.add(path, "the stamp of an older version");
  assert.deepEqual(await files.change(forever), [path]);
});

test("reading a file or changing an unwatched file does not count as a change", async () => {
  const path = join(directory, "e.ts");
  writeFileSync(path, "1");
  using files = watching("e.ts");
  writeFileSync(join(directory, "other.ts"), "1");
  const calledOff = new AbortController();
  const change = files.change(calledOff.signal);
  setImmediate(() => calledOff.abort());
  assert.equal(await change, undefined);
  // The next caller still sees later changes.
  utimesSync(path, 1, 1);
  assert.deepEqual(await files.change(forever), [path]);
});
