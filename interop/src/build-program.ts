/** Builds a program that other tests need, where the machine has what that takes. */
import assert from "node:assert/strict";
import { it } from "node:test";

import { runBuild } from "@holdfast/testkit";

import { isBuilt, markBuilt, type Program } from "./languages.ts";

/** Of one command. The first time, that is downloads and minutes. */
const BUILD_TIMEOUT_MS = 1_200_000;

/** A tool that is not there is no failure: what is not tried for want of it says so. */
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

/** Counts as one skipped test, and is shown with the reason although nothing failed. */
export function notTried({ name, tool }: Pick<Program, "name" | "tool">, what: string): void {
  const needs = `needs ${tool}, and once: npm run test:long`;
  console.log(`NOT TRIED: Restate's SDK for ${name}, ${what}: ${needs}`);
  it(`Restate's SDK for ${name}, ${what}`, { skip: needs }, () => {});
}
