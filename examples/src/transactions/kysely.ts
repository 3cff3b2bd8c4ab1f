// A `transaction` adapter for Kysely.

import type { DatabaseAdapter } from "@holdfast/sdk/v1";
import { sql, type Kysely, type Transaction } from "kysely";
import type { Pool } from "pg";

import { handleLostConnections } from "./lost-connections.ts";

export function adaptPostgres<Tables>(db: Kysely<Tables>, pool: Pool): DatabaseAdapter<Transaction<Tables>> {
  handleLostConnections(pool);
  return adapt(db, "postgres");
}

export function adapt<Tables>(
  db: Kysely<Tables>,
  dialect: "postgres" | "mysql" | "sqlite",
): DatabaseAdapter<Transaction<Tables>> {
  return {
    dialect,
    query: async (text, tx) => (await sql.raw(text).execute(tx ?? db)).rows,
    transaction(work, { isolationLevel, readOnly }) {
      const begin = db.transaction().setAccessMode(readOnly ? "read only" : "read write");
      return (isolationLevel ? begin.setIsolationLevel(isolationLevel) : begin).execute(work);
    },
  };
}
