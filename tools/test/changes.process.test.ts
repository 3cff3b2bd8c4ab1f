import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { pathToFileURL } from "node:url";

import { TemporaryDirectory } from "@holdfast/testkit";

import { readHistory } from "./changes.ts";

test("reads recent commits, merges, renames and uncommitted files, and handles a shallow clone", () => {
  using folder = new TemporaryDirectory();
  const root = folder.file("repository");
  mkdirSync(root);
  assert.deepEqual(readHistory(root), { changes: [[]], rotation: 0 });

  let date = "2030-01-01T00:00:00Z";
  const identity = ["-c", "user.name=test", "-c", "user.email=test@example.com"];
  const git = (...args) => {
    const env = { ...process.env, GIT_CONFIG_GLOBAL: "/dev/null", GIT_COMMITTER_DATE: date };
    execFileSync("git", [...identity, ...args], { cwd: root, env, stdio: "pipe" });
  };
  const commit = (name) => {
    writeFileSync(`${root}/${name}`, name);
    git("add", ".");
    git("commit", "-m", name);
  };
  git("init", "-b", "main");
  commit("first");
  commit("old");
  date = "2030-01-03T00:00:00Z";
  git("mv", "old", "moved");
  commit("größe 1");
  git("switch", "-c", "feature");
  commit("one");
  commit("two");
  git("switch", "main");
  git("merge", "--no-ff", "-m", "merge", "feature");
  writeFileSync(`${root}/first`, "edited");
  writeFileSync(`${root}/untracked`, "");
  assert.deepEqual(readHistory(root).changes, [
    ["first", "untracked", "one", "two"],
    ["größe 1", "moved", "old"],
  ]);

  git("clone", "--depth=1", pathToFileURL(root).href, folder.file("shallow"));
  assert.deepEqual(readHistory(folder.file("shallow")), { ...readHistory(root), changes: [[]] });
});
