import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { until } from "@holdfast/testkit";

import type { RevisionPrecondition } from "../../operations/dependencies.ts";
import type { SlipwayClient } from "./client.ts";
import { ApiHarness } from "./testing/api-harness.ts";

const SHOP = { project: "shop" };
const TREE = { digest: "sha256:source", files: 1, bytes: 1 };

type Action = (
  client: SlipwayClient,
  guard: RevisionPrecondition,
  versions: readonly string[],
) => Promise<unknown>;
type Change = (harness: ApiHarness, versions: readonly string[]) => Promise<unknown>;

/** Deploys four versions and rolls back, so that #3 is live and a hold is set. */
async function prepare({ world, client }: ApiHarness): Promise<readonly string[]> {
  Object.assign(world.deps, { instancesMax: 100 });
  const versions = [await world.deploy(), await world.deploy(), await world.deploy(), await world.deploy()];
  await world.advance("10m");
  await client.rollBack(SHOP);
  await world.advance("10m");
  return versions;
}

const ACTIONS: Readonly<Record<string, Action>> = {
  redeploy: (client, guard, versions) => client.redeploy(versions[2], guard),
  promote: (client, guard, versions) => client.promote(versions[0], guard),
  rollback: (client, guard) => client.rollBack(SHOP, guard),
  stop: (client, guard) => client.stop(SHOP, guard),
  "stop the live deployment": (client, guard, versions) => client.stopDeployment(versions[2], guard),
  "stop another deployment": (client, guard, versions) => client.stopDeployment(versions[0], guard),
  wake: (client, guard) => client.wake(SHOP, guard),
  unpin: (client, guard) => client.unpin(SHOP, guard),
};

const CHANGES: Readonly<Record<string, Change>> = {
  "a later rollback": ({ client }) => client.rollBack(SHOP),
  "a switch away and back": async ({ client }, versions) => {
    await client.promote(versions[3]);
    await client.rollBack(SHOP);
  },
  "a lifted hold": ({ client }) => client.unpin(SHOP),
  "a stop": ({ client }) => client.stop(SHOP),
  "a new deployment in flight": ({ world }) => world.begin({ tree: undefined }),
  "a rollback in flight": async ({ client, world }, versions) => {
    const [region] = world.deps.regions;
    region.slow.add(versions[1]);
    client.rollBack(SHOP).catch(() => undefined);
    await until(() => region.running.includes(versions[1]), "the start");
  },
};

describe("conditional actions", () => {
  it("does not delete a project that has gained a preview", async () => {
    await using harness = await ApiHarness.open();
    const { world, client } = harness;
    await world.deploy();
    const guard = async () => ({ ifRevision: (await client.projects())[0].revision });
    const outdated = await guard();
    await world.deploy({ environment: "next" });
    await assert.rejects(client.deleteProject("shop", outdated), { code: "environment_changed" });
    assert.equal((await client.projects())[0].deletion, undefined);
    assert.equal((await client.deleteProject("shop", await guard())).isOld, false);
  });

  it("does not cancel a later request for the same deployment", async () => {
    await using harness = await ApiHarness.open();
    const { client, world } = harness;
    const versions = await prepare(harness);
    await CHANGES["a rollback in flight"](harness, versions);
    const seen = { ifRevision: (await world.production()).revision };
    await client.cancel(versions[1], seen);
    client.promote(versions[1]).catch(() => undefined);
    await until(async () => (await world.production()).requests?.[0]?.kind === "promote", "the promotion");
    await assert.rejects(client.cancel(versions[1], seen), { code: "environment_changed" });
    assert.equal((await world.production()).requests?.length, 1);
  });

  for (const [name, change] of Object.entries(CHANGES)) {
    it(`rejects every action after ${name}, and changes nothing`, async () => {
      await using harness = await ApiHarness.open();
      const versions = await prepare(harness);
      const guard = { ifRevision: (await harness.world.production()).revision };
      await change(harness, versions);
      const { revision } = await harness.world.production();
      for (const [kind, action] of Object.entries(ACTIONS)) {
        const rejection = { status: 409, code: "environment_changed" };
        await assert.rejects(action(harness.client, guard, versions), rejection, kind);
      }
      assert.equal((await harness.world.production()).revision, revision);
    });
  }

  for (const [kind, action] of Object.entries(ACTIONS)) {
    it(`accepts "${kind}" with the current revision`, async () => {
      await using harness = await ApiHarness.open();
      const versions = await prepare(harness);
      await action(harness.client, { ifRevision: (await harness.world.production()).revision }, versions);
    });
  }

  it("accepts only one of several concurrent actions, and still recognizes an idempotent retry", async () => {
    await using harness = await ApiHarness.open();
    const { client, world } = harness;
    const live = await world.deploy();
    const { revision: ifRevision } = await world.production();
    const send = (key: string) => client.redeploy(live, { ifRevision, key });
    const keys = ["a", "b", "c"];
    const results = await Promise.allSettled(keys.map(send));
    const accepted = keys.filter((_, index) => results[index].status === "fulfilled");
    assert.equal(accepted.length, 1);
    assert.equal((await send(accepted[0])).number, 2);
  });

  it("keeps the revision while a held deployment finishes, and records its end", async () => {
    await using harness = await ApiHarness.open();
    const { client, world } = harness;
    await world.deploy();
    const id = await world.begin({ tree: undefined });
    await client.stop(SHOP);
    const { revision, inFlight } = await world.production();
    assert.deepEqual(inFlight, [{ id, number: 2, isOverruled: true }]);
    await world.deployments.sourceArrived(id, TREE);
    await world.advance("10s");
    const { status, endedAt } = await client.deployment(id);
    assert.equal(status, "stopped");
    assert.notEqual(endedAt, undefined);
    assert.equal((await world.production()).revision, revision);
  });
});

describe("the body of stop, wake and unpin", () => {
  const ENVIRONMENT = "/v1/projects/shop/environments/production";
  const pathsOf = (live: string): readonly string[] => [
    ...["stop", "wake", "unpin"].map((action) => `${ENVIRONMENT}/${action}`),
    ...["stop", "wake"].map((action) => `/v1/deployments/${live}/${action}`),
  ];
  const post = async ({ url }: ApiHarness, path: string, body: string): Promise<number> => {
    const headers = { "Content-Type": "application/json" };
    const response = await fetch(`${url}${path}`, { method: "POST", headers, body });
    await response.arrayBuffer();
    return response.status;
  };

  it("is ignored if it has no revision", async () => {
    await using harness = await ApiHarness.open({
      onWarning: (message) => assert.match(message, /the route ignores/),
    });
    const paths = pathsOf(await harness.world.deploy());
    const nested = `${"[".repeat(5_000)}${"]".repeat(5_000)}`;
    for (const body of [
      "null",
      "[]",
      '""',
      "a=1",
      "{",
      '{"reason":1}',
      nested,
      "x".repeat(2 * 1024 * 1024),
    ]) {
      for (const path of paths) {
        const what = `${path} ${body.slice(0, 20)}`;
        assert.equal(await post(harness, path, body), path.endsWith("wake") ? 200 : 204, what);
        assert.equal((await harness.world.production()).isStopped, path.endsWith("stop"), what);
      }
    }
  });

  it("is rejected if it has a revision that Slipway cannot read", async () => {
    await using harness = await ApiHarness.open();
    const paths = pathsOf(await harness.world.deploy());
    for (const body of ["{ifRevision:old}", "ifRevision=old", '{"ifRevision":null}', '["ifRevision"]'])
      for (const path of paths) assert.equal(await post(harness, path, body), 400, `${path} ${body}`);
    assert.equal((await harness.world.production()).isStopped, false);
  });
});

describe("rollback targets", () => {
  it("start with the version that a rollback uses, however old it is", async () => {
    await using harness = await ApiHarness.open();
    const { client, world } = harness;
    Object.assign(world.deps, { instancesMax: 200 });
    const first = await world.deploy();
    assert.deepEqual(await client.rollbackTargets(SHOP), []);
    for (let count = 1; count < 60; count++) await world.deploy();
    await client.promote(first);
    assert.equal((await world.production()).liveNumber, 1);
    await world.deploy();
    const targets = await client.rollbackTargets(SHOP);
    assert.deepEqual([targets.length, targets[0].number, targets[1].number], [50, 1, 60]);
    assert.equal((await client.rollBack(SHOP)).to, first);
    const [last] = await client.history(SHOP);
    assert.deepEqual([last.fromNumber, last.toNumber], [61, 1]);
  });
});
