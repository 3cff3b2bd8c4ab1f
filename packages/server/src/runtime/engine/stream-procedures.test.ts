import assert from "node:assert/strict";
import { test } from "node:test";

import { serveStreamProcedures } from "./stream-procedures.ts";

test("a partition confirms only the messages that it has received to an older coordinator", async () => {
  const served = new Map();
  let now = 0;
  serveStreamProcedures({
    partitions: { serve: ({ name }, run) => served.set(name, run) },
    tables: { partitions: { link: () => ({ received: 7 }) } },
    now: () => now,
    delay: async (ms) => void (now += ms),
    whenDurable: (resolve) => resolve(),
  });
  const confirm = served.get("confirm-receipt");
  assert.deepEqual([await confirm(7), await confirm(8)], [true, false]);
});
