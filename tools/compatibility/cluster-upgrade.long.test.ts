/** Upgrades clusters of earlier releases under load, as docs/operations/upgrades.md#upgrade-a-cluster describes. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { holdfast, TemporaryDirectory, until } from "@holdfast/testkit";

import { LOG_BACKENDS } from "../../packages/cli/src/testing/log-backends.ts";
import { ROOT } from "../source-files.ts";
import {
  BASELINE_RELEASES,
  installRelease,
  lacksRelease,
  NEXT_FORMAT,
  RELEASED_FORMAT,
} from "./testing/releases.ts";
import { NAMES, ShopCluster } from "./testing/shop-cluster.ts";
import { programOf, startServer } from "./testing/shop.ts";

const [RELEASE_0_5, LATEST] = BASELINE_RELEASES;
const [POSTGRES, MARIADB, NATS] = LOG_BACKENDS;

function clusterTest(title, { release, topology, backend }, run) {
  const skip = lacksRelease(release.commit) ?? backend.skip;
  test(`${topology} of ${release.name} on ${backend.name}: ${title}`, { skip }, async (t) => {
    const previous = await installRelease(release.commit);
    await using resources = new AsyncDisposableStack();
    const cluster = resources.use(new ShopCluster(topology, (await backend.start(resources)).url("shop")));
    await cluster.open(previous);
    await run(cluster, previous);
    await cluster.deployHandlers(ROOT);
    await cluster.progress();
    t.diagnostic(await cluster.checkBooks());
  });
}

/** Upgrades `count` members, and always the leader if it is still old. Returns the remaining ones. */
async function upgradeLeaderFirst(cluster, count, options) {
  const old = new Set(NAMES);
  while (NAMES.length - old.size < count) {
    const leader = await cluster.leader();
    const [name] = old.has(leader) ? [leader] : old;
    await cluster.replace(name, ROOT, options);
    old.delete(name);
  }
  return [...old];
}

const formatsOf = (info) => [...new Set((info.partitions ?? [info]).map(({ format }) => format))];
const cli = (cluster, program, ...args) =>
  holdfast([...args, "--admin-url", cluster.anyMember.adminUrl], { program: programOf(program) });

for (const backend of LOG_BACKENDS)
  clusterTest(
    "old members keep the leadership until the last one is upgraded",
    { release: RELEASE_0_5, topology: "servers", backend },
    async (cluster) => {
      const [last] = await upgradeLeaderFirst(cluster, 2);
      assert.equal(await cluster.leader(), last);
      await cluster.replace(last, ROOT);
    },
  );

for (const scenario of [
  { topology: "servers", backend: POSTGRES, finishes: "by itself" },
  { topology: "servers", backend: MARIADB, finishes: "on request" },
  { topology: "servers", backend: NATS, finishes: "on request" },
  { topology: "embedded replicas", backend: MARIADB, finishes: "on request" },
  { topology: "partitions", backend: POSTGRES, finishes: "on request" },
])
  clusterTest(
    `an upgrade goes back halfway, and then finishes ${scenario.finishes}`,
    { release: LATEST, ...scenario },
    async (cluster, previous) => {
      const [old] = await upgradeLeaderFirst(cluster, 2);
      await letUpgradedMembersLead(cluster, old, previous);
      await checkHeldBack(cluster, old);
      await checkBackup(cluster, previous, scenario.backend === NATS ? ROOT : previous);
      for (const name of NAMES) if (name !== old) await cluster.replace(name, previous);

      const finishUpgradeAfter = "Infinity";
      await upgradeLeaderFirst(cluster, 3, { finishUpgradeAfter });
      const waiting = await cluster.status(({ upgrade }) => /waits for an operator/.test(upgrade?.reason));
      assert.deepEqual(formatsOf(waiting), [RELEASED_FORMAT]);
      if (scenario.finishes === "by itself")
        for (const name of NAMES) await cluster.replace(name, ROOT, { finishUpgradeAfter: "10s" });
      else {
        const { code, stdout, stderr } = await cli(cluster, ROOT, "cluster", "finish-upgrade", "--yes");
        assert.deepEqual([code, stdout], [0, `The cluster writes data format ${NEXT_FORMAT}.\n`], stderr);
      }
      await checkSwitched(cluster, previous);
    },
  );

/** Afterward, the old member follows them, from a shared checkpoint that one of them has written. */
async function letUpgradedMembersLead(cluster, old, previous) {
  await cluster.replace(old, previous);
  const { position } = await cluster.status();
  await cluster.status(({ checkpointPosition }) => checkpointPosition > position);
  await cluster.replace(old, previous, { directory: "empty" });
}

async function checkHeldBack(cluster, old) {
  const info = await cluster.status(({ upgrade }) => upgrade?.olderServers.length === 1);
  assert.deepEqual([info.format, info.upgrade.format], [RELEASED_FORMAT, NEXT_FORMAT]);
  assert.match(info.upgrade.reason, new RegExp(`^${old}\\S* runs an older version$`));
  assert.equal((await cluster.admin("/version")).body.storageFormat, RELEASED_FORMAT);
  const finished = await cluster.admin("/cluster/finish-upgrade", {});
  assert.deepEqual([finished.status, finished.body.error], [409, "upgrade-blocked"]);
  assert.deepEqual(await resolveCommit(cluster), [409, "upgrade-unfinished"]);
}

/** Sends a request that needs the new format, and returns its status and error code. */
async function resolveCommit(cluster) {
  const [{ id }] = (await cluster.admin("/invocations?limit=1")).body.items;
  const { status, body } = await cluster.admin(`/invocations/${id}/resolve-commit`, { answer: "new" });
  return [status, body.error];
}

/** A store has one copy at a time, and these clusters write a shared checkpoint every few seconds. */
function backUp(cluster, name) {
  const path = cluster.work.file(name);
  return until(async () => {
    const { code, stderr } = await cli(cluster, ROOT, "backup", path);
    if (!stderr.includes("another copy is in progress")) assert.equal(code, 0, stderr);
    return code === 0 && path;
  }, "a backup");
}

async function checkBackup(cluster, previous, restorer) {
  const [backup, data] = [await backUp(cluster, "backup.tar"), cluster.work.file("restored")];
  const restored = await holdfast(["restore", backup, data], { program: programOf(restorer) });
  assert.equal(restored.code, 0, restored.stderr);
  // A server on the copy would send its in-flight work to the cluster's handlers.
  const checked = await holdfast(["doctor", data], { program: programOf(previous) });
  assert.equal(checked.code, 0, checked.stdout + checked.stderr);
}

async function checkSwitched(cluster, previous) {
  const info = await cluster.status((each) => formatsOf(each).join() === String(NEXT_FORMAT));
  assert.equal(info.upgrade, undefined);
  assert.deepEqual(await resolveCommit(cluster), [409, "no-commit-question"]);
  // The format survives a change of the leader.
  await cluster.replace(await cluster.leader(), ROOT);
  await cluster.status((each) => formatsOf(each).join() === String(NEXT_FORMAT));
  const backup = await backUp(cluster, "switched.tar");
  const restored = await holdfast(["restore", backup, cluster.work.file("late")], {
    program: programOf(previous),
  });
  assert.match(restored.stderr, new RegExp(`uses format ${NEXT_FORMAT}`));
}

test(
  "a new log and a server without a shared log use the new format at once",
  { skip: POSTGRES.skip },
  async () => {
    await using resources = new AsyncDisposableStack();
    const work = resources.use(new TemporaryDirectory());
    const shared = {
      "log.url": (await POSTGRES.start(resources)).url("new"),
      "cluster.finishUpgradeAfter": "Infinity",
    };
    for (const [name, settings] of Object.entries({ shared, alone: {} })) {
      await using server = await startServer(ROOT, { data: work.file(name), settings });
      const { storageFormat } = await (await fetch(`${server.adminUrl}/version`)).json();
      assert.equal(storageFormat, NEXT_FORMAT, name);
    }
  },
);
