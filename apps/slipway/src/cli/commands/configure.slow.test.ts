import assert from "node:assert/strict";
import { it } from "node:test";

import { CommandHarness } from "../testing/command-harness.ts";

it("changes only the given settings, and status shows where the links lead", async () => {
  await using cli = await CommandHarness.open();
  const { world, client } = cli.api;
  assert.match((await cli.run("configure", "shop", "--links", "by-name")).output, /is new/);
  await cli.run("configure", "shop", "--build-identity", "on");
  assert.deepEqual(await client.projectSettings("shop"), { links: "by-name", buildIdentity: true });
  await world.deploy({ name: "api", origin: "/api" });
  const id = await world.deploy({ environment: "staging" });
  assert.match(
    (await cli.run("status", id)).output,
    /API_URL reaches no environment; SHOP_URL reaches staging/,
  );
});

it("says what happened to a variable, and reports both kinds of references", async () => {
  await using cli = await CommandHarness.open();
  assert.match((await cli.run("env", "set", "A=b", "--project", "shop")).output, /^Set A\. /);
  assert.match((await cli.run("env", "unset", "A", "--project", "shop")).output, /^Removed A\. /);
  const file = "A=${B}\nC=${{Postgres.URL}}\nD=${{ shared.KEY }}\nE=$5";
  const { note } = await cli.api.client.importVariables(
    { project: "shop", environment: "production" },
    { file },
  );
  assert.match(note, /without expanding \$\{…\}: A, C, D\./);
});
