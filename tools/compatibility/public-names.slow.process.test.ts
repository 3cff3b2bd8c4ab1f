import { test } from "node:test";

import { PUBLIC_NAMES } from "./public-names.ts";
import { assertReleasedNamesExist } from "./released-names.ts";

for (const [kind, listNames] of Object.entries(PUBLIC_NAMES))
  test(`every name in released/${kind}.txt still exists`, async () =>
    assertReleasedNamesExist(kind, await listNames()));
