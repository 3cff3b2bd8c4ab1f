import assert from "node:assert/strict";
import { it } from "node:test";

import { TerminalError } from "@holdfast/sdk/v1";

import { markGitHeadsRestored } from "../../database/git-heads.ts";
import { listRecords } from "../../database/named-records.ts";
import { DeploymentOperations } from "../../operations/deployments.ts";
import { EnvironmentOperations } from "../../operations/environments.ts";
import { GitPauseOperations } from "../../operations/git/pauses.ts";
import { SyncHarness } from "./testing/sync-harness.ts";

const HELD = { rejected: "Not deployed: automatic deployments are paused.", isCancelled: true };
const ADA = { actor: "ada" };

async function pause(site: SyncHarness) {
  return new GitPauseOperations(site.world.core).pause((await site.world.production()).id, ADA);
}

async function resume(site: SyncHarness) {
  return new GitPauseOperations(site.world.core).resume((await site.world.production()).id, "ada");
}

async function push(site: SyncHarness, path?: string): Promise<string> {
  const commit = site.provider.push("trunk", path);
  await site.poll();
  return commit;
}

/** Lets the engine run while a command waits for its traffic switch. */
async function complete<Result>(site: SyncHarness, command: Promise<Result>): Promise<Result> {
  return (await Promise.all([command, site.poll()]))[0];
}

async function rollBack(site: SyncHarness, request = {}) {
  const { id } = await site.world.production();
  return complete(site, site.world.environments.rollBack(id, { ...ADA, ...request }));
}

async function connection(site: SyncHarness) {
  return (await site.world.views.projects())[0].git;
}

async function lag(site: SyncHarness): Promise<string | undefined> {
  const { behind } = await connection(site);
  return behind && `${behind.commit} ${behind.reason}`;
}

it("holds commits through a restart and a reconnect, and deploys the newest once at resume", async () => {
  await using site = await SyncHarness.open();
  await pause(site);
  await push(site);
  await site.restart();
  await site.disconnect();
  await site.connect({ connection: "connection_2" });
  await push(site);
  site.provider.requests.length = 0;
  await site.poll();
  assert.ok(!site.provider.requests.includes("fetch c2"));
  assert.deepEqual([await site.commits(), await lag(site)], [["c0"], "c2 paused"]);
  assert.deepEqual([await site.outcome("c1"), await site.outcome("c2")], [HELD, HELD]);

  assert.deepEqual(await resume(site), { wasPaused: true, heldCommit: "c2" });
  await site.restart();
  await site.poll();
  assert.deepEqual(await resume(site), { wasPaused: false });
  await site.poll();
  assert.deepEqual(
    [await site.commits(), await site.live(), await lag(site)],
    [["c0", "c2"], "c2", undefined],
  );
  assert.deepEqual(Object.keys(await site.outcome("c2")), ["deployment"]);
});

it("does not affect previews, manual deployments or other projects of the repository", async () => {
  await using site = await SyncHarness.open();
  await pause(site);
  await site.connect({}, "blog");
  const pull = site.provider.open("feature");
  const head = await push(site);
  await site.world.deploy({ project: "shop" });
  assert.deepEqual([await site.live("pr-1"), await site.live()], [pull, "manual"]);
  assert.equal((await site.commits("production", "blog")).at(-1), head);
});

it("names a deployment in flight, which continues unless a rollback holds it", async (t) => {
  await using site = await SyncHarness.open();
  const { builder } = site.world.deps;
  const build = builder.build.bind(builder);
  let gate = Promise.withResolvers<void>();
  t.mock.method(builder, "build", (...args) => gate.promise.then(() => build(...args)));
  await push(site);
  assert.equal(await lag(site), undefined);
  assert.deepEqual((await pause(site)).inFlight, [(await site.deployments())[1].id]);
  gate.resolve();
  await site.poll();
  assert.equal(await site.live(), "c1");

  await resume(site);
  gate = Promise.withResolvers<void>();
  await push(site);
  await rollBack(site, { pauseDeployments: true });
  gate.resolve();
  await site.poll();
  assert.deepEqual([await site.live(), await lag(site)], ["c0", "c2 held"]);
});

it("holds a commit whose sync had already passed its own check of the pause", async (t) => {
  await using site = await SyncHarness.open();
  const { deployments } = site.world;
  const create = deployments.create.bind(deployments);
  t.mock.method(DeploymentOperations.prototype, "create", async (input) => {
    await pause(site);
    return create(input);
  });
  await push(site);
  await site.poll();
  assert.deepEqual([await site.commits(), await lag(site)], [["c0"], "c1 paused"]);
});

it("pauses when it accepts a rollback, and resuming does not deploy the rolled-back commit again", async (t) => {
  await using site = await SyncHarness.open();
  await assert.rejects(rollBack(site, { pauseDeployments: true }), /no deployment before/);
  assert.equal((await connection(site)).pause, undefined);
  await push(site);
  const { engine } = site.world;
  const workflow = engine.workflow.bind(engine);
  const pauses: unknown[] = [];
  t.mock.method(engine, "workflow", (...args) => {
    pauses.push(connection(site).then((git) => git.pause?.reason));
    return workflow(...args);
  });
  const result = await rollBack(site, { pauseDeployments: true, reason: "checkout" });
  assert.deepEqual([result.automaticDeployments, await pauses[0]], ["paused", "checkout"]);
  assert.deepEqual(await resume(site), { wasPaused: true });
  await site.poll();
  assert.deepEqual([await site.live(), await lag(site)], ["c0", "c1 rolled_back"]);
});

it("does not report a held commit as live when an earlier commit is redeployed", async () => {
  await using site = await SyncHarness.open();
  await pause(site);
  await push(site);
  await complete(site, site.world.deployments.redeploy((await site.deployments())[0].id, "ada"));
  await site.poll();
  assert.equal((await site.deployments()).length, 2);
  assert.deepEqual(await site.outcome("c1"), HELD);
});

it("skips unwatched commits during a pause, but not one that follows a held commit", async () => {
  await using site = await SyncHarness.open({ watch: ["shop"] });
  await pause(site);
  assert.deepEqual(Object.keys(await site.outcome(await push(site, "blog"))), ["skipped"]);
  assert.equal(await lag(site), undefined);
  await push(site, "shop");
  await push(site, "blog");
  await resume(site);
  await site.poll();
  assert.deepEqual(await site.commits(), ["c0", "c3"]);
});

it("keeps the pause after a restore, and resuming does not release a commit that the restore holds", async () => {
  await using site = await SyncHarness.open();
  await pause(site);
  await push(site);
  await site.deps.database.change(markGitHeadsRestored);
  await site.poll();
  assert.equal(await lag(site), "c1 paused");
  await site.deps.database.change(markGitHeadsRestored);
  await push(site);
  assert.deepEqual(await resume(site), { wasPaused: true });
  await site.poll();
  assert.deepEqual([await site.commits(), await lag(site)], [["c0"], "c2 restored"]);
  await push(site);
  assert.equal(await site.live(), "c3");
});

it("rejects a pause until no replica of 0.6.0 can lead", async () => {
  await using site = await SyncHarness.open();
  await push(site);
  const { id } = await site.world.production();
  const cluster = {
    format: 10,
    pendingUpgrade: { reason: "replica b is older" },
    confirmLeadership: () => Promise.reject(new Error("not the leader")),
  };
  const deps = { ...site.world.core, engine: { cluster } };
  const requestPause = () => new GitPauseOperations(deps).pause(id, ADA);
  const unfinished = { code: "upgrade_unfinished", message: /replica b is older/ };
  await assert.rejects(requestPause(), unfinished);
  await assert.rejects(
    new EnvironmentOperations(deps).rollBack(id, { ...ADA, pauseDeployments: true }),
    unfinished,
  );
  cluster.format = 11;
  await assert.rejects(requestPause(), /not the leader/);
  assert.deepEqual([(await connection(site)).pause, await site.live()], [undefined, "c1"]);
  cluster.confirmLeadership = () => Promise.resolve();
  assert.equal((await requestPause()).wasPaused, false);
});

it("deletes the pause with its project", async () => {
  await using site = await SyncHarness.open();
  await pause(site);
  await complete(site, site.world.deletions.delete("shop", "ada", { afterMs: 0 }));
  await site.poll();
  assert.deepEqual(await site.world.views.projects(), []);
  assert.deepEqual(await listRecords(site.deps.database.read, "git-pause/"), []);
});

it("says why production is behind its branch, until the head is live", async () => {
  await using site = await SyncHarness.open();
  const { world } = site;
  assert.equal(await lag(site), undefined);
  world.deps.builder.failure = new TerminalError("The build failed.", { code: "build_failed" });
  await push(site);
  assert.equal(await lag(site), "c1 failed");
  world.deps.builder.failure = undefined;
  await push(site);
  assert.equal(await lag(site), undefined);
  assert.equal((await rollBack(site)).automaticDeployments, "active");
  assert.equal(await lag(site), "c2 rolled_back");
  await complete(site, world.deployments.redeploy((await site.deployments())[2].id, "ada"));
  await site.poll();
  assert.equal(await lag(site), undefined);
  await world.deploy({ project: "shop" });
  assert.equal(await lag(site), "c2 replaced");
  await site.connect({ folder: "missing" });
  await site.poll();
  assert.equal(await lag(site), "c2 rejected");
});
