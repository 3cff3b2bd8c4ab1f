/** An error after a timeout cannot be compared while the current code of an invocation is down. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { pathToFileURL } from "node:url";

import { service } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { CommandHarness, served } from "../testing/command-harness.ts";

const harness = await CommandHarness.open([service("other", { go: async () => {} })]);
const { run, text, json } = harness.commands;

const file = harness.directory.file("services.mjs");
writeFileSync(
  file,
  `import { service, TerminalError } from ${JSON.stringify(import.meta.resolve("@holdfast/sdk"))};
  export const shop = service("shop", { inactivityTimeout: 0, versioning: "newest" }, {
    buy: async (ctx, sku) => {
      await ctx.run("reserve", () => sku);
      if (!(await ctx.signal("paid", { timeout: "30d" })).ok) throw new TerminalError("not paid");
    },
  });`,
);
const { shop } = await import(pathToFileURL(file).href);

test("the verdict is unknown, an operator can move an invocation, and automatic moves wait for the current code", async () => {
  const { invocations, deployments } = harness.client.admin;
  await using older = await served([shop]);
  await using newer = await served([shop]);
  const { deployment: old } = await json("deployments", "register", older.url);
  const sent = await Promise.all(["pear", "fig"].map((sku) => harness.client.send(shop.buy, sku)));
  const [byOperator, automatic] = sent.map(({ invocationId }) => invocationId);
  await until(async () => (await invocations.list({ status: ["suspended"] })).items.length === 2);
  await older.close();

  assert.match((await run("check", file)).stdout, /0 compatible, 0 incompatible, 2 unknown/);
  assert.equal((await run("check", file, "--strict")).code, 1);

  const { deployment } = await json("deployments", "register", newer.url, "--no-check");
  // Requesting this list waits for a round of automatic moves.
  await deployments.unserved();
  assert.equal((await invocations.get(automatic)).deployment, old.id);
  assert.match(await text("invocations", "move", byOperator, "--unchecked"), /without a compatibility check/);

  await using _restarted = await served([shop], Number(new URL(old.url).port));
  await until(async () => {
    await deployments.unserved();
    return (await invocations.get(automatic)).deployment === deployment.id;
  });
});
