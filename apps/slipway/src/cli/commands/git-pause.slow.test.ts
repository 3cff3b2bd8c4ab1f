import assert from "node:assert/strict";
import { it } from "node:test";

import { until } from "@holdfast/testkit";

import { saveGitHead } from "../../database/git-heads.ts";
import { startMockGitHub } from "../../git-hosts/testing/mock-github.ts";
import { CommandHarness, type CliResult } from "../testing/command-harness.ts";

async function rollBack(cli: CommandHarness, ...options: string[]): Promise<CliResult> {
  let result: CliResult | undefined;
  const running = cli.run("rollback", "shop", ...options).then((done) => (result = done));
  await until(async () => {
    await cli.api.world.advance("1s");
    return result !== undefined;
  }, "the rollback");
  return running;
}

it("a rollback offers the pause, and status shows the pause and the held commit", async () => {
  await using host = await startMockGitHub();
  await using cli = await CommandHarness.open();
  const { world, client } = cli.api;
  const connect = ["git", "connect", host.address.url, "--project=shop", "--provider=github"];
  for (const environment of ["production", "production", "production", "production", "next", "next"])
    await world.deploy({ project: "shop", environment });
  assert.match((await rollBack(cli, "--pause")).errors, /not connected to a repository.*Nothing was changed/);
  assert.doesNotMatch((await rollBack(cli)).errors, /commit/);

  await cli.runWith(`${host.token}\n`, ...connect);
  assert.match((await rollBack(cli, "--env=next", "--pause")).errors, /Only deployments to production/);
  assert.match(
    (await rollBack(cli)).errors,
    /next commit that deploys .* will replace .*slipway git pause --project shop/,
  );
  const { errors } = await rollBack(cli, "--pause", "--reason=one\ntwo");
  assert.match(errors, /are paused.*slipway git resume --project shop/);
  assert.match((await cli.run("git", "pause", "--project=shop")).output, /already paused by .*: one\\ntwo/);
  assert.match((await cli.run(...connect)).output, /Automatic deployments to production are paused/);

  const [{ id: projectId }] = await client.projects();
  const handled = { commit: "0123456789", conditions: "", blockedBy: "pause" };
  await world.deps.database.change((change) =>
    saveGitHead(change, { projectId, environment: "production", url: host.address.url, handled }),
  );
  const [repository] = JSON.parse((await cli.run("status")).output).repositories;
  assert.deepEqual(repository.behind, { commit: handled.commit, reason: "paused" });
  cli.isTerminal = true;
  for (const { output } of [await cli.run("status"), await cli.run("status", "shop")])
    assert.match(output, /behind main: commit 0123456 is held.*\n.*paused by .*one\\ntwo\n.*git resume/);

  assert.match((await cli.run("git", "resume", "--project=shop")).output, /held commit 0123456 deploys now/);
  assert.match((await cli.run("git", "resume", "--project=shop")).output, /Nothing was changed/);
  assert.match((await cli.run("git", "pause", "--project=shop")).output, /^Paused/);
  const audit = (await cli.run("audit")).output;
  assert.deepEqual(audit.match(/git (pause|resume)/g)?.toSorted(), ["git pause", "git pause", "git resume"]);
});
