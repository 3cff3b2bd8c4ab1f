import assert from "node:assert/strict";
import { it } from "node:test";

import { TerminalError } from "@holdfast/sdk/v1";

import { listRecords } from "../../database/named-records.ts";
import { requireRowById } from "../../database/queries.ts";
import { DEFAULT_APP_SETTINGS } from "../../model/app-settings.ts";
import { GitHostError } from "../../model/interfaces/git-host.ts";
import { k8sInstanceSpec, parseRunPlan } from "../../model/run-plan.ts";
import { ArtifactOperations } from "../../operations/artifact-reuse.ts";
import { EnvVarOperations } from "../../operations/variables.ts";
import { GitFetchError } from "../../sources/remote-git.ts";
import { SyncHarness } from "./testing/sync-harness.ts";

it("gives a pull request from any branch a preview without production's variables, and ignores forks", async () => {
  await using site = await SyncHarness.open();
  const { provider, world } = site;
  await new EnvVarOperations(world.core).set(
    { project: "shop", environment: "production" },
    [{ name: "API_KEY", value: "secret", isSecret: true }],
    "ada",
  );
  provider.open("main");
  const fork = provider.open("fork", { isFork: true });
  const head = provider.push("trunk");
  await site.poll();
  assert.deepEqual([await site.previews(), await site.commits()], [["shop-pr-1"], ["c0", head]]);
  assert.deepEqual(
    world.deps.builder.builds
      .slice(1)
      .map(({ priority, variables, scope }) => [priority, variables?.["API_KEY"], scope]),
    [
      ["production", "secret", undefined],
      ["preview", undefined, ["shop"]],
    ],
  );
  assert.ok(!provider.requests.includes(`fetch ${fork}`));
});

it("a slow download of a preview's source does not delay production", async (t) => {
  await using site = await SyncHarness.open();
  const { provider, world } = site;
  const source = { digest: "sha256:source", files: 1, bytes: 1 };
  const download = Promise.withResolvers<typeof source>();
  const find = t.mock.method(world.deps.uploads, "find");
  find.mock.mockImplementationOnce(() => download.promise);
  try {
    provider.open("videos");
    await site.poll();
    const head = provider.push("trunk");
    await site.poll();
    assert.equal(await site.live(), head);
  } finally {
    download.resolve(source);
  }
});

it("tells clusters which versions derive from a pull request, whatever their environment is called", async (t) => {
  await using site = await SyncHarness.open();
  const { provider, world } = site;
  const isPullRequest = async (id: string): Promise<boolean> => {
    await world.advance("10s");
    const row = await requireRowById(site.deps.database.read, "deployment", id, ["plan"]);
    const plan = parseRunPlan(row.plan);
    assert.ok(plan);
    const spec = k8sInstanceSpec({ ...plan, image: "shop:1" }, { project: "shop", environment: "any" });
    return spec.cluster?.isPullRequest === true;
  };
  provider.open("fix");
  await site.poll();
  const [[production], [preview]] = [await site.deployments(), await site.deployments("pr-1")];
  assert.ok(production && preview);
  assert.equal(await isPullRequest(production.id), false);
  assert.equal(await isPullRequest(await world.begin({ project: "shop", environment: "pr-2" })), false);
  assert.equal(await isPullRequest(preview.id), true);

  const artifacts = new ArtifactOperations(world.core, world.deployments);
  const options = { actor: "ada", requireHostExec: (): void => undefined, allowBuildDifferences: true };
  const applied = await artifacts.applyVariables(preview.environmentId, options);
  assert.equal(await isPullRequest(applied.id), true);
  assert.equal(await isPullRequest((await world.deployments.redeploy(applied.id, "ada")).id), true);
  assert.equal(await isPullRequest((await artifacts.deploy(preview.id, options)).id), true);

  const built = { artifact: { digest: "sha256:image", files: 1, bytes: 1 }, start: "serve", isCached: false };
  const image = `registry.invalid/shop@sha256:${"1".repeat(64)}`;
  const adopt = t.mock.method(world.deps.images, "adopt");
  Object.assign(world.deps.images, { canRun: true });
  for (const inheritsPatch of [true, false]) {
    const externalSettings = inheritsPatch ? { kubernetes: [] } : {};
    adopt.mock.mockImplementation(() =>
      Promise.resolve({ ...built, image, settings: DEFAULT_APP_SETTINGS, externalSettings }),
    );
    const source = { kind: "image", image, settingsFrom: preview.id } as const;
    assert.equal(await isPullRequest(await world.begin({ project: "shop", source })), inheritsPatch);
  }
});

it("deletes a preview only when its pull request is closed, and deploys it again when reopened", async (t) => {
  await using site = await SyncHarness.open();
  const { provider } = site;
  provider.open("fix");
  await site.poll();
  const stale = await provider.openPullRequests();
  const list = t.mock.method(provider, "openPullRequests", () => Promise.resolve(stale.slice(1)));
  await site.poll();
  provider.states.delete(1);
  await site.poll();
  assert.deepEqual([await site.live("pr-1"), await site.problem()], ["c1", "pull_request_missing"]);
  provider.states.set(1, "closed");
  await site.poll();
  await site.poll();
  assert.equal((await listRecords(site.deps.database.read, "git-head/")).length, 1);
  list.mock.mockImplementation(() => Promise.resolve(stale));
  await site.poll();
  assert.deepEqual(await site.previews(), []);
  provider.states.set(1, "open");
  await site.poll();
  assert.equal(await site.live("pr-1"), "c1");
});

for (const failure of [new Error("The disk is busy."), new TerminalError("The disk is broken.")])
  it(`reports a removal that keeps failing with ${failure.name}, even with previews off`, async (t) => {
    await using site = await SyncHarness.open();
    const { provider, world } = site;
    provider.open("fix");
    await site.poll();
    await site.connect({ previews: "off" });
    provider.states.delete(1);
    await site.poll();
    assert.equal(await site.problem(), "pull_request_missing");
    const remove = t.mock.method(world.deps.workspace, "remove", () => Promise.reject(failure));
    provider.states.set(1, "closed");
    await site.poll();
    assert.equal(await site.problem(), undefined);
    await world.advance("7m");
    assert.deepEqual([await site.problem(), await site.previews()], ["removal_failed", ["shop-pr-1"]]);
    remove.mock.restore();
    await world.advance("7m");
    assert.deepEqual([await site.problem(), await site.previews()], [undefined, []]);
  });

it("takes over an environment that only has variables, and says that a branch's name selects another", async () => {
  await using site = await SyncHarness.open();
  const { provider, world } = site;
  const set = (environment: string) =>
    new EnvVarOperations(world.core).set(
      { project: "shop", environment },
      [{ name: "TARGET", value: environment, isSecret: false }],
      "ada",
    );
  await set("pr-1");
  provider.open("fix/cart");
  await site.poll();
  assert.deepEqual(
    [await site.live("pr-1"), world.deps.builder.builds.at(-1)?.variables?.["TARGET"]],
    ["c1", "pr-1"],
  );
  assert.match((await set("fix/cart")).note, /does not affect the preview .* use the environment pr-1/);
  provider.states.set(1, "closed");
  await site.poll();
  assert.deepEqual(await site.previews(), ["shop-fix-cart"]);
});

it("stops reading disabled pull requests once previews are off and deleted", async () => {
  await using site = await SyncHarness.open();
  const { provider, world } = site;
  provider.open("fix");
  await site.poll();
  provider.onRequest = (request) =>
    ["pulls", "state"].includes(request) &&
    Promise.reject(new GitHostError("pull_requests_unreadable", "Disabled."));
  await site.connect({ previews: "off" });
  await site.poll();
  assert.equal(await site.problem(), "pull_requests_unreadable");
  await world.environments.removePreview((await site.deployments("pr-1"))[0]?.environmentId ?? "", "ada");
  await site.poll();
  assert.equal(await site.problem(), undefined);
});

it("neither takes over nor deletes a user's environment, and keeps a deleted preview deleted", async () => {
  await using site = await SyncHarness.open();
  const { provider, world } = site;
  const remove = async (): Promise<void> => {
    await world.environments.removePreview((await site.deployments("pr-1"))[0]?.environmentId ?? "", "ada");
    await site.poll();
    await site.poll();
  };
  provider.open("fix");
  await site.poll();
  await remove();
  assert.deepEqual(await site.previews(), []);
  provider.onRequest = (request) =>
    request === "fetch c2" && world.begin({ project: "shop", environment: "pr-1" });
  provider.push("fix");
  await site.poll();
  await site.poll();
  provider.onRequest = () => undefined;
  assert.equal(await site.problem(), "deploy_rejected");
  provider.states.set(1, "closed");
  await site.poll();
  provider.states.set(1, "open");
  await site.poll();
  assert.deepEqual(await site.commits("pr-1"), ["manual"]);
  await remove();
  await world.deploy({
    project: "shop",
    source: { kind: "git", repository: "shop", branch: "pr-1", commit: "pushed" },
  });
  assert.deepEqual(await site.commits("pr-1"), ["c2"]);
});

for (const [url, id] of [
  ["https://git.invalid/acme/other", "2"],
  ["https://git.invalid/acme/shop", "2"],
  ["https://other.invalid/acme/shop", "1"],
] as const)
  it(`keeps the earlier previews after connecting repository ${id} at ${url}`, async () => {
    await using site = await SyncHarness.open();
    site.provider.open("fix");
    await site.poll();
    await site.disconnect();
    site.provider.id = id;
    site.provider.states.set(1, "closed");
    await site.connect({ connection: "connection_2" }, "shop", url);
    await site.poll();
    assert.equal(await site.live("pr-1"), "c1");
  });

it("updates and deletes the previews of a renamed repository", async () => {
  await using site = await SyncHarness.open();
  const { provider } = site;
  for (const branch of ["updated", "unchanged", "closed"]) provider.open(branch);
  await site.poll();
  await site.disconnect();
  const head = provider.push("updated");
  provider.states.set(3, "closed");
  await site.connect({ connection: "connection_2" }, "shop", "https://git.invalid/acme/store");
  await site.poll();
  assert.deepEqual(
    [await site.live("pr-1"), await site.commits("pr-2"), await site.previews()],
    [head, ["c2"], ["shop-pr-1", "shop-pr-2"]],
  );
});

it("compares a new pull request with its merge base", async () => {
  await using site = await SyncHarness.open({ watch: ["shop"] });
  await site.connect({ watch: ["blog"] }, "blog");
  site.provider.open("post", { path: "blog" });
  site.provider.push("trunk", "shop");
  await site.poll();
  assert.deepEqual(await site.previews(), ["blog-pr-1"]);
});

it("never builds an isolated preview locally", async () => {
  await using site = await SyncHarness.open({ previews: "isolated" });
  const { builder } = site.world.deps;
  site.provider.open("fix");
  await site.poll();
  assert.deepEqual([await site.problem(), await site.previews()], ["previews_not_isolated", []]);
  Object.assign(builder, { isIsolated: true });
  await site.poll();
  assert.equal(await site.live("pr-1"), "c1");
  Object.assign(builder, { isIsolated: false });
  const { id } = await site.world.deployments.redeploy((await site.deployments("pr-1"))[0]?.id ?? "", "ada");
  await site.poll();
  assert.equal((await site.world.views.deployment(id))?.failure?.code, "build_unavailable");
});

it("gets past more failing pull requests than fit in one sync, and past an unreadable list", async () => {
  await using site = await SyncHarness.open();
  const { provider } = site;
  const broken = new Set(
    Array.from({ length: 21 }, (_, index) => `fetch ${provider.open(`broken-${index}`)}`),
  );
  provider.onRequest = (request) => broken.has(request) && Promise.reject(new GitFetchError("reset"));
  provider.open("fix");
  await site.connect();
  await site.world.advance("5s");
  assert.deepEqual(await site.previews(), ["shop-pr-22"]);
  provider.onRequest = (request) =>
    request === "pulls" && Promise.reject(new GitHostError("forbidden", "No."));
  const head = provider.push("trunk");
  await site.poll();
  assert.deepEqual(
    [await site.live(), await site.problem(), await site.previews()],
    [head, "forbidden", ["shop-pr-22"]],
  );
});
