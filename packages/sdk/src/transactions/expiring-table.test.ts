import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";

import { ExpiringTable } from "./expiring-table.ts";

test("an error names the table that cannot be created and the next action, and keeps its code", async () => {
  using sqlite = new DatabaseSync(":memory:");
  sqlite.exec("PRAGMA query_only = ON");
  const db = { dialect: "sqlite", query: async (text) => sqlite.prepare(text).all() };
  const table = new ExpiringTable("holdfast_history", () => "id text, expires_ms bigint");
  await assert.rejects(table.open(db, 0), {
    code: "ERR_SQLITE_ERROR",
    message: /table holdfast_history .*readonly database.*migration, and grant SELECT/,
  });
});
