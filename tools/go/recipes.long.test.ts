/** Tests the recipes for sqlc, pgx and OpenTelemetry with the real libraries and databases. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { runBuild, runProgram } from "@holdfast/testkit";

import { ROOT } from "../source-files.ts";
import { lacksGo, reportGoTests, testStaticChecks, GO_PROGRAMS } from "./testing/go-checks.ts";
import { repeatOnMysql, serverVariables } from "./testing/server-variables.ts";

const MODULE = "sdks/go/integration/recipes";
const SQLC = join(GO_PROGRAMS, "sqlc");
const lacksSqlc = !existsSync(SQLC) && "needs sqlc: .ci/install sqlc";

test("the generated code is the output of sqlc", { skip: lacksSqlc }, async () => {
  await runProgram(SQLC, ["diff"], { directory: join(ROOT, MODULE) });
});

test(`the dependencies of ${MODULE} can be downloaded`, { skip: lacksGo }, () => {
  const { status, stderr } = runBuild("go", ["mod", "download"], { cwd: join(ROOT, MODULE) });
  assert.equal(status, 0, stderr);
});

testStaticChecks(MODULE);

test(MODULE, { skip: lacksGo }, async (t) => await reportGoTests(t, MODULE, await serverVariables(t)));

repeatOnMysql(MODULE, ["-run=MySQL", "."]);
