import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";

import { TemporaryDirectory } from "@holdfast/testkit";

import { isSqliteBusy, tryLockFile } from "./file-lock.ts";

test("the lock and the exclusive transaction of release 0.6.0 exclude each other", () => {
  const path = new TemporaryDirectory().file("lock.db");
  using older = new DatabaseSync(path, { timeout: 0 });
  const release = tryLockFile(path);
  assert.ok(release);
  assert.equal(tryLockFile(path), undefined);
  assert.throws(() => older.exec("BEGIN EXCLUSIVE"), isSqliteBusy);
  release();
  release();
  older.exec("BEGIN EXCLUSIVE");
  assert.equal(tryLockFile(path), undefined);
});
