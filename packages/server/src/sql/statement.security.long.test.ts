/** Fuzz tests. Any generated statement must fail with a proper error, read no private table, and be parsed quickly. */

import assert from "node:assert/strict";
import { test } from "node:test";

import { SqliteStore } from "@holdfast/storage/internals";
import { TemporaryDirectory } from "@holdfast/testkit";
import * as fc from "fast-check";

import { QueryRefusal } from "./query-task.ts";
import { SqlSnapshot } from "./snapshot.ts";
import { tokenizeSql } from "./sql-tokens.ts";
import { toSqliteSelect, SQL_LENGTH_MAX } from "./statement.ts";

const CANARY = "canary-of-a-closed-table";

const WORDS = `
  SELECT SELECT SELECT FROM FROM WHERE GROUP BY ORDER LIMIT UNION ALL EXCEPT WITH AS JOIN ON EXISTS IN NOT NULL VALUES CASE WHEN
  THEN END CAST DISTINCT INSERT INTO UPDATE DELETE SET ATTACH PRAGMA DROP TABLE VACUUM EXPLAIN RETURNING MATERIALIZED
  sys_invocation sys_journal state sys_inbox sys_deployment invocations objects meta timers deployments journal main temp
  sqlite_schema sqlite_master pragma_table_list pragma_database_list dbstat fts5vocab json_each json_tree information_schema
  public restate tables id key value checksum number status index rowid * * ( ) ( ) , , . . ; = < '${CANARY}' 'x' 1 0
  count max load_extension holdfast_names holdfast_sys_invocation randomblob printf "main" "objects" [meta] \`timers\` -- /* */ ? :a`
  .trim()
  .split(/\s+/);

test("random statements fail only with statement errors, and none reads a private table", async (t) => {
  const dir = new TemporaryDirectory().path;

  await using store = await SqliteStore.open({ dir });
  const value = Buffer.from(CANARY);
  for (const table of ["meta", "timers"] as const) await store.commit([{ table, key: CANARY, value }], 1);
  const snapshot = SqlSnapshot.open(store.filePath, {
    valueBytesMax: 1_000_000,
    hidesPayloads: false,
    searched: { byStatus: false, byCaller: true },
  });
  t.after(() => snapshot.close());
  const read = (sql: string): readonly unknown[] | undefined => {
    try {
      const statement = snapshot.prepare(toSqliteSelect(sql));
      // The first row is enough to show what the statement can read.
      for (const row of statement.iterate()) return Object.values(row);
    } catch (error) {
      if (error instanceof QueryRefusal) return undefined;
      assert.equal((error as { code?: unknown }).code, "ERR_SQLITE_ERROR", String(error));
    }
    return undefined;
  };
  assert.deepEqual(read("SELECT count(*) FROM sys_invocation"), [0]);
  const words = fc.array(fc.constantFrom(...WORDS), { minLength: 2, maxLength: 14 });
  const framed = fc.oneof(
    words.map((each) => each.join(" ")),
    words.map((each) => `SELECT ${each.join(" ")}`),
    fc.constantFrom(...WORDS).map((word) => `SELECT * FROM ${word}`),
    fc.tuple(fc.constantFrom(...WORDS), fc.constantFrom(...WORDS)).map(([a, b]) => `SELECT * FROM ${a}.${b}`),
    fc.tuple(words, words).map(([a, b]) => `WITH x AS (SELECT ${a.join(" ")}) SELECT ${b.join(" ")} FROM x`),
  );
  await fc.assert(
    fc.property(framed, (sql) => {
      const found = read(sql) ?? [];
      // The canary does not count as a leak if the statement itself contains it.
      if (sql.includes(CANARY)) return;
      for (const cell of found)
        assert.ok(!Buffer.from(cell instanceof Uint8Array ? cell : String(cell)).includes(CANARY), sql);
    }),
    { numRuns: 5_000 },
  );
});

test("any string can be tokenized, and the tokens plus the gaps between them reproduce the string", async () => {
  const chunks = fc.constantFrom(
    "'",
    '"',
    "`",
    "--",
    "/*",
    "*/",
    "\n",
    " ",
    "a",
    "1.5e3",
    ".",
    "é",
    "[x]",
    "\0",
    ";",
  );
  const text = fc.oneof(
    fc.string({ unit: "binary" }),
    fc.array(chunks).map((each) => each.join("")),
  );
  await fc.assert(
    fc.property(text, (sql) => {
      let tokens;
      try {
        tokens = tokenizeSql(sql);
      } catch (error) {
        assert.ok(error instanceof QueryRefusal, String(error));
        return;
      }
      let end = 0;
      for (const token of tokens) {
        assert.ok(token.at >= end && token.text.length > 0);
        assert.equal(sql.slice(token.at, token.at + token.text.length), token.text);
        end = token.at + token.text.length;
      }
    }),
    { numRuns: 2_000 },
  );
});

test("parsing time is linear in the statement length, and an oversized statement is rejected up front", () => {
  const hostile = [
    "(",
    "'",
    "/*",
    "--",
    " ",
    "a.",
    "now ( ) - interval '1' ",
    "restate.public.",
    '"',
    ";",
    "\n",
  ];
  for (const chunk of hostile) {
    const took = (length: number, times: number): number => {
      const sql = `SELECT ${chunk.repeat((length - 10) / chunk.length)}`;
      // Measure only this thread, because the machine may be doing other work.
      const before = process.threadCpuUsage();
      for (let time = 0; time < times; time++) {
        try {
          toSqliteSelect(sql);
        } catch (error) {
          assert.ok(error instanceof QueryRefusal, String(error));
        }
      }
      return process.threadCpuUsage(before).user / 1_000 / times;
    };
    const best = (length: number, times: number): number =>
      Math.min(...Array.from({ length: 5 }, () => took(length, times)));
    // CPU time is counted in ticks, and one short statement can take less than a tick.
    const [short, long] = [best(SQL_LENGTH_MAX / 10, 10), best(SQL_LENGTH_MAX, 1)];
    // Quadratic behavior would take a hundred times as long.
    assert.ok(long < 30 * short + 50, `${JSON.stringify(chunk)}: ${short} ms and ${long} ms`);
  }
  const tooLong = `SELECT ${" ".repeat(SQL_LENGTH_MAX)}1`;
  assert.throws(() => toSqliteSelect(tooLong), /longer than 100000 characters/);
});
