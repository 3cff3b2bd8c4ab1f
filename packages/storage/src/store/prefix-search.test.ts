import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";

import { findKeysByPrefix, SELECT_BY_TAG_OR_KEY, SELECT_NEXT_OBJECT_KEY } from "./prefix-search.ts";
import { INVOCATION_INDEXES, STORE_TABLES_SQL } from "./store-schema.ts";

function openEmpty(): DatabaseSync {
  const database = new DatabaseSync(":memory:");
  database.exec(`${STORE_TABLES_SQL}; ${INVOCATION_INDEXES}`);
  return database;
}

test("prefix searches read index ranges, and neither scan the table nor sort", () => {
  using database = openEmpty();
  const planOf = (sql: string) =>
    database
      .prepare(`EXPLAIN QUERY PLAN ${sql}`)
      .all()
      .map(({ detail }) => detail)
      .join("\n");
  assert.match(
    planOf(SELECT_NEXT_OBJECT_KEY),
    /^SEARCH .* invocations_by_key \(\(key,group_id\)>\(\?,\?\) AND key<\?\)$/,
  );
  assert.match(planOf(SELECT_BY_TAG_OR_KEY), /COVERING INDEX invocations_by_time \(group_id=\?\)/);
  assert.doesNotMatch(planOf(SELECT_BY_TAG_OR_KEY), /SCAN invocations|TEMP B-TREE/);
});

test("a key with many invocations does not hide the keys after it", () => {
  using database = openEmpty();
  const insert = database.prepare("INSERT INTO invocations VALUES (NULL, ?, ?, ?, 0, 0, 0, 0, 0, x'00', 0)");
  for (let n = 0; n < 5_000; n++) insert.run(`busy${n}`, 1, "ada");
  insert.run("other-service", 2, "ada");
  insert.run("with-nul", 1, "ada\u0000m");
  insert.run("other-key", 1, "bob");
  const groups = [
    { id: 1, service: "cart" },
    { id: 2, service: "signup" },
  ];
  const find = (query) => findKeysByPrefix((sql) => database.prepare(sql), groups, { limit: 5, ...query });
  assert.deepEqual(find({ prefix: "ad" }), ["busy0", "other-service", "with-nul"]);
  assert.deepEqual(find({ prefix: "", service: "signup" }), ["other-service"]);
  assert.deepEqual(find({ prefix: "ad", limit: 1 }), ["busy0"]);
});
