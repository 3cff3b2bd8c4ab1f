import assert from "node:assert/strict";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

import { findRegressions, readBaseline } from "./baseline.ts";
import { countWork } from "./count-work.ts";

test("an operation needs no more calls, promises, appends or bytes than its baseline", async () => {
  const work = await countWork(fileURLToPath(new URL("../../..", import.meta.url)));
  const measured = Object.fromEntries([...work].map(([name, { counts }]) => [name, counts]));
  assert.deepEqual(
    findRegressions(readBaseline(), measured),
    [],
    "Remove the added work, or run `node bench/src/counts/main.ts --update` and give the reason in the commit.",
  );
});
