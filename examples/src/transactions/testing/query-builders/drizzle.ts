// A `transaction` adapter for Drizzle.

import type { DatabaseAdapter } from "@holdfast/sdk/v1";
import type { DrizzleConfig } from "drizzle-orm";
import type { MySqlTransactionConfig } from "drizzle-orm/mysql-core";
import type { MySql2Database } from "drizzle-orm/mysql2";
import { drizzle, type NodePgDatabase } from "drizzle-orm/node-postgres";
import type { Pool } from "pg";

import { handleLostConnections } from "../../lost-connections.ts";

export function adaptPostgres<Schema extends Record<string, unknown>>(
  pool: Pool,
  config: DrizzleConfig<Schema> = {},
): DatabaseAdapter<NodePgDatabase<Schema>> {
  handleLostConnections(pool);
  return {
    dialect: "postgres",
    query: async (text, tx) => (await (tx ? tx.execute(text) : pool.query(text))).rows,
    async transaction(work, { isolationLevel, readOnly }) {
      // Drizzle does not release a connection of its own if BEGIN fails.
      const client = await pool.connect();
      try {
        return await drizzle(client, config).transaction(work, {
          ...(isolationLevel && { isolationLevel }),
          accessMode: readOnly ? "read only" : "read write",
        });
      } finally {
        client.release();
      }
    },
  };
}

export function adaptMysql<Schema extends Record<string, unknown>>(
  db: MySql2Database<Schema>,
): DatabaseAdapter<MySql2Database<Schema>> {
  return {
    dialect: "mysql",
    query: async (text, tx) => (await (tx ?? db).execute(text))[0] as unknown as unknown[],
    transaction: (work, { isolationLevel, readOnly }) =>
      db.transaction(work, {
        ...(isolationLevel && { isolationLevel }),
        accessMode: readOnly ? "read only" : "read write",
      } as MySqlTransactionConfig),
  };
}
