import assert from "node:assert/strict";
import { it } from "node:test";

import { listGitHeads, saveGitHead } from "../../database/git-heads.ts";
import { findProject } from "../../database/queries.ts";
import { SyncHarness } from "./testing/sync-harness.ts";

/** Pushes a change of each path, and returns the paths that deployed. */
async function deployedPaths(site: SyncHarness, paths: readonly string[]): Promise<readonly string[]> {
  const deployed: string[] = [];
  for (const path of paths) {
    const commit = site.provider.push("trunk", path);
    await site.poll();
    if ((await site.live()) === commit) deployed.push(path);
  }
  return deployed;
}

it("deploys after a change of a parent directory's lock file, but only in the application's language", async () => {
  await using site = await SyncHarness.open();
  site.provider.push("trunk", "apps/web");
  site.provider.push("trunk", "apps/web/package.json");
  await site.connect({ folder: "apps/web", watch: ["lib"] });
  await site.poll();
  const lockFiles = ["package-lock.json", "apps/pnpm-lock.yaml", "bun.lock"];
  assert.deepEqual(await deployedPaths(site, ["uv.lock", ...lockFiles, "blog/yarn.lock", "blog"]), lockFiles);
  assert.equal(await site.problem(), undefined);
  site.provider.open("upgrade", { path: "package-lock.json" });
  site.provider.open("text", { path: "blog" });
  await site.poll();
  assert.deepEqual(await site.previews(), ["shop-pr-1"]);
});

it("compares the lock file of an application in the root with a request that did not record it", async () => {
  await using site = await SyncHarness.open({ watch: ["lib"] });
  const { database } = site.deps;
  for (const path of ["pyproject.toml", "uv.lock", "lib"]) site.provider.push("trunk", path);
  await site.poll();
  const [head] = await listGitHeads(database.read, (await findProject(database.read, "shop")).id);
  const requested = { ...head.requested, pathIds: head.requested.pathIds.filter(([path]) => path === "lib") };
  await database.change((change) => saveGitHead(change, { ...head, requested }));
  assert.deepEqual(await deployedPaths(site, ["blog", "uv.lock"]), ["uv.lock"]);
});
