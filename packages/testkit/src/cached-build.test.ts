import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";

import { cachedBuild } from "./cached-build.ts";
import { temporaryDirectory } from "./temporary-directory.ts";

type Build = (inputs: readonly string[], finish?: () => Promise<void>) => Promise<string>;

/** Each build writes its sequence number, and then waits for `finish`. */
function openCache(t: TestContext): { cache: string; build: Build } {
  const cache = temporaryDirectory(t);
  let count = 0;
  const build: Build = (inputs, finish) => {
    const write = async (directory: string): Promise<void> => {
      writeFileSync(join(directory, "number"), String(++count));
      await finish?.();
    };
    return cachedBuild("program", inputs, write, cache);
  };
  return { cache, build };
}

function numberOf(entry: string): number {
  return Number(readFileSync(join(entry, "number"), "utf8"));
}

test("a build is reused only for the same inputs", async (t) => {
  const { build } = openCache(t);
  const entries = [await build(["a", "b"]), await build(["ab"]), await build(["a", "b"])];
  assert.deepEqual(entries.map(numberOf), [1, 2, 1]);
});

test("a failed build leaves nothing in the cache", async (t) => {
  const { cache, build } = openCache(t);
  await assert.rejects(
    build([], () => Promise.reject(new Error("compile error"))),
    /compile error/,
  );
  assert.deepEqual(readdirSync(cache), []);
});

test("an unfinished build is not used, and does not replace one that finished first", async (t) => {
  const { cache, build } = openCache(t);
  const entry = await build([], async () => assert.equal(numberOf(await build([])), 2));
  assert.equal(numberOf(entry), 2);
  assert.equal(readdirSync(cache).length, 1);
});

test("a build deletes old entries unless they were used recently", async (t) => {
  const { build } = openCache(t);
  const entries = [await build(["used"]), await build(["unused"])];
  for (const entry of entries) utimesSync(entry, new Date("2020-01-01"), new Date("2020-01-01"));
  await build(["used"]);
  await build(["new"]);
  assert.deepEqual(
    entries.map((entry) => existsSync(entry)),
    [true, false],
  );
});
