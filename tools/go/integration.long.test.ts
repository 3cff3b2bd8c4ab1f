/** Runs the Go tests that need a server or a database. The tests of a database that is not installed skip themselves. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";

import { runBuild } from "@holdfast/testkit";

import { ROOT } from "../source-files.ts";
import { lacksGo, reportGoTests, testStaticChecks } from "./testing/go-checks.ts";
import { repeatOnMysql, serverVariables } from "./testing/server-variables.ts";

const MODULE = "sdks/go/integration";

test(`the dependencies of ${MODULE} can be downloaded`, { skip: lacksGo }, () => {
  const { status, stderr } = runBuild("go", ["mod", "download"], { cwd: join(ROOT, MODULE) });
  assert.equal(status, 0, stderr);
});

testStaticChecks(MODULE);

test(MODULE, { skip: lacksGo }, async (t) => {
  await reportGoTests(t, MODULE, await serverVariables(t));
});

repeatOnMysql(MODULE, ["-run=MySQL", "./sql"]);
