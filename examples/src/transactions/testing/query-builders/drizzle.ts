// A `transaction` adapter for Drizzle.

import type { DatabaseAdapter } from "@holdfast/sdk/v1";
import type { MySqlTransactionConfig } from "drizzle-orm/mysql-core";
import type { MySql2Database } from "drizzle-orm/mysql2";
import type { NodePgDatabase } from "drizzle-orm/node-postgres";

export function adaptPostgres<Schema extends Record<string, unknown>>(
  db: NodePgDatabase<Schema>,
): DatabaseAdapter<NodePgDatabase<Schema>> {
  return {
    dialect: "postgres",
    query: async (text, tx) => (await (tx ?? db).execute(text)).rows,
    transaction: (work, { isolationLevel, readOnly }) =>
      db.transaction(work, {
        ...(isolationLevel && { isolationLevel }),
        accessMode: readOnly ? "read only" : "read write",
      }),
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
