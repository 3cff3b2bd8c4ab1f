/** A statement can give any expression the name of a view column, so the values decide whether it gets that column's type. */

import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { encodeArrowBatch } from "./arrow-stream.ts";
import { inferSqlResultColumns, type SqlResultType } from "./result-column.ts";
import { toSqlDuration, type SqlCell } from "./sqlite-cell.ts";

const cases: ReadonlyArray<[column: string, cell: SqlCell, type: SqlResultType]> = [
  ["created_at", "2026-02-28T23:59:59.999Z", "instant"],
  ["created_at", "9999-99-99T99:99:99.999Z", "text"],
  ["completion_retention", toSqlDuration(90_500), "duration"],
  ["completion_retention", toSqlDuration(Number.MAX_SAFE_INTEGER), "duration"],
  ["completion_retention", "PT1.2.3S", "text"],
  ["completion_retention", `PT${"9".repeat(400)}S`, "text"],
  ["suspended_waiting_for_completions", "[1,4294967295]", "integers"],
  ["suspended_waiting_for_completions", "[1.5]", "text"],
  ["suspended_waiting_for_completions", "[-1]", "text"],
  ["suspended_waiting_for_completions", "[4294967296]", "text"],
  ["suspended_waiting_for_completions", "[1,", "text"],
];

describe("a column named", () => {
  for (const [column, cell, type] of cases) {
    it(`${column} that contains ${String(cell).slice(0, 40)} has the type ${type} and can be encoded`, () => {
      const rows = [[cell], [null]];
      const columns = inferSqlResultColumns([column], rows, new Set());
      assert.deepEqual(columns, [{ name: column, type }]);
      assert.ok(encodeArrowBatch(columns, rows).length > 0);
    });
  }
});
