import assert from "node:assert/strict";
import { test } from "node:test";

import { drive, valueOf } from "../testing/drive-handler.ts";
import { echo } from "../testing/replay-programs.ts";
import { DurableOperationTable } from "./operation-table.ts";

test("a fan-out with a long timeout does not read all operations after each result", async ({ mock }) => {
  const scans = mock.method(DurableOperationTable.prototype, "awaited");
  const { engine } = drive(async (ctx) => {
    const calls = Array.from({ length: 200 }, () => ctx.call(echo.back, "x"));
    return (await Promise.race([Promise.all(calls), ctx.sleep("1h")])).length;
  });
  assert.equal(valueOf(await engine.attempt()), 200);
  assert.ok(scans.mock.callCount() < 20, `${scans.mock.callCount()} scans`);
});
