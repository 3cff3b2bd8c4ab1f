import assert from "node:assert/strict";
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";

import { TemporaryDirectory } from "@holdfast/testkit";

import { FolderCaches } from "./folder-caches.ts";

const KB = 1024;

it("caches of builds are limited, the largest first, and never while a build uses them", async () => {
  const folder = new TemporaryDirectory();
  const fill = (name: string, bytes: number): void => {
    mkdirSync(folder.file(name), { recursive: true });
    writeFileSync(join(folder.file(name), "package"), Buffer.alloc(bytes, 1));
  };
  const caches = new FolderCaches(folder.path, 500 * KB);
  await caches.limit();
  fill("npm", 200 * KB);
  fill("go-modules", 400 * KB);
  fill("python", 900 * KB);
  await caches.use(async ({ GOMODCACHE }) => {
    assert.equal(GOMODCACHE, folder.file("go-modules"));
    await caches.limit();
    assert.deepEqual(readdirSync(folder.path).toSorted(), ["go-modules", "npm", "python"]);
  });
  fill("cleared", KB); // A crash has left it.
  await caches.limit();
  assert.deepEqual(readdirSync(folder.path).toSorted(), ["npm", "python"]);
});
