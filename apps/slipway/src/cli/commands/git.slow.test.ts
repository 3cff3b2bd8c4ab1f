import assert from "node:assert/strict";
import { it } from "node:test";

import { listGitConnections, listGitLinks, setGitProblem } from "../../database/git-connections.ts";
import { markGitHeadsRestored, saveGitHead } from "../../database/git-heads.ts";
import { startMockGitHub } from "../../git-hosts/testing/mock-github.ts";
import { startMockGitLab } from "../../git-hosts/testing/mock-gitlab.ts";
import { json } from "../../git-hosts/testing/mock-http.ts";
import type { TestGitHost } from "../../git-hosts/testing/test-git-host.ts";
import { GitConnectionOperations } from "../../operations/git/connections.ts";
import { CommandHarness, type CliResult } from "../testing/command-harness.ts";

function connect(
  cli: CommandHarness,
  { token, address }: TestGitHost,
  ...options: string[]
): Promise<CliResult> {
  return cli.runWith(
    `${token}\n`,
    "git",
    "connect",
    address.url,
    "--project=shop",
    "--provider=github",
    ...options,
  );
}

it("git connect says what deploys, explains unisolated previews, and prints the webhook", async () => {
  await using host = await startMockGitHub();
  await using cli = await CommandHarness.open();
  const commit = await host.commit("main", { "server.js": "" });
  const { code, output, errors } = await connect(cli, host);
  assert.equal(code, 0, errors);
  assert.ok(output.includes(`head, ${commit.slice(0, 7)}, deploys to production now`), output);
  assert.match(output, /Previews are off.*\n.*--allow-unisolated-previews/);
  assert.match(output, /\/v1\/hooks\/git_\w+\n {2}Secret {2}\w{48}\n.*--slipway-url/);
  assert.ok(!output.includes(host.token));
  assert.match((await connect(cli, host, "--previews")).errors, /no build Jobs/);
  assert.equal((await connect(cli, host, "--no-previews", "--allow-unisolated-previews")).code, 2);
  await connect(cli, host, "--allow-unisolated-previews");

  const [{ id: projectId }] = await cli.api.client.projects();
  const { url } = host.address;
  const requested = { commit, folder: undefined, pathIds: [], deployment: "shop-1" };
  await cli.api.world.deps.database.change((change) =>
    saveGitHead(change, { projectId, environment: "production", url, requested }),
  );
  const repeated = await cli.run("git", "connect", url, "--project=shop");
  assert.match(repeated.output, /was already requested/);
  assert.match(repeated.output, /builds are not isolated/);
});

it("git connect explains disabled pull requests, a list in --watch, a new webhook and a held head", async () => {
  await using host = await startMockGitHub();
  await using other = await startMockGitHub();
  await using cli = await CommandHarness.open();
  host.intercept = ({ url }) =>
    url.pathname.endsWith("/pulls") ? json(404, { message: "Not Found" }) : undefined;
  const { errors } = await connect(cli, host, "--allow-unisolated-previews");
  assert.match(errors, /pull requests are disabled.*--no-previews/s);
  const { output } = await connect(cli, host, "--no-previews", "--watch=libs,docs");
  assert.match(output, /libs,docs\S? is watched as one path/);
  assert.doesNotMatch(output, /unisolated|have changed/);
  assert.match((await connect(cli, other)).output, /URL and secret have changed/);
  await cli.api.world.deps.database.change(markGitHeadsRestored);
  assert.match((await connect(cli, other)).output, /newer than the restored backup, and does not deploy/);
});

it("a connection and its variables are saved together or not at all", async () => {
  await using host = await startMockGitHub();
  await using cli = await CommandHarness.open({ hasBuildJobs: true });
  const { client } = cli.api;
  assert.equal((await client.machine()).hasBuildJobs, true);
  const request = { url: host.address.url, provider: "github", token: host.token, variables: "KEY=s3cret" };
  await assert.rejects(client.connectGit("shop", { ...request, token: "mistyped" }), /Nothing was changed/);
  await assert.rejects(client.connectGit("shop", { ...request, variables: "s3cret" }), /Nothing was set/);
  assert.deepEqual(await client.projects(), []);
  await client.connectGit("shop", request);
  const { output } = await cli.run("env", "list", "--project=shop");
  assert.match(output, /KEY/);
  assert.doesNotMatch(output + (await cli.run("audit")).output, /s3cret/);
});

it("git disconnect in a paused copy does not advise revoking the original's token", async (t) => {
  await using host = await startMockGitHub();
  await using cli = await CommandHarness.open();
  await connect(cli, host);
  const { world } = cli.api;
  const copy = new GitConnectionOperations({ ...world.core, isAutomationPaused: true });
  const result = await copy.disconnect("shop", "ada");
  t.mock.method(GitConnectionOperations.prototype, "disconnect", () => Promise.resolve(result));
  const { output } = await cli.run("git", "disconnect", "--project=shop");
  assert.match(output, /the original still needs the token/);
  assert.doesNotMatch(output, /revoke/);
});

it("status shows each problem with its action, even if nothing is live", async () => {
  await using host = await startMockGitHub();
  await using cli = await CommandHarness.open();
  await connect(cli, host);
  const { database } = cli.api.world.deps;
  const [{ id }] = await listGitConnections(database.read);
  await fetch(`${cli.api.url}/v1/hooks/${id}`, { method: "POST", body: "{}" });
  await database.change(async (change) => {
    await setGitProblem(change, id, "sync", { kind: "unauthorized", message: "Expired." }, 0);
    const retryAt = Date.now() + 3_600_000;
    await setGitProblem(change, id, "status", { kind: "rate_limited", message: "Limited.", retryAt }, 0);
  });
  const { repositories } = JSON.parse((await cli.run("status")).output);
  assert.deepEqual([repositories[0].project, repositories[0].problems.length], ["shop", 3]);
  cli.isTerminal = true;
  const notLive = await cli.run("status", "shop");
  await cli.api.world.deploy({ project: "shop" });
  for (const text of [
    notLive.errors,
    (await cli.run("status")).output,
    (await cli.run("status", "shop")).output,
  ]) {
    assert.match(text, /Expired\.\n +Create a new access token/);
    assert.match(text, /next attempt in .*Limited\.\n.*--git-poll-interval/);
    assert.match(text, /wrong or missing secret\.\n +Connect again to see the secret/);
    assert.ok(text.includes(`slipway git connect ${host.address.url} --project shop`), text);
  }
  await connect(cli, host);
  assert.doesNotMatch((await cli.run("status")).output, /Problem/);
});

it("the commands for a missing branch work, with and without the repository's URL", async () => {
  await using host = await startMockGitHub();
  await using cli = await CommandHarness.open();
  const unconnected = await cli.runWith("", "git", "connect", "--project=shop");
  assert.match(unconnected.errors, /No project named shop is connected.*Add the repository's URL/);
  await connect(cli, host);
  await host.commit("trunk", { file: "1" });
  await host.deleteBranch("main");
  const { database } = cli.api.world.deps;
  const [{ connection, projectId }] = await listGitLinks(database.read);
  const problem = { kind: "branch_missing", message: "Missing.", defaultBranch: "trunk" } as const;
  await database.change((change) => setGitProblem(change, connection, `project/${projectId}`, problem, 0));
  cli.isTerminal = true;
  const [, suggested] = /To connect again: slipway (.*)/.exec((await cli.run("status")).output);
  for (const command of ["git connect --project shop --branch trunk", suggested])
    assert.match((await cli.runWith("", ...command.split(" "))).output, /^Connected shop to .*branch trunk/);
  assert.match(suggested, /--branch trunk$/);
});

it("git connect names GitLab's field for the secret", async () => {
  await using host = await startMockGitLab();
  await using cli = await CommandHarness.open();
  cli.isTerminal = true;
  assert.match(
    (await connect(cli, host, "--provider=gitlab")).output,
    /and pipelines[^]*as the "Secret token"/,
  );
});

it("a pull request's title stays on its line, and git disconnect lists the previews that remain", async () => {
  await using host = await startMockGitHub();
  await using cli = await CommandHarness.open();
  const { world, client } = cli.api;
  await connect(cli, host);
  for (const environment of ["pr-7", "staging"]) await world.deploy({ project: "shop", environment });
  const { projectId, environmentId, environment } = await world.views.place("shop", "pr-7");
  const { url } = host.address;
  const pullRequest = { number: 7, title: "one\ntwo\u001B[2J", branch: "fix/$(cart)", url };
  await world.deps.database.change((change) =>
    saveGitHead(change, { projectId, environmentId, environment, url, pullRequest }),
  );
  cli.isTerminal = true;
  const { output: status } = await cli.run("status");
  assert.match(status, /pr-7: #7 one\\ntwo\S+ \(fix\/\$\(cart\)\)/);
  assert.ok(!status.includes("\u001B"));

  const { output } = await cli.run("git", "disconnect", "--project=shop");
  assert.match(output, /revoke the token/);
  assert.match(output, /previews:\n {2}slipway delete shop --env pr-7\n$/);
  const [{ git, environments }] = await client.projects();
  assert.deepEqual([git, environments.length], [undefined, 3]);
  assert.match(
    (await cli.run("git", "disconnect", "--project=shop")).errors,
    /No project named shop is connected/,
  );
});
