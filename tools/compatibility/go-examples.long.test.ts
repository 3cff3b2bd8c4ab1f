/**
 * Runs the Go SDK's examples of earlier releases against the current module and server: the starter, the tutorial, the guides and
 * the `Example` functions. The programs in `examples/` do not use the module, so examples.long.test.ts runs them.
 */
import assert from "node:assert/strict";
import { globSync, readFileSync, renameSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { test } from "node:test";

import { HOLDFAST, runBuild, runProgram, temporaryDirectory } from "@holdfast/testkit";

import { lacksGo, reportGoTests } from "../go/testing/go-checks.ts";
import { ROOT } from "../source-files.ts";
import { BASELINE_RELEASES, extractRelease, lacksRelease } from "./testing/releases.ts";

const EXTRACTED = [
  "sdks/go/*example*_test.go",
  ...["go.mod", "go.sum", "manual", "starter", "tutorial"].map((name) => `sdks/go/integration/${name}`),
];

/** The packages and functions that are only compiled, with the reason. */
const NOT_RUN: Readonly<Record<string, string>> = {
  "integration/manual": "has fragments of the manual, without a program or a test",
  "example_handler_test.go Example": "serves on a fixed port until it is stopped",
  "hfsql/example_test.go ExampleRun": "is a fragment without a database",
  "hfsql/example_test.go ExampleSubmit": "is a fragment without a database",
  "ingress/example_test.go Example": "needs a server with handlers that it does not include",
  "ingress/example_test.go ExampleWorkflow": "needs a server with handlers that it does not include",
};

for (const { name: release, commit } of BASELINE_RELEASES)
  test(`the Go examples of release ${release}`, { skip: lacksGo ?? lacksRelease(commit) }, async (t) => {
    const project = temporaryDirectory(t);
    await extractRelease(commit, project, EXTRACTED);
    // All examples become one module that depends on the current SDK.
    const directory = join(project, "sdks/go");
    for (const name of ["go.mod", "go.sum"])
      renameSync(join(directory, "integration", name), join(directory, name));
    await runProgram(
      "go",
      ["mod", "edit", "-module=examples", `-replace=holdfast=${join(ROOT, "sdks/go")}`],
      {
        directory,
      },
    );
    // The SDK needs a newer `go` line than these releases declare. This is the command that the go command suggests.
    const { status, stderr } = runBuild("go", ["mod", "tidy"], { cwd: directory });
    assert.equal(status, 0, stderr);

    await t.test("each example runs or is listed with a reason", () =>
      assert.deepEqual(compiledOnly(directory), new Set(Object.keys(NOT_RUN))),
    );
    await reportGoTests(t, relative(ROOT, directory), { HOLDFAST_BIN: HOLDFAST });
  });

/** Returns the packages without tests, and the `Example` functions without expected output. `go test` runs neither. */
function compiledOnly(directory: string): Set<string> {
  const files = globSync("**/*.go", { cwd: directory });
  const tests = files.filter((path) => path.endsWith("_test.go"));
  const functions = tests.flatMap((path) =>
    [...readFileSync(join(directory, path), "utf8").matchAll(/^func (Example\w*)\(\) \{$[^]*?^\}/gm)]
      .filter(([body]) => !body.includes("// Output:"))
      .map(([, name]) => `${path} ${name}`),
  );
  return new Set([...files.map(dirname), ...functions]).difference(new Set(tests.map(dirname)));
}
