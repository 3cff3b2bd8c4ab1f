import assert from "node:assert/strict";
import { it } from "node:test";

import { startMockGitHub } from "../../git-hosts/testing/mock-github.ts";
import { CommandHarness } from "../testing/command-harness.ts";

it("git connect lists repositories, and requires the token to add one", async () => {
  await using host = await startMockGitHub();
  await using other = await startMockGitHub();
  await using cli = await CommandHarness.open();
  const connect = (token: string, urls: readonly string[], { url } = host.address) => {
    const flags = urls.map((each) => `--allow-repository=${each}`);
    return cli.runWith(`${token}\n`, "git", "connect", url, "--project=shop", "--provider=github", ...flags);
  };
  const listed = async (): Promise<unknown> => (await cli.api.client.projects())[0]?.git?.allowedRepositories;
  const [a, b] = ["https://git.example/team/a", "https://git.example/team/b"] as const;

  assert.ok(
    (await connect(host.token, [`${b}.git`, `${a}/`])).output.includes(`also fetching from ${a} ${b}`),
  );
  await connect("", []);
  assert.deepEqual(await listed(), [a, b]);
  await connect("", [a]);
  assert.match((await connect("", [a, b])).errors, /token is required to allow another repository/);
  for (const url of [
    "https://ada:secret@git.example/a",
    "git@git.example:a",
    "https://git.example",
    `${a}/*`,
  ]) {
    const { errors } = await connect(host.token, [url]);
    assert.match(errors, /must be an HTTPS or HTTP URL/);
    assert.doesNotMatch(errors, /secret/);
  }
  assert.deepEqual(await listed(), [a]);
  await connect("", ["none"]);
  assert.equal(await listed(), undefined);
  await connect(host.token, [a]);
  await connect(other.token, [], other.address);
  assert.equal(await listed(), undefined, "another repository starts with an empty list");
});
