/** The checks and unit tests of the Go module, which need no server. Every CI run includes them. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";

import { runProgram } from "@holdfast/testkit";

import { ROOT } from "../source-files.ts";
import { lacksGo, reportGoTests, testStaticChecks, vetPackages } from "./testing/go-checks.ts";

testStaticChecks("sdks/go");

// These packages import no third-party module. integration.long.test.ts runs them.
test("the Go examples of the guides compile", { skip: lacksGo }, () =>
  vetPackages("sdks/go/integration", ["./manual/..."]),
);

test("sdks/go", { skip: lacksGo }, (t) => reportGoTests(t, "sdks/go"));

test("the goroutine check works without inlining", { skip: lacksGo }, async () => {
  const args = [
    "test",
    "-C",
    join(ROOT, "sdks/go"),
    "-trimpath",
    "-gcflags=-l",
    "-v",
    "-run=^TestOwner",
    ".",
  ];
  assert.match(await runProgram("go", args), /--- PASS: TestOwnerWithBothMethods/);
});
