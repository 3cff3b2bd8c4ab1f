import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { test } from "node:test";

import { TemporaryDirectory } from "@holdfast/testkit";

import { snapshotPersistentFiles } from "./application-files.ts";

test("a backup includes the record of how each volume was seeded", async () => {
  using folder = new TemporaryDirectory();
  mkdirSync(folder.file("files/shop/volume-seeds"), { recursive: true });
  writeFileSync(folder.file("files/shop/volume-seeds/db"), "{}");
  const requested = {
    dataDirectory: folder.path,
    environment: "shop",
    live: null,
    scratch: folder.path,
    checkAbort() {},
  };
  const entries = await Array.fromAsync((await snapshotPersistentFiles(requested)).entries());
  assert.ok(entries.some(({ path }) => String(path) === "files/shop/volume-seeds/db"));
});
