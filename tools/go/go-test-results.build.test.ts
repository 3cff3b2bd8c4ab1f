/** Checks with the real go command that no kind of failure is reported as a success. */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { Child, temporaryDirectory } from "@holdfast/testkit";

import { lacksGo } from "./testing/go-checks.ts";
import { readGoTestResults } from "./testing/go-test-results.ts";

const PACKAGES = {
  mixed: `func TestPasses(t *testing.T) {}
func TestSkips(t *testing.T) { t.Skip("needs a database") }
func TestFails(t *testing.T) { t.Run("inner", func(t *testing.T) { t.Error("wrong result") }) }`,
  exits: "func TestExits(t *testing.T) { os.Exit(3) }",
  invalid: "func TestInvalid(t *testing.T) { missingFunction() }",
  teardown: "func TestPasses(t *testing.T) {}\nfunc TestMain(m *testing.M) { m.Run(); os.Exit(1) }",
};

test("failed, unfinished and uncompiled Go tests are reported as failures", { skip: lacksGo }, async (t) => {
  const directory = temporaryDirectory(t);
  writeFileSync(join(directory, "go.mod"), "module example\n\ngo 1.27\n");
  for (const [name, code] of Object.entries(PACKAGES)) {
    mkdirSync(join(directory, name));
    const header = `package ${name}\nimport ("os"; "testing")\nvar _ = os.Exit\n`;
    writeFileSync(join(directory, name, "sample_test.go"), `${header}${code}\n`);
  }
  const { stdout } = await new Child({ command: "go", args: ["test", "-json", "./..."], directory }).ended;
  const results = readGoTestResults(stdout);
  assert.deepEqual(Object.fromEntries(results.map(({ name, outcome }) => [name, outcome])), {
    "example/exits TestExits": "fail",
    "example/invalid": "fail",
    "example/mixed TestFails": "fail",
    "example/mixed TestFails/inner": "fail",
    "example/mixed TestPasses": "pass",
    "example/mixed TestSkips": "skip",
    "example/teardown": "fail",
    "example/teardown TestPasses": "pass",
  });
  const outputOf = (name) => results.find((result) => result.name === name).output;
  assert.match(outputOf("example/invalid"), /missingFunction/);
  assert.match(outputOf("example/mixed TestFails/inner"), /wrong result/);
  assert.match(outputOf("example/mixed TestSkips"), /^\S+ needs a database$/);
});
