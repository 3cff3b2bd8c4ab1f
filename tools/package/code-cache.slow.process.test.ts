/** Tests the launcher and its code cache with a small program in place of the CLI. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { dirname, join } from "node:path";
import { describe, it, type TestContext } from "node:test";

import { needsPosix, temporaryDirectory } from "@holdfast/testkit";

import { ROOT } from "../source-files.ts";

const LAUNCHER = "packages/cli/bin/holdfast.mjs";
const PROGRAM = `import module from "node:module";
module.enableCompileCache();
process.stdout.write((await import("./chunk.js")).word());
module.flushCompileCache();`;

function install(t: TestContext) {
  const root = temporaryDirectory(t);
  const temporary = join(root, "tmp");
  const caches = join(temporary, `holdfast-code-cache-${process.geteuid?.()}`);
  const entry = join(root, "dist/node/command.js");
  const setWord = (word: string): void =>
    fs.writeFileSync(join(root, "dist/node/chunk.js"), `var word = () => "${word}";\nexport { word };\n`);
  fs.mkdirSync(temporary, { mode: 0o700 });
  for (const path of [LAUNCHER, "package.json"]) fs.cpSync(join(ROOT, path), join(root, path));
  for (const name of ["code-cache.cjs", "require-module.cjs"])
    fs.cpSync(join(import.meta.dirname, name), join(root, "dist/node", name));
  fs.writeFileSync(entry, PROGRAM);
  setWord("apple");
  return {
    temporary,
    caches,
    entry,
    setWord,
    cacheFile: (): string => join(caches, fs.readdirSync(caches)[0] ?? "", "chunk.js.cache"),
    run: (variables = {}): string =>
      execFileSync(process.execPath, [join(root, LAUNCHER), "serve"], {
        env: { TMPDIR: temporary, ...variables },
        encoding: "utf8",
      }),
  };
}

describe("the code cache", { skip: needsPosix("file modes") }, () => {
  it("is private, and is not rewritten while it is valid", (t) => {
    const { run, caches, cacheFile } = install(t);
    run();
    for (const path of [caches, dirname(cacheFile()), cacheFile()])
      assert.equal(fs.statSync(path).mode & 0o077, 0);
    fs.utimesSync(cacheFile(), 0, 0);
    assert.equal(run(), "apple");
    assert.equal(fs.statSync(cacheFile()).mtimeMs, 0);
  });

  it("is ignored after an edit that keeps the length of the source", (t) => {
    const { run, setWord } = install(t);
    run();
    setWord("lemon");
    assert.equal(run(), "lemon");
  });

  it("is replaced if it is damaged, truncated or empty", (t) => {
    const { run, cacheFile } = install(t);
    run();
    const intact = fs.readFileSync(cacheFile(), "latin1");
    for (const damaged of [intact.replace("apple", "wrong"), intact.slice(0, 100), ""]) {
      fs.writeFileSync(cacheFile(), damaged, "latin1");
      assert.equal(run(), "apple");
      assert.notEqual(fs.readFileSync(cacheFile(), "latin1"), damaged);
    }
  });

  it("is optional if it is disabled, or cannot be created or written", (t) => {
    const { run, entry, temporary, cacheFile } = install(t);
    assert.equal(run({ NODE_DISABLE_COMPILE_CACHE: "1" }), "apple");
    assert.deepEqual(fs.readdirSync(temporary), []);
    assert.equal(run({ TMPDIR: entry }), "apple");
    run();
    fs.rmSync(cacheFile());
    fs.mkdirSync(cacheFile());
    assert.equal(run(), "apple");
  });

  it("is not used if other users can change or replace its directory", (t) => {
    const { run, temporary, caches } = install(t);
    const assertUnused = (): void => {
      assert.equal(run(), "apple");
      assert.equal(fs.readdirSync(temporary).length, 1);
      assert.deepEqual(fs.readdirSync(caches), []);
    };
    fs.mkdirSync(caches, { mode: 0o700 });
    for (const path of [caches, temporary]) {
      fs.chmodSync(path, 0o777);
      assertUnused();
      fs.chmodSync(path, 0o700);
    }
    if (process.geteuid?.() === 0) {
      fs.chownSync(caches, 1, 1);
      assertUnused();
    }
    fs.rmdirSync(caches);
    fs.symlinkSync(temporaryDirectory(t), caches);
    assertUnused();
  });

  it("keeps only the eight newest installations", (t) => {
    const { run, caches, entry, cacheFile } = install(t);
    run();
    const oldest = dirname(cacheFile());
    fs.utimesSync(oldest, 0, 0);
    for (let upgrade = 1; upgrade <= 8; upgrade++) {
      fs.utimesSync(entry, upgrade, upgrade);
      run();
    }
    assert.equal(fs.readdirSync(caches).length, 8);
    assert.equal(fs.existsSync(oldest), false);
  });
});
