import assert from "node:assert/strict";
import { test } from "node:test";

import { until } from "@holdfast/testkit";

import { apiUrl, fetchPage, TestData } from "../../testing/slipway-process.ts";
import { SlipwayClient } from "../../web/api/client.ts";
import { unpackGolden } from "./testing/golden.ts";

const WAIT_OPTIONS = { msMax: 300_000, pauseMs: 20 };

test("canaries that were in flight in release 0.4 finish after the upgrade", () =>
  finishCanaries("canary-golden"));

test("canaries that were in flight in release 0.6.0 finish after the upgrade", () =>
  finishCanaries("canary-golden-0.6.0"));

async function finishCanaries(golden) {
  await using data = new TestData();
  await unpackGolden(data.directory, golden);
  const [, shop, , replaced, blog] = data.deployments();
  const [, port] = await data.start("serve").says(/traffic on port (\d+)/);
  const client = () => new SlipwayClient({ url: apiUrl(data) });
  const read = async (id: string) => client().deployment(id);
  const serves = async (project: string) => (await fetchPage(Number(port), `${project}.localhost`)).body;
  await until(() => read(shop).then(Boolean, () => false), "the API", WAIT_OPTIONS);
  for (const id of [shop, blog]) assert.equal((await read(id)).canary.state, "paused");
  for (const id of data.deployments().filter((each) => each !== replaced))
    await until(
      async () => (await read(id)).instances[0]?.status === "healthy",
      `the start of ${id}`,
      WAIT_OPTIONS,
    );
  for (const version of ["one", "two"])
    await until(async () => (await serves("shop")) === version, version, WAIT_OPTIONS);

  await client().canary(shop, "resume");
  await until(
    async () => {
      assert.match(await serves("shop"), /^(one|two)$/);
      return (await read(shop)).endedAt !== undefined;
    },
    "the end of the rollout",
    WAIT_OPTIONS,
  );
  const { isLive, canary } = await read(shop);
  assert.deepEqual(
    [isLive, canary.steps.map(({ status }) => status), await serves("shop")],
    [true, ["passed", "passed"], "two"],
  );
  // The workflow has continued from its journal. After a restart, it would have repeated these steps.
  const names = data.steps(shop).map(({ name }) => name);
  assert.deepEqual(
    names.filter((name) => name === "canary" || name === "start"),
    ["canary", "start"],
  );

  await client().canary(blog, "abort");
  for (const [id, status] of [
    [blog, "cancelled"],
    [replaced, "superseded"],
  ])
    await until(async () => (await read(id)).status === status, `${id} to be ${status}`, WAIT_OPTIONS);
  for (let count = 0; count < 20; count++) assert.equal(await serves("blog"), "one");
}
