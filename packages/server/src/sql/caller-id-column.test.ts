import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { it } from "node:test";

import { toIndexedColumns } from "@holdfast/engine";
import { encodeInvocation } from "@holdfast/engine/internals";
import * as fc from "fast-check";

import { anyInvocation } from "../../../engine/src/testing/row-arbitraries.ts";
import { CALLER_ID_SQL } from "./caller-id-column.ts";

it("the caller of any invocation is found in the bytes of its row", async () => {
  const database = new DatabaseSync(":memory:");
  const statement = database.prepare(`
    SELECT ${CALLER_ID_SQL.replace("holdfast_caller(i.value)", "'compressed'")} AS caller
    FROM (SELECT ? AS id, ? AS key, ? AS value) AS i, (SELECT ? AS service, ? AS handler) AS g`);
  const keys = fc.constantFrom("", "k", "ü".repeat(70), "k".repeat(127), "k".repeat(128), "k".repeat(17_000));
  const ids = fc.constantFrom("inv_1", `inv_${"x".repeat(34)}`);
  await fc.assert(
    fc.property(anyInvocation, keys, ids, fc.boolean(), (row, key, id, isCalled) => {
      const source = { kind: isCalled ? "invocation" : row.source.kind, id } as const;
      const given = { ...row, source, target: { ...row.target, key } };
      // A lone surrogate has a different length in JavaScript than in the file.
      fc.pre([row.id, row.target.service, row.target.handler].every((text) => text.isWellFormed()));
      fc.pre([row.id, row.target.service, row.target.handler].every((text) => !text.includes("\0")));
      const { service, handler } = toIndexedColumns(given);
      const found = statement.get(row.id, key, encodeInvocation(given), service, handler);
      assert.equal(found?.["caller"] ?? undefined, source.kind === "invocation" ? id : undefined);
    }),
  );
  database.close();
});
