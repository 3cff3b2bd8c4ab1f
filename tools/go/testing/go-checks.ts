/** Runs Go's tools on a module, and reports their results as tests. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { test, type TestContext } from "node:test";

import { Child, type ChildResult, runProgram } from "@holdfast/testkit";

import { ROOT } from "../../source-files.ts";
import { readGoTestResults } from "./go-test-results.ts";

type Variables = Readonly<Record<string, string | undefined>>;

const goPath = spawnSync("go", ["env", "GOPATH"], { encoding: "utf8" }).stdout?.trim().split(delimiter)[0];

/** The reason to skip tests that need Go, or undefined if Go is installed. */
export const lacksGo = goPath === undefined ? "needs Go: https://go.dev/dl/" : undefined;

/** The Node that runs this test comes first, because the CLI of a checkout starts with `#!/usr/bin/env node`. */
const PATH = [dirname(process.execPath), process.env["PATH"]].join(delimiter);
/** `.ci/install` puts the pinned versions of Go programs here. */
export const GO_PROGRAMS: string = join(goPath ?? "", "bin");
const installedStaticcheck = join(GO_PROGRAMS, "staticcheck");
const STATICCHECK = existsSync(installedStaticcheck) ? installedStaticcheck : "staticcheck";
const lacksStaticcheck =
  spawnSync(STATICCHECK, ["-version"]).status === 0 ? undefined : "needs staticcheck, which .ci/run installs";

function run(
  command: string,
  args: readonly string[],
  directory: string,
  variables: Variables = {},
): Promise<ChildResult> {
  return new Child({ command, args, directory, environment: { PATH, GOWORK: "off", ...variables } }).ended;
}

async function assertNoFindings(command: string, args: readonly string[], directory: string): Promise<void> {
  const { code, stdout, stderr } = await run(command, args, directory);
  assert.ok(code === 0 && stdout === "", `${[command, ...args].join(" ")} reports:\n${stdout}${stderr}`);
}

/** Type-checks and vets some packages of a module, including their tests. */
export function vetPackages(module: string, patterns: readonly string[]): Promise<void> {
  return assertNoFindings("go", ["vet", ...patterns], join(ROOT, module));
}

/** Declares a test for each static check. `module` is relative to the repository's root, and `directory` can hold a copy of it. */
export function testStaticChecks(module: string, directory: string = join(ROOT, module)): void {
  test(`${module} is formatted`, { skip: lacksGo }, async () => {
    const goRoot = (await runProgram("go", ["env", "GOROOT"])).trim();
    await assertNoFindings(join(goRoot, "bin", "gofmt"), ["-l", "."], directory);
  });
  test(`${module} passes go vet`, { skip: lacksGo }, () =>
    assertNoFindings("go", ["vet", "./..."], directory),
  );
  test(`${module} passes staticcheck`, { skip: lacksGo ?? lacksStaticcheck }, () =>
    assertNoFindings(STATICCHECK, ["./..."], directory),
  );
}

/**
 * Runs the tests of a module with the race detector, and reports each of them as a subtest of `t`. `selection` contains
 * the packages and flags for `go test`.
 */
export async function reportGoTests(
  t: TestContext,
  module: string,
  variables: Variables = {},
  selection: readonly string[] = ["./..."],
): Promise<void> {
  // Go disables cgo if it finds no C compiler.
  const hasCgo = (await runProgram("go", ["env", "CGO_ENABLED"])).trim() === "1";
  if (!hasCgo)
    await t.test("the race detector", { skip: "needs cgo and a C compiler: apt-get install gcc libc6-dev" });
  // Go's cache of results does not notice a change in the server, so -count disables it.
  const args = ["test", `-race=${hasCgo}`, "-json", "-count=1", "-timeout=30m", ...selection];
  const { code, stdout, stderr } = await run("go", args, join(ROOT, module), variables);
  const results = readGoTestResults(stdout);
  for (const { name, outcome, output } of results) {
    await t.test(name, { skip: outcome === "skip" && output }, () => assert.ok(outcome === "pass", output));
  }
  if (results.some(({ outcome }) => outcome === "fail")) return;
  assert.equal(code, 0, `go test failed although no test did:\n${stderr}`);
  assert.ok(
    results.some(({ outcome }) => outcome === "pass"),
    "go test ran no tests",
  );
}
