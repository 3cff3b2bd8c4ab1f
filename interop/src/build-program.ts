/** Builds a program that other tests need, if the machine has the required toolchain. */
import assert from "node:assert/strict";
import { it } from "node:test";

import { runBuild } from "@holdfast/testkit";

import { isBuilt, markBuilt, type Program } from "./languages.ts";

/** The timeout of one build command. The first build downloads dependencies and takes minutes. */
const BUILD_TIMEOUT_MS = 1_200_000;

/**
 * Declares a test that builds the program. If the toolchain is missing, the test is skipped, and the tests that need the
 * program report why they did not run.
 */
export function buildProgram(program: Program): void {
  const { name, tool, build, folder: cwd } = program;
  it(`The program for ${name} can be built`, (t) => {
    if (isBuilt(program)) return;
    for (const [index, [command, ...args]] of build.entries()) {
      const done = runBuild(command, args, { cwd, timeout: BUILD_TIMEOUT_MS });
      const isMissing = (done.error as NodeJS.ErrnoException | undefined)?.code === "ENOENT";
      if (isMissing && index === 0) {
        t.skip(`needs ${tool}`);
        return;
      }
      assert.ifError(done.error);
      assert.equal(done.status, 0, `${[command, ...args].join(" ")}\n${done.stdout}${done.stderr}`);
    }
    markBuilt(program);
  });
}

/** Declares one skipped test, and logs the reason so that it is visible in a passing run. */
export function notTried({ name, tool }: Pick<Program, "name" | "tool">, what: string): void {
  const needs = `needs ${tool} and one run of npm run test:long`;
  console.log(`NOT TRIED: Restate's SDK for ${name}, ${what}: ${needs}`);
  it(`Restate's SDK for ${name}, ${what}`, { skip: needs }, () => {});
}
