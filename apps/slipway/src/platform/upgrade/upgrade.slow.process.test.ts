import assert from "node:assert/strict";
import { test } from "node:test";

import { callLegacyRoute, fetchPage, TestData } from "../../testing/slipway-process.ts";
import { unpackGolden } from "./testing/golden.ts";

test("serves the applications of an earlier Slipway version and finishes its in-flight deployments", async () => {
  await using data = new TestData();
  await unpackGolden(data.directory);
  const slipway = data.start();
  const [, text] = await slipway.says(/traffic on port (\d+)/);
  const port = Number(text);
  const versionOf = async (app: string): Promise<unknown> => {
    const { status, body } = await fetchPage(port, `${app}.localhost`);
    return status === 200 ? (JSON.parse(body) as { version: unknown }).version : status;
  };

  await slipway.says(/slow is live/); // This deployment was being built.
  await slipway.says(/late-\w+ failed: The directory .* does not exist/); // This deployment's directory no longer exists.
  assert.match(slipway.output, /Upgraded data from an earlier version of Slipway/);
  assert.deepEqual(await Promise.all(["shop", "blog", "twin", "slow"].map(versionOf)), [
    "shop two",
    "blog one",
    "twin of b",
    "slow",
  ]);

  // The application had written this to its working directory.
  assert.match((await fetchPage(port, "shop.localhost")).body, /written%20by%20a%20visitor/);

  await callLegacyRoute(data, "/rollback", { app: "shop" });
  assert.equal(await versionOf("shop"), "shop one");
});
