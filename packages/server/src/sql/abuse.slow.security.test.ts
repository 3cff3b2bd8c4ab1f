/** Tests that a statement cannot change anything or read anything other than the views. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, describe, it } from "node:test";

import { service } from "@holdfast/sdk";

import { QueryHarness, type Row } from "./testing/query-harness.ts";

const greeter = service("greeter", { greet: async (_ctx, name: string) => `hello ${name}` });

const harness = await QueryHarness.start({ after }, [greeter]);
await harness.call("/greeter/greet", "Ada");

describe("a statement that writes or reads outside the views", () => {
  const REFUSED: ReadonlyArray<readonly [sql: string, why: RegExp]> = [
    ["INSERT INTO sys_invocation (id) VALUES ('x')", /starts with INSERT/],
    ["UPDATE sys_invocation SET status = 'completed'", /starts with UPDATE/],
    ["DELETE FROM main.invocations", /starts with DELETE/],
    ["DROP TABLE main.invocations", /starts with DROP/],
    ["CREATE TABLE t (x)", /starts with CREATE/],
    ["REPLACE INTO main.meta VALUES ('a', 'b', 1)", /starts with REPLACE/],
    [
      "WITH x AS (SELECT 1) INSERT INTO main.inbox SELECT 'a', x'00', 0 FROM x",
      /statements other than SELECT/,
    ],
    ["WITH x AS (SELECT 1) DELETE FROM main.invocations", /statements other than SELECT/],
    ["ATTACH '/tmp/other.db' AS other", /starts with ATTACH/],
    ["DETACH main", /starts with DETACH/],
    ["PRAGMA writable_schema = ON", /starts with PRAGMA/],
    ["VACUUM INTO '/tmp/copy.db'", /starts with VACUUM/],
    ["BEGIN IMMEDIATE", /starts with BEGIN/],
    ["COMMIT", /starts with COMMIT/],
    ["REINDEX", /starts with REINDEX/],
    ["ANALYZE", /starts with ANALYZE/],
    ["EXPLAIN SELECT 1", /starts with EXPLAIN/],
    ["SELECT 1; DELETE FROM main.invocations", /more than one statement/],
    ["SELECT 1;;SELECT 2", /more than one statement/],
    ["SELECT 1 --\n; DROP TABLE main.invocations", /more than one statement/],
    ["/* ; */ DELETE FROM main.invocations", /starts with DELETE/],
    ["SELECT '", /unterminated/],
    ["SELECT 1 /*", /unterminated/],
    ["", /it is empty/],
    [";", /it is empty/],
    ["SELECT * FROM invocations", /the table invocations/],
    ["SELECT value FROM main.objects", /the table objects/],
    ['SELECT * FROM "main" . "journal"', /the table journal/],
    ["SELECT count(*) FROM timers", /the table timers/],
    ["SELECT count(*) FROM main.timers, sys_invocation", /the table timers/],
    [
      "WITH sys_invocation AS (SELECT * FROM main.invocations) SELECT * FROM sys_invocation",
      /the table invocations/,
    ],
    ["SELECT (SELECT max(value) FROM main.meta)", /the table meta/],
    ["SELECT * FROM sys_invocation WHERE id IN (SELECT key FROM main.deployments)", /the table deployments/],
    ["SELECT * FROM sqlite_schema", /the table sqlite_/],
    ["SELECT count(*) FROM temp.sqlite_schema", /the table sqlite_/],
    ["SELECT * FROM pragma_table_info('invocations')", /the table pragma_table_info/],
    ["SELECT * FROM pragma_database_list", /the table pragma_database_list/],
    ["SELECT * FROM dbstat", /the table dbstat/],
    ["SELECT load_extension('/tmp/evil.so')", /the function load_extension/],
    ["SELECT readfile('/etc/passwd')", /no such function/],
    ["SELECT writefile('/tmp/x', 'y')", /no such function/],
    ["SELECT fts3_tokenizer('x')", /the function fts3_tokenizer/],
    ["SELECT sqlite_compileoption_get(1)", /the function sqlite_compileoption_get/],
    ["SELECT holdfast_names('services')", /the function holdfast_names/],
    ["SELECT holdfast_sys_invocation(0, 1)", /the function holdfast_sys_invocation/],
  ];
  for (const [sql, why] of REFUSED) {
    it(`is rejected: ${sql.replaceAll("\n", " ")}`, async () => {
      const { code, error, message } = await harness.refusal(sql);
      assert.deepEqual([code, error], [400, "query-invalid"], message);
      assert.match(message, why);
    });
  }

  it("does not change a single byte of the store", async () => {
    await harness.server.engine.checkpoint();
    const file = join(harness.directory, "checkpoint.db");
    const found = readFileSync(file);
    for (const [sql] of REFUSED) await harness.refusal(sql);
    await harness.rows("SELECT * FROM sys_journal");
    assert.ok(readFileSync(file).equals(found));
  });
});

describe("a statement that is too large", () => {
  it("is rejected before it runs", async () => {
    const nested = `SELECT ${"(".repeat(5_000)}1${")".repeat(5_000)}`;
    assert.equal((await harness.refusal(nested))["error"], "query-invalid");
    const long = await harness.post({ query: "SELECT ?", parameters: ["x".repeat(100_000)] });
    assert.match(((await long.json()) as Row)["message"], /longer than 100000 characters/);
    const wide = `SELECT ${"1,".repeat(2_000)}1`;
    assert.match((await harness.refusal(wide))["message"], /too many columns/);
  });

  it("is rejected without being echoed in the error", async () => {
    const name = "n".repeat(90_000);
    for (const sql of [
      `SELECT ${name} FROM sys_invocation`,
      `SELECT 1 FROM ${name}`,
      `SELECT ${name}()`,
      `SELECT 1 ${name} ${name}`,
    ]) {
      const { message } = await harness.refusal(sql);
      assert.ok(message.length < 2_000, `${sql.slice(0, 20)}: ${message.length} characters`);
    }
  });
});
