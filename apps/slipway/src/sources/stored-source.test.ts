import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { it, type TestContext } from "node:test";

import { HoldfastError } from "@holdfast/server";
import { TemporaryDirectory } from "@holdfast/testkit";

import { insertRow } from "../database/queries.ts";
import { SlipwayDbStepRecorder } from "../database/step-recorder.ts";
import type { DeploymentSource } from "../model/deployment-source.ts";
import { DeploymentOperations } from "../operations/deployments.ts";
import { RESTORED_MARKER } from "../platform/backup-error.ts";
import { finishRestore } from "../platform/backup/after-restore.ts";
import { BlobTreeStore } from "../storage/blob-tree-store.ts";
import { TestSlipway } from "../testing/test-slipway.ts";
import { AppSourceProvider } from "./app-source-provider.ts";
import { GitRepositories } from "./git-repositories.ts";

const PUSH = { kind: "git", repository: "shop", branch: "main", commit: "a".repeat(40) } as const;

/** Starts a deployment whose origin is gone. `put` and `finishStep` do the work of the previous leader. */
async function interrupted(t: TestContext, source: DeploymentSource) {
  const world = await TestSlipway.open();
  t.after(() => world[Symbol.asyncDispose]());
  const [app, data] = [new TemporaryDirectory(), new TemporaryDirectory()];
  writeFileSync(app.file("server.js"), "");
  const { database, clock, objects } = world.deps;
  const store = await BlobTreeStore.open(data.file("store"), database);
  const recorder = new SlipwayDbStepRecorder({ database, clock });
  const repositories = new GitRepositories(data.file("git"), { isCache: true });
  const directories = { workDirectory: data.path, dataDirectory: data.path };
  const uploads = new AppSourceProvider({ database, store, recorder, repositories, objects, ...directories });
  const deployments = new DeploymentOperations({
    ...world.core,
    uploads,
    clock: { ...clock, sleep: async () => {} },
  });
  const id = await world.begin({ source, tree: undefined });
  const put = () => store.put(app.path, id, () => false);
  const finishStep = () => recorder.record({ deployment: id, name: "upload", key: `upload:${id}` }, put);
  const resume = async () => {
    await deployments.resume(id);
    await world.advance("10s");
    return world.views.deployment(id);
  };
  const restore = () => {
    writeFileSync(data.file(RESTORED_MARKER), "");
    return finishRestore({ database, clock, dataDirectory: data.path }, () => {});
  };
  return { world, uploads, deployments, id, put, finishStep, resume, restore };
}

for (const source of [
  PUSH,
  { kind: "upload", upload: "gone" },
  { kind: "directory", directory: "/gone" },
] as const)
  for (const stage of ["put", "finishStep"] as const)
    it(`a stored ${source.kind} source is deployed without its origin, after ${stage}`, async (t) => {
      const deployment = await interrupted(t, source);
      const { digest } = await deployment[stage]();
      const { status, sourceDigest } = await deployment.resume();
      assert.deepEqual([status, sourceDigest], ["ready", digest]);
    });

it("a restored deployment fails instead of reading its directory, but a new one reads it", async (t) => {
  const app = new TemporaryDirectory();
  writeFileSync(app.file("server.js"), "");
  const source = { kind: "directory", directory: app.path } as const;
  const { world, uploads, id, restore, resume } = await interrupted(t, source);
  await restore();
  await assert.rejects(uploads.find(id), { code: "source_not_found" });
  const { status, failure } = await resume();
  assert.deepEqual([status, failure.code], ["failed", "source_not_found"]);
  assert.match(failure.message, /backup.*Deploy the directory again/);
  assert.equal((await uploads.find(await world.begin({ source, tree: undefined })))?.files, 1);
});

for (const stage of ["put", "finishStep"] as const)
  it(`a restored deployment uses the directory's stored source, after ${stage}`, async (t) => {
    const deployment = await interrupted(t, { kind: "directory", directory: "/gone" });
    const { digest } = await deployment[stage]();
    await deployment.restore();
    const { status, sourceDigest } = await deployment.resume();
    assert.deepEqual([status, sourceDigest], ["ready", digest]);
  });

it("a deployment that has its source does not read it again", async (t) => {
  await using world = await TestSlipway.open();
  const find = t.mock.method(world.deps.uploads, "find");
  await world.deployments.resume(await world.begin({ source: PUSH }));
  await world.advance("10s");
  assert.equal(find.mock.callCount(), 0);
});

it("a push fails if only the holder of its tree was recorded", async (t) => {
  const { world, id, resume } = await interrupted(t, PUSH);
  await world.deps.database.change((change) =>
    insertRow(change, "treeHolder", { tree: "0".repeat(64), holder: id }),
  );
  assert.equal((await resume()).failure.code, "source_not_found");
});

it("neither a closing engine nor a slow log fails a deployment", async (t) => {
  const { deployments, finishStep, resume } = await interrupted(t, PUSH);
  await finishStep();
  const failOnce = (method, code) =>
    t.mock.method(deployments, method, () => Promise.reject(new HoldfastError(code, { reason: "slow" })), {
      times: 1,
    });
  failOnce("sourceArrived", "shutting-down");
  await assert.rejects(resume(), { code: "shutting-down" });
  failOnce("begin", "not-ready");
  failOnce("sourceArrived", "outcome-unknown");
  assert.equal((await resume()).status, "ready");
});

it("the workflow finds a stored source even if nothing resumes the deployment", async (t) => {
  const { world, uploads, id, finishStep } = await interrupted(t, PUSH);
  t.mock.method(world.deps.uploads, "find", (deployment: string) => uploads.find(deployment));
  await finishStep();
  await world.advance("1m");
  assert.equal(await world.statusOf(id), "ready");
});
