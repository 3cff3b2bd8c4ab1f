/** The checks and unit tests of the Go module, which need no server. Every CI run includes them. */
import { test } from "node:test";

import { lacksGo, reportGoTests, testStaticChecks } from "./testing/go-checks.ts";

testStaticChecks("sdks/go");

test("sdks/go", { skip: lacksGo }, (t) => reportGoTests(t, "sdks/go"));
