import assert from "node:assert/strict";
import { chownSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { Child, temporaryDirectory } from "@holdfast/testkit";

import { DirectoryLockedError, lockDirectory } from "./directory-lock.ts";

/** Starts a process that takes the lock, runs the garbage collector, prints "locked", and holds the lock until it is killed. */
async function holder(directory: string): Promise<Child> {
  const program = `
    import { lockDirectory } from ${JSON.stringify(new URL("directory-lock.ts", import.meta.url).href)};
    await lockDirectory(${JSON.stringify(directory)});
    for (let round = 0; round < 5; round++) {
      await new Promise((resolve) => setImmediate(resolve));
      gc();
    }
    console.log("locked");
    setInterval(() => {}, 1000);
  `;
  const args = ["--expose-gc", "--input-type=module", "-e", program];
  const child = new Child({ command: process.execPath, args });
  await child.says(/^locked$/m);
  return child;
}

test("a second process is rejected with the holder's pid until the holder is killed", async (t) => {
  const directory = temporaryDirectory(t);
  await using first = await holder(directory);
  await assert.rejects(lockDirectory(directory), {
    name: "DirectoryLockedError",
    pid: first.pid,
    message: new RegExp(RegExp.escape(directory)),
  });
  await first.kill();
  await (await lockDirectory(directory)).release();
});

test("the same process cannot take the lock twice, but can take it again after releasing it", async (t) => {
  const directory = temporaryDirectory(t);
  const lock = await lockDirectory(directory);
  await assert.rejects(lockDirectory(directory), {
    name: "DirectoryLockedError",
    message: /^This process has already opened the data directory .*Reuse the existing engine/,
  });
  await lock.release();
  await lock.release();
  const again = await lockDirectory(directory);
  await again.release();
});

test("a dead holder's files do not block the lock, even if they name a live process", async (t) => {
  const directory = temporaryDirectory(t);
  const first = await holder(directory);
  await first.kill();
  const file = join(directory, "lock.json");
  const owner: object = JSON.parse(readFileSync(file, "utf8"));
  writeFileSync(file, JSON.stringify({ ...owner, pid: process.pid }));
  const lock = await lockDirectory(directory);
  await lock.release();
});

test("the lock is still enforced when the owner file cannot be read", async (t) => {
  const directory = temporaryDirectory(t);
  const lock = await lockDirectory(directory);
  for (const content of ["not json", "null", '{"pid":"x"}']) {
    writeFileSync(join(directory, "lock.json"), content);
    await assert.rejects(
      lockDirectory(directory),
      (error) => error instanceof DirectoryLockedError && /in use by another process/.test(error.message),
    );
  }
  await lock.release();
});

const isRoot = process.getuid?.() === 0;
test(
  "root leaves a lock that the directory's owner can take",
  { skip: !isRoot && "needs root" },
  async (t) => {
    const directory = temporaryDirectory(t);
    chownSync(directory, 65_534, 65_534);
    await (await lockDirectory(directory)).release();
    assert.deepEqual(
      readdirSync(directory).map((name) => statSync(join(directory, name)).uid),
      [65_534, 65_534],
    );
  },
);
