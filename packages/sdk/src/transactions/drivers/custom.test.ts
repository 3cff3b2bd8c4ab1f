import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTick } from "node:timers/promises";

import { driverFromDbAdapter } from "./custom.ts";

test("a connection that keeps timing out fails the step, but is rolled back only when it responds", async () => {
  const connection = { isResponsive: false, wasResponsiveAtRollback: Promise.withResolvers<boolean>() };
  const driver = driverFromDbAdapter({
    dialect: "postgres",
    async query() {
      await nextTick();
      if (!connection.isResponsive) throw new Error("Query read timeout");
      return [];
    },
    transaction: (work) =>
      work({}).finally(() => connection.wasResponsiveAtRollback.resolve(connection.isResponsive)),
  });
  const failure = new Error("the statement timed out");
  await assert.rejects(
    driver.transaction(() => Promise.reject(failure), { readOnly: false }),
    failure,
  );
  connection.isResponsive = true;
  assert.equal(await connection.wasResponsiveAtRollback.promise, true);
});
