import assert from "node:assert/strict";
import {
  chmodSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  statSync,
  symlinkSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";

import { needsPosix, TemporaryDirectory } from "@holdfast/testkit";

import type { FileTreeStore } from "../model/interfaces/file-tree-store.ts";

export const ALL = (): boolean => false;

/** Opens an empty store, which may use `directory`. `count` returns the number of trees that occupy space in it. */
type Open = (
  directory: string,
) => Promise<{ readonly store: FileTreeStore; readonly count: () => Promise<number> }>;

export function writeTree(directory: string, files: Readonly<Record<string, string>>): string {
  mkdirSync(directory, { recursive: true });
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(join(directory, path, ".."), { recursive: true });
    writeFileSync(join(directory, path), content);
  }
  return directory;
}

async function harnessOf(open: Open) {
  const root = new TemporaryDirectory().path;
  const tree = (name: string, files: Readonly<Record<string, string>>) => writeTree(join(root, name), files);
  return { ...(await open(join(root, "store"))), root, tree };
}

/** Contract tests for every tree store. */
export function testTrees(name: string, open: Open): void {
  describe(name, () => {
    testContents(open);
    testKeeping(open);
  });
}

function testContents(open: Open): void {
  it(
    "round-trips contents, links, permissions, empty folders and long names",
    { skip: needsPosix("file modes and symbolic links") },
    async () => {
      const { store, root, tree } = await harnessOf(open);
      const long = `${"deep/".repeat(40)}${"ä".repeat(80)}.txt`;
      const source = tree("source", {
        "a.txt": "a",
        "b/c.txt": "c".repeat(1_000),
        [long]: "long",
        empty: "",
      });
      mkdirSync(join(source, "nothing"));
      writeFileSync(join(source, "run.sh"), "#!/bin/sh\n");
      chmodSync(join(source, "run.sh"), 0o755);
      symlinkSync("a.txt", join(source, "link"));

      const { digest, files } = await store.put(source, "shop-1", ALL);
      assert.equal(files, 5);
      await store.unpack(digest, join(root, "out"));
      assert.equal(readFileSync(join(root, "out", "b/c.txt"), "utf8").length, 1_000);
      assert.equal(readFileSync(join(root, "out", long), "utf8"), "long");
      assert.equal(readFileSync(join(root, "out", "empty"), "utf8"), "");
      assert.equal(readlinkSync(join(root, "out", "link")), "a.txt");
      assert.ok((statSync(join(root, "out", "run.sh")).mode & 0o111) !== 0);
      assert.ok(statSync(join(root, "out", "nothing")).isDirectory());
      assert.equal((await store.put(join(root, "out"), "shop-2", ALL)).digest, digest);
    },
  );

  it("gives identical files the same digest, regardless of their modification times", async () => {
    const { store, tree } = await harnessOf(open);
    const first = tree("first", { "a.txt": "a" });
    const second = tree("second", { "a.txt": "a" });
    utimesSync(join(second, "a.txt"), 1, 1);
    const { digest } = await store.put(first, "shop-1", ALL);
    assert.equal((await store.put(second, "shop-2", ALL)).digest, digest);
    assert.equal(await store.digestOf(first, ALL), digest);
    assert.notEqual((await store.put(tree("third", { "a.txt": "b" }), "shop-3", ALL)).digest, digest);
  });

  it("omits the files that the caller excludes", async () => {
    const { store, root, tree } = await harnessOf(open);
    const source = tree("source", {
      "a.txt": "a",
      "node_modules/x/index.js": "x",
      "b/node_modules/y.js": "y",
    });
    const { digest, files } = await store.put(source, "shop-1", (path) => path.endsWith("node_modules"));
    assert.equal(files, 1);
    await store.unpack(digest, join(root, "out"));
    assert.deepEqual(readdirSync(join(root, "out", "b")), []);
  });
}

function testKeeping(open: Open): void {
  it("keeps a tree until its last holder releases it", async () => {
    const { store, tree, count } = await harnessOf(open);
    const source = tree("source", { "a.txt": "a" });
    await store.put(source, "shop-1", ALL);
    await store.put(source, "shop-2", ALL);
    await store.release("shop-1");
    assert.equal(await count(), 1);
    await store.release("shop-2");
    assert.equal(await count(), 0);
    await store.release("shop-2");
  });

  it("adds a holder to a stored tree, and reports when the tree is gone", async () => {
    const { store, root, tree, count } = await harnessOf(open);
    const { digest } = await store.put(tree("source", { "a.txt": "a" }), "shop-1", ALL);
    assert.equal(await store.hold(digest, "shop-2"), true);
    await store.release("shop-1");
    assert.equal(await count(), 1);
    await store.release("shop-2");
    assert.equal(await store.hold(digest, "shop-3"), false);
    assert.equal(await count(), 0);
    await assert.rejects(store.unpack(digest, join(root, "out")), { code: "not_stored" });
  });

  it("round-trips large files, and rejects an oversized one, naming the file", async () => {
    const { store, root, tree } = await harnessOf(open);
    const source = tree("source", {});
    const large = Buffer.alloc(5 * 1024 * 1024 + 7, "0123456789");
    writeFileSync(join(source, "large.bin"), large);
    const { digest } = await store.put(source, "shop-1", ALL);
    await store.unpack(digest, join(root, "out"));
    assert.ok(readFileSync(join(root, "out", "large.bin")).equals(large));

    writeFileSync(join(source, "disk.img"), "");
    truncateSync(join(source, "disk.img"), 3 * 1024 ** 3); // A sparse file uses no disk space.
    await assert.rejects(store.put(source, "shop-1", ALL), /disk\.img alone is 3,072 MB/);
  });
}
