import assert from "node:assert/strict";
import { test } from "node:test";

import { readProtocolVectors } from "@holdfast/testkit/protocol-schema";

import { CommitDedupRow } from "../transactions/commit-deduplication.ts";
import { CommitHistoryTable } from "../transactions/commit-history-table.ts";

const vectors = readProtocolVectors("commits");

/** A database without a default schema or rows. It records its statements, and has a table once that has been created. */
function emptyDatabase(dialect) {
  const statements = [];
  const created = () => statements.find((sql) => sql.startsWith("CREATE"))?.replace(" IF NOT EXISTS", "");
  const query = async (sql) => {
    statements.push(sql);
    if (sql.endsWith(" AS home")) return [{ home: null }];
    if (created() === undefined) throw new Error("no such table");
    return [];
  };
  return { dialect, query, statements, created };
}

for (const dialect of ["postgres", "mysql"]) {
  test(`holdfast_history has the shared columns in ${dialect}`, async () => {
    const db = emptyDatabase(dialect);
    await CommitHistoryTable.open(db, { key: "" }, { rules: { origin: "" }, links: [], time: 0 });
    assert.equal(db.created(), vectors.schemas[dialect].history);
  });

  test(`holdfast_commits has the shared columns and IDs in ${dialect}`, async () => {
    const db = emptyDatabase(dialect);
    for (const { scope, objectKey, key, id } of vectors.keys) {
      const row = await CommitDedupRow.open({ db, session: { start: { scope, key: objectKey } } }, { key });
      await row.read();
      assert.ok(db.statements.some((sql) => sql.endsWith(`WHERE id = '${id}'`)));
    }
    assert.equal(db.created(), vectors.schemas[dialect].commits);
  });
}
