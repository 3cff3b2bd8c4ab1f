import assert from "node:assert/strict";
import { it } from "node:test";

import { AllowedRemotes, isWithinRepository, lfsServerOf, resolveGitUrl } from "./allowed-remotes.ts";

const connected = { url: "https://git.example/git/team/shop.git", authorization: "Basic abc" };
const shared = { ...connected, url: "https://git.example/git/team/shared.git" };
const theme = { url: "https://github.com/acme/theme.git" };
const remotes = new AllowedRemotes(connected, [
  "https://git.example/git/team/shared",
  "https://github.com/acme/theme",
  "http://git.example/git/team/plain",
]);

function find(text: string): unknown {
  const location = resolveGitUrl(text, connected);
  return location && remotes.find(location);
}

it("every spelling of an allowed repository selects its listed URL", () => {
  assert.deepEqual(find("./"), connected);
  for (const text of [
    "../shared",
    "../../Team/shared.git/",
    "https://ada:secret@git.example/git/team/shared.git?x",
    "http://git.example/git/team/shared",
    "git@git.example:team/shared.git",
    "git.example:/team/shared",
    "ssh://git@Git.Example:2222/team/shared.git",
  ])
    assert.deepEqual(find(text), shared, text);
  for (const text of ["git://github.com/acme/theme", "git+ssh://git@ssh.github.com:443/acme/theme.git"])
    assert.deepEqual(find(text), theme, text);
  assert.deepEqual(find("../plain"), { url: "http://git.example/git/team/plain.git" });
});

it("other repositories, hosts and transports select nothing", () => {
  for (const text of [
    "../secret.git",
    "../shared-secret",
    "../shared/../secret",
    "../shared/%2e%2e/secret",
    "./nested",
    "../../../../other.example/git/team/shared",
    "https://git.example:8443/git/team/shared",
    "https://git.example@other.example/git/team/shared",
    "git@other.example:team/shared",
    "file:///git/team/shared",
    "/git/team/shared",
    "ext::git.example/git/team/shared",
    "--upload-pack=x",
    "",
  ])
    assert.equal(find(text), undefined, text);
});

it("a download URL belongs to a repository only if it is below the repository's URL", () => {
  const isWithin = (url: string): boolean => isWithinRepository(new URL(url), lfsServerOf(connected));
  assert.ok(isWithin("https://git.example/git/Team/shop.git/gitlab-lfs/objects/1"));
  for (const url of [
    "http://git.example/git/team/shop.git/1",
    "https://git.example/git/team/shop-secret.git/1",
    "https://git.example/git/team/shop.git/../secret.git/1",
  ])
    assert.ok(!isWithin(url), url);
});
