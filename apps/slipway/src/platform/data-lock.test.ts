import assert from "node:assert/strict";
import { chmodSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, it } from "node:test";

import { needsPosix, TemporaryDirectory } from "@holdfast/testkit";

import { DataLockedError, lockDataDir } from "./data-lock.ts";

describe("the lock on a data directory", () => {
  let directory = "";
  beforeEach(() => {
    directory = new TemporaryDirectory().path;
  });
  const info = { pid: 4_711, startedAt: "2030-01-01T00:00:00Z" };

  it("has a single holder, which is reported to other processes", () => {
    const lock = lockDataDir(directory, info);
    try {
      assert.throws(
        () => lockDataDir(directory, { ...info, pid: 4_712 }),
        (error) => error instanceof DataLockedError && error.holder?.pid === 4_711,
      );
    } finally {
      lock.release();
    }
    lockDataDir(directory, info).release();
  });

  it(
    "restricts the permissions of a directory created for the configuration file, only once",
    { skip: needsPosix("file modes") },
    () => {
      writeFileSync(join(directory, "config.json"), "{}");
      for (const mode of [0o700, 0o755]) {
        chmodSync(directory, 0o755);
        lockDataDir(directory, info).release();
        assert.equal(statSync(directory).mode & 0o777, mode);
      }
    },
  );

  it("keeps the directory out of git", () => {
    lockDataDir(directory, info).release();
    assert.equal(readFileSync(join(directory, ".gitignore"), "utf8"), "*\n");
  });
});
