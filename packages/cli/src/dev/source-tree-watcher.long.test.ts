import assert from "node:assert/strict";
import { mkdirSync, renameSync, writeFileSync } from "node:fs";
import { test } from "node:test";

import { TemporaryDirectory, until } from "@holdfast/testkit";

import { SourceTreeWatcher } from "./source-tree-watcher.ts";

test("build output is not watched, and too many source directories are reported", async () => {
  using directory = new TemporaryDirectory();
  for (let index = 0; index < 4_000; index++)
    mkdirSync(directory.file(`build/${index}`), { recursive: true });
  mkdirSync(directory.file("app/build"), { recursive: true });
  let [changes, limits] = [0, 0];
  using watcher = new SourceTreeWatcher(
    () => (changes += 1),
    () => (limits += 1),
  );
  await watcher.start(directory.path);
  assert.equal(limits, 0);
  writeFileSync(directory.file("app/build/route.ts"), "");
  await until(() => changes > 0);
  renameSync(directory.file("build"), directory.file("src"));
  await until(() => limits === 1);
});
