/** Runs the Go tests that store the types of widely used libraries. */
import { test } from "node:test";

import { HOLDFAST } from "@holdfast/testkit";

import { lacksGo, reportGoTests, testStaticChecks } from "./testing/go-checks.ts";

const MODULE = "sdks/go/integration/types";

testStaticChecks(MODULE);

test(MODULE, { skip: lacksGo }, (t) => reportGoTests(t, MODULE, { HOLDFAST_BIN: HOLDFAST }));
