import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { describe, it } from "node:test";

import { needsPosix, TemporaryDirectory } from "@holdfast/testkit";

import { GitRepositories } from "../sources/git-repositories.ts";
import { runGit } from "../sources/run-git.ts";
import { packArchive, unpackArchive } from "./archive-file.ts";
import { SOURCE_ENTRIES_MAX, SourceSizeLimiter } from "./source-size-limits.ts";
import { encodeTarHeader, type TarHeader } from "./tar-header.ts";
import { FILE_TREE_BYTES_MAX } from "./tar-writer.ts";

const GIT = { skip: spawnSync("git", ["--version"]).error !== undefined && "needs Git" };
const UNIX = { skip: needsPosix("symbolic links") };

function unpack(entries: readonly Partial<TarHeader>[], entriesUsed = 0) {
  const folder = new TemporaryDirectory().path;
  const defaults = { path: "file", type: "0", mode: 0o755, size: 0, target: "" };
  const blocks = [
    ...entries.flatMap((entry) => [...encodeTarHeader({ ...defaults, ...entry })]),
    Buffer.alloc(1024),
  ];
  const budget = new SourceSizeLimiter(folder);
  budget.count(entriesUsed, 0);
  return { folder, done: unpackArchive(Readable.from(blocks), folder, budget) };
}

describe("an uploaded archive", () => {
  it("is rejected before an oversized file is written", async () => {
    const { folder, done } = unpack([{ size: FILE_TREE_BYTES_MAX + 1 }]);
    await assert.rejects(done, { code: "upload_too_large" });
    assert.deepEqual(readdirSync(folder), []);
  });

  it("has a limited number of entries, including implied folders", async () => {
    await unpack([{ path: "a" }, { path: "b/", type: "5" }], SOURCE_ENTRIES_MAX - 2).done;
    for (const entries of [[{ path: "a" }, { path: "b" }, { path: "c" }], [{ path: "a/b/c/", type: "5" }]])
      await assert.rejects(unpack(entries, SOURCE_ENTRIES_MAX - 2).done, /more than 500,000 files/);
  });

  it("cannot create a link through another link", UNIX, async () => {
    const outside = new TemporaryDirectory().path;
    const { done } = unpack([
      { path: "a", type: "2", target: outside },
      { path: "a/b", type: "2", target: "c" },
    ]);
    await assert.rejects(done, /"a\/b", whose parent is not a directory/);
    assert.deepEqual(readdirSync(outside), []);
  });

  it("cannot create set-user-ID files or folders that Slipway cannot delete", UNIX, async () => {
    const { folder, done } = unpack([{ mode: 0o4777 }, { path: "locked/", type: "5", mode: 0 }]);
    await done;
    const modes = ["file", "locked"].map((name) => statSync(join(folder, name)).mode & 0o7777);
    assert.deepEqual(modes, [0o777, 0o700]);
  });
});

it("rejects a link that leaves the source through another link", UNIX, async () => {
  const outside = new TemporaryDirectory().path;
  const root = join(outside, "source");
  mkdirSync(join(root, "a"), { recursive: true });
  writeFileSync(join(outside, "private"), "");
  symlinkSync("..", join(root, "a/up"));
  symlinkSync("a/up/../private", join(root, "link"));
  await assert.rejects(
    packArchive(join(outside, "tar"), root, { leaveOut: () => false }),
    /link points outside/,
  );
});

it("rejects a small Git commit that expands beyond the limit, before the checkout", GIT, async () => {
  const root = new TemporaryDirectory().path;
  const repositories = new GitRepositories(root);
  await repositories.open("shop");
  const environment = { GIT_DIR: repositories.pathOf("shop") };
  const git = async (args: readonly string[], input: string): Promise<string> =>
    (await runGit(args, { environment, input: Readable.from([Buffer.from(input)]) })).trim();
  let entry = `100644 blob ${await git(["hash-object", "-w", "--stdin"], "0".repeat(2 ** 20))}`;
  for (let depth = 0; depth < 4; depth++) {
    const lines = Array.from({ length: 10 }, (_, name) => `${entry}\t${name}\n`);
    entry = `040000 tree ${await git(["mktree"], lines.join(""))}`;
  }
  const author = ["-c", "user.name=Test", "-c", "user.email=test@example.com"];
  const commit = await git([...author, "commit-tree", entry.slice(-40)], "Expand");
  const folder = join(root, "checkout");
  await assert.rejects(repositories.checkOut("shop", commit, folder), { code: "upload_too_large" });
  assert.equal(existsSync(join(folder, "0")), false);
});

it("rejects a name that collides with an earlier one", async () => {
  await assert.rejects(
    unpack([{ path: "a" }, { path: "a" }]).done,
    /"a" twice, or another name that differs only in case/,
  );
});

it(
  "rejects names that Windows cannot store",
  { skip: process.platform !== "win32" && "needs Windows" },
  async () => {
    for (const path of ["12:00.txt", "what?", "..\\outside"])
      await assert.rejects(unpack([{ path }]).done, /not a valid file name on Windows/);
  },
);
