/** Tests `holdfast cluster remove` in a cluster that release 0.6.0 joins. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { postgresPrograms, PostgresServer, until } from "@holdfast/testkit";

import { addressesOf, commandsWith } from "../../packages/cli/src/testing/command-harness.ts";
import { PartitionedCluster, POLL } from "../../packages/cli/src/testing/partitioned-cluster.ts";
import { BASELINE_RELEASES, installRelease, lacksRelease } from "./testing/releases.ts";
import { programOf } from "./testing/shop.ts";

const [, RELEASE_0_6] = BASELINE_RELEASES;
const skip = lacksRelease(RELEASE_0_6.commit) ?? (postgresPrograms() === undefined && "needs PostgreSQL");

test("a server of 0.6.0 blocks removals, and cancels an earlier one when it returns", { skip }, async () => {
  const older = { program: programOf(await installRelease(RELEASE_0_6.commit)), detectsSlowLog: true };
  await using opened = new AsyncDisposableStack();
  const postgres = opened.adopt(await PostgresServer.start({ settings: ["fsync=off"] }), (each) =>
    each.stop(),
  );
  const settings = { "cluster.replaceAfter": "1h" };
  const cluster = opened.use(new PartitionedCluster(postgres.url("mixed"), settings));
  await cluster.start(["a"], {}, older);
  await cluster.start(["b", "c"], { "cluster.finishUpgradeAfter": "Infinity" });
  const [{ name }] = (await cluster.settled([1, 1, 2])).members;
  const { text, refused } = commandsWith(() => addressesOf(cluster.servers.get("b")));
  const { message } = await refused(4, "removal-blocked", "cluster", "remove", name);
  assert.match(message, /older version|release 0\.6\.0/);

  await cluster.stop("a");
  await until(async () => (await cluster.get("/cluster"))?.format, "a newer leader", POLL);
  assert.match(await text("cluster", "remove", name), /is down, and has been removed/);

  await cluster.start(["a"], {}, older);
  const { members } = await cluster.settled([1, 1, 2]);
  assert.deepEqual(
    members.map(({ status, isLeaving }) => [status, isLeaving]),
    [
      ["up", undefined],
      ["up", undefined],
      ["up", undefined],
    ],
  );
  assert.ok((await cluster.get("/audit")).items.some(({ action }) => action === "remove server"));
});
