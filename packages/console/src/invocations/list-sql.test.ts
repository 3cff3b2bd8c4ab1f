import assert from "node:assert/strict";
import { test } from "node:test";

import { readInvocationListQuery } from "./list-query.ts";
import { toInvocationListSql } from "./list-sql.ts";

/** Returns the WHERE condition of the statement for a query. */
function where(query: Readonly<Record<string, string>>): string | undefined {
  return /WHERE (.*) ORDER/.exec(toInvocationListSql(readInvocationListQuery(query)) ?? "")?.[1];
}

test("a list has an equivalent statement, with names quoted as string literals", () => {
  assert.equal(
    toInvocationListSql(readInvocationListQuery({})),
    "SELECT id, target, status, waiting_for, created_at FROM sys_invocation ORDER BY created_at DESC LIMIT 50",
  );
  assert.equal(
    where({ key: "O'Hara", createdAfter: "24h", result: "failure" }),
    "target_service_key = 'O''Hara' AND completion_result = 'failure' AND created_at > ago('24h')",
  );
  assert.equal(where({ status: "queued,ready,paused" }), "status IN ('pending', 'ready', 'paused')");
});

test("a list that the columns cannot express has no statement", () => {
  for (const query of [{ status: "queued" }, { longerThan: "5s" }, { sort: "duration" }] as const)
    assert.equal(toInvocationListSql(readInvocationListQuery(query)), undefined, JSON.stringify(query));
});
