import assert from "node:assert/strict";
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";

import { TemporaryDirectory } from "@holdfast/testkit";

import { cacheDirName } from "./build-environment.ts";
import { DiskBuildCaches } from "./disk-build-caches.ts";

const KB = 1024;

it("projects and their previews have separate caches", async () => {
  const caches = new DiskBuildCaches("/cache");
  const owners = [{ project: "a" }, { project: "a", priority: "preview" }, { project: "b" }] as const;
  const all = await Promise.all(
    owners.map((owner) => caches.use(owner, (values) => Promise.resolve(values))),
  );
  const paths = all
    .flatMap((values) => Object.values(values))
    .filter((value) => value.includes("cache") && !value.startsWith("-"));
  assert.ok(paths.length > owners.length);
  assert.equal(new Set(paths).size, paths.length);
});

it("build caches are evicted largest first, and never while a build uses them", async () => {
  const folder = new TemporaryDirectory();
  const fill = (name: string, bytes: number): void => {
    mkdirSync(folder.file(name), { recursive: true });
    writeFileSync(join(folder.file(name), "package"), Buffer.alloc(bytes, 1));
  };
  const caches = new DiskBuildCaches(folder.path, 500 * KB);
  await caches.limit();
  fill("npm", 200 * KB);
  fill("go-modules", 400 * KB);
  fill("python", 900 * KB);
  await caches.use({}, async ({ GOMODCACHE }) => {
    assert.equal(GOMODCACHE, join(folder.path, cacheDirName({}), "go-modules"));
    await caches.limit();
    assert.deepEqual(readdirSync(folder.path).toSorted(), ["go-modules", "npm", "python"]);
  });
  fill("cleared", KB); // Left over from a crash.
  await caches.limit();
  assert.deepEqual(readdirSync(folder.path).toSorted(), ["npm", "python"]);
});
