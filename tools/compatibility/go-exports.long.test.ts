import { test } from "node:test";

import { lacksGo } from "../go/testing/go-checks.ts";
import { goExports } from "./names/go-exports.ts";
import { assertReleasedNamesExist } from "./released-names.ts";

test("every name in released/go-exports.txt still exists", { skip: lacksGo }, () =>
  assertReleasedNamesExist("go-exports", goExports()),
);
