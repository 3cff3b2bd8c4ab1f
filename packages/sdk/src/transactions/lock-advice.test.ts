import assert from "node:assert/strict";
import { test } from "node:test";

import { withLockAdvice } from "./lock-advice.ts";

class DriverError extends Error {}

for (const [driver, fields] of Object.entries({
  mysql2: { code: "ER_LOCK_WAIT_TIMEOUT", errno: 1205 },
  pg: { code: "55P03" },
  "a query builder": { cause: { code: "55P03" } },
  Prisma: { code: "P2010", meta: { driverAdapterError: { cause: { originalCode: "1205" } } } },
}))
  test(`a lock timeout of ${driver} gets advice in a copy with the same class and fields`, () => {
    const error = Object.assign(new DriverError("timeout"), fields);
    const advised = withLockAdvice("book", error);
    assert.ok(advised instanceof DriverError);
    assert.match(advised.message, /transaction "book": timeout\. .*session of a lost handler/);
    assert.deepEqual(Object.entries(advised), Object.entries(fields));
    assert.equal(error.message, "timeout");
  });

test("other errors get no advice", () => {
  for (const fields of [{}, { code: "ECONNRESET", errno: -104 }, { errno: 1213 }, { code: "40001" }]) {
    const error = Object.assign(new DriverError("failed"), fields);
    assert.equal(withLockAdvice("book", error), error);
    assert.equal(error.message, "failed");
  }
});
