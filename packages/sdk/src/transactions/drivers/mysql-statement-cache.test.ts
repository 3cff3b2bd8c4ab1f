import assert from "node:assert/strict";
import { it } from "node:test";

import { MysqlCurrentDbTracker } from "./mysql-statement-cache.ts";

const SWITCHES = {
  "USE b": true,
  "/* it's */ USE b": true,
  "--\nSELECT 'a\nb'; USE b": true,
  "SELECT 'C:\\'; USE b": true,
  "SELECT 'it''s', `a'b`; USE b": true,
  "UPDATE t SET note = 'expired; use the new card'": false,
  "SELECT 1 FROM t\nUSE INDEX (a)": false,
};

for (const [sql, switches] of Object.entries(SWITCHES))
  it(`${switches ? "changes" : "keeps"} the text of a prepared statement after ${JSON.stringify(sql)}`, async () => {
    const keys = new MysqlCurrentDbTracker(async () => "62");
    await keys.send("query", sql, String);
    assert.equal(await keys.send("execute", "SELECT 1", String), switches ? "/* 62 */ SELECT 1" : "SELECT 1");
  });

it("a USE in a raw parameter is noticed, and other raw parameters cause no lookup", () => {
  const switches = (query: unknown, values?: unknown): boolean => {
    const keys = new MysqlCurrentDbTracker(() => Promise.resolve(""));
    keys.argumentFor("query", query, values);
    return keys.argumentFor("execute", "SELECT 1") !== "SELECT 1";
  };
  const [use, now] = ["USE b", "NOW()"].map((sql) => ({ toSqlString: () => sql }));
  assert.deepEqual(
    [
      switches("DO 0; ?", [use]),
      switches({ sql: "DO 0; :next", values: { next: use } }),
      switches("DO ?, ?", [now, "USE b"]),
    ],
    [true, true, false],
  );
});
