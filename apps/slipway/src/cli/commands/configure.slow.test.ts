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

it("reports a link that the build still contains after env apply, until a redeployment", async (t) => {
  await using cli = await CommandHarness.open();
  cli.isTerminal = true;
  const { world } = cli.api;
  const { builder } = world.deps;
  const build = builder.build.bind(builder);
  t.mock.method(builder, "build", async (request: Parameters<typeof build>[0]) => ({
    ...(await build(request)),
    embeddedLinks: ["API_URL"],
  }));
  await world.deploy({ name: "api", origin: "/api" });
  await world.deploy({ name: "mail", origin: "/mail" });
  await world.deploy({ environment: "qa" });
  await cli.run("configure", "shop", "--links", "by-name");
  assert.doesNotMatch((await cli.run("status")).output, /old link/);
  await cli.run("env", "apply", "--project", "shop", "--env", "qa");
  const expected = /contains an old link: API_URL reaches production\. .*slipway redeploy shop --env qa/;
  assert.match((await cli.run("status")).output, expected);
  assert.match((await cli.run("status", "shop", "--env", "qa")).output, expected);
  assert.doesNotMatch(JSON.stringify(await world.views.within(["shop"]).projects()), /API_URL/);
  await cli.run("redeploy", "shop", "--env", "qa");
  assert.doesNotMatch((await cli.run("status")).output, /old link/);
});

it("warns only if a rollback restores a link to production", async () => {
  await using cli = await CommandHarness.open();
  const { world } = cli.api;
  await world.deploy({ name: "api", origin: "/api" });
  await world.deploy({ environment: "staging" });
  await world.deploy({ environment: "staging" });
  await cli.run("configure", "shop", "--links", "by-name");
  await world.deploy({ environment: "staging" });
  assert.match(
    (await cli.run("rollback", "shop", "--env", "staging")).errors,
    /API_URL reaches production\. .*slipway env apply --project shop --env staging/,
  );
  const { output, errors } = await cli.run("rollback", "shop", "--env", "staging");
  assert.match(output, /is live, in place of/);
  assert.doesNotMatch(errors, /In this version/);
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
