/** A Git repository with the real CI scripts and test runner, and a few given test files. */
import { execFileSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import type { TestContext } from "node:test";

import { Child, type ChildResult, temporaryDirectory } from "@holdfast/testkit";

import { isTestFile, listSourceFiles, ROOT } from "../../source-files.ts";

const COPIED = [".ci/", "tools/test/", "tools/source-files.ts", "packages/testkit/src/loopback-only.ts"];

/** Installs nothing, and starts only the entry that `.ci/run` uses without an npm script. */
const BOOTSTRAP = `if (process.argv.splice(2, 1)[0] === "test-record") await import("./test/record/main.ts");`;

/** Returns a test file that reports each of its runs to `SmallRepository.started`. */
export function testFile(name: string, body: string = ""): string {
  return `import fs from "node:fs";
import { test } from "node:test";
const { HOME } = process.env;
test("${name}", async (t) => { fs.appendFileSync(HOME + "/started", "${name}\\n"); ${body} });`;
}

export class SmallRepository {
  readonly home: string;
  readonly path: string;

  constructor(t: TestContext, files: Record<string, string>) {
    this.home = temporaryDirectory(t);
    this.path = join(this.home, "repository");
    for (const path of listSourceFiles())
      if (!isTestFile(path) && COPIED.some((prefix) => path.startsWith(prefix)))
        cpSync(join(ROOT, path), join(this.path, path));
    // The repository and its copies are inside the home directory, so they find the packages without an installation.
    symlinkSync(join(ROOT, "node_modules"), join(this.home, "node_modules"));
    const runner = "node tools/test/main.ts --phase build";
    const manifest = { type: "module", scripts: { "test:all": runner, "test:long": runner } };
    this.git("init", "--quiet");
    this.commit({ "package.json": JSON.stringify(manifest), "tools/bootstrap.mjs": BOOTSTRAP, ...files });
  }

  git(...args: string[]): string {
    const identity = ["-c", "user.name=Test", "-c", "user.email=test@example.com"];
    const env = { PATH: process.env["PATH"], HOME: this.home };
    return execFileSync("git", [...identity, ...args], { cwd: this.path, env, encoding: "utf8" }).trim();
  }

  commit(files: Record<string, string>): void {
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(join(this.path, path)), { recursive: true });
      writeFileSync(join(this.path, path), text);
    }
    this.git("add", "--all");
    this.git("commit", "--quiet", "--message", "Change");
  }

  /** Replaces a program on the PATH with a shell script. */
  fakeProgram(name: string, script: string): void {
    writeFileSync(join(this.home, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  }

  start(command: string, ...args: string[]): Child {
    const environment = {
      HOME: this.home,
      TMPDIR: this.home,
      PATH: [this.home, dirname(process.execPath), process.env["PATH"]].join(delimiter),
      HOLDFAST_TEST_DEPTH: undefined,
      npm_config_update_notifier: "false",
    };
    return new Child({ command, args, directory: this.path, environment });
  }

  get started(): string[] {
    return readLines(join(this.home, "started"));
  }

  /** Runs `.ci/run` to its end, and also returns the names of the tests that it started. */
  async run(...args: string[]): Promise<ChildResult & { started: string[] }> {
    const earlier = this.started.length;
    const result = await this.start(".ci/run", ...args).ended;
    return { ...result, started: this.started.slice(earlier) };
  }
}

function readLines(path: string): string[] {
  return existsSync(path) ? readFileSync(path, "utf8").split("\n").filter(Boolean) : [];
}
