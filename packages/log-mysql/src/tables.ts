/** The tables of one log. */

import {
  isTemporaryMysqlError,
  NO_SUCH_TABLE,
  mysqlErrno,
  SetupError,
  TABLE_ACCESS_DENIED,
  MYSQL_UNKNOWN_ERRNO,
} from "./errors.ts";
import type { MysqlPrimary } from "./primary-session.ts";

/** Names are binary strings, so that the database's collation cannot equate two of them. */
const COLUMNS: Readonly<Record<keyof LogTableNames, readonly string[]>> = {
  entry: ["position BIGINT NOT NULL PRIMARY KEY", "length BIGINT NOT NULL", "bytes MEDIUMBLOB NOT NULL"],
  entry_part: [
    "position BIGINT NOT NULL",
    "digest BINARY(32) NOT NULL",
    "part INT NOT NULL",
    "bytes MEDIUMBLOB NOT NULL",
    "PRIMARY KEY (position, digest, part)",
  ],
  value: ["name VARBINARY(255) NOT NULL PRIMARY KEY", "value MEDIUMBLOB NOT NULL"],
  file: ["upload BINARY(16) NOT NULL PRIMARY KEY", "name VARBINARY(255) UNIQUE", "parts INT NOT NULL"],
  file_part: [
    "upload BINARY(16) NOT NULL",
    "part INT NOT NULL",
    "bytes MEDIUMBLOB NOT NULL",
    "PRIMARY KEY (upload, part)",
  ],
  proof: ["id TINYINT NOT NULL PRIMARY KEY", "count BIGINT NOT NULL"],
};

/** The table names, which need no quoting. */
export type LogTableNames = Readonly<
  Record<"entry" | "entry_part" | "value" | "file" | "file_part" | "proof", string>
>;

/** The maximum size of one value, in bytes. It is well below the smallest supported `max_allowed_packet`. */
export const BLOB_PART_BYTES: number = 2 * 1024 * 1024;

const COMMENT = "Holdfast shared log";

export function logTableNames(prefix: string): LogTableNames {
  if (!/^[a-z][a-z0-9_]{0,47}$/.test(prefix))
    throw new Error(
      "the prefix must start with a letter, and have up to 48 lowercase letters, digits and underscores, including the suffix of a partition, such as _p12",
    );
  return Object.fromEntries(Object.keys(COLUMNS).map((name) => [name, `${prefix}_${name}`])) as LogTableNames;
}

/** Returns the statement that creates each table, by table name. */
export function mysqlCreateTableStatements(tables: LogTableNames): ReadonlyMap<string, string> {
  return new Map(
    Object.entries(COLUMNS).map(([name, columns]) => {
      const table = tables[name as keyof LogTableNames];
      return [
        table,
        `CREATE TABLE IF NOT EXISTS ${table} (\n  ${columns.join(",\n  ")}\n) ENGINE = InnoDB COMMENT = '${COMMENT}'`,
      ];
    }),
  );
}

/** Lists logs for `BeforeLogOpenHook`. The result omits tables on which the user has no privilege. */
export async function listMysqlLogNames(session: MysqlPrimary, prefix: string): Promise<readonly string[]> {
  const rows = await session.select(
    `SELECT table_name FROM information_schema.tables
     WHERE table_schema = DATABASE() AND table_name LIKE '${prefix}%entry' AND table_comment = '${COMMENT}'`,
    [],
  );
  const suffixes: string[] = [];
  for (const [table] of rows) {
    const suffix = new RegExp(`^${prefix}(\\w*)_entry$`).exec(String(table))?.[1];
    if (suffix !== undefined && (suffix === "" || !(await isUnused(session, prefix + suffix))))
      suffixes.push(suffix);
  }
  return suffixes;
}

/** True if the tables were created in advance, and no server has opened them. Opening a log stores a proof. */
async function isUnused(session: MysqlPrimary, prefix: string): Promise<boolean> {
  try {
    for (const table of [`${prefix}_proof`, `${prefix}_entry`])
      if ((await session.select(`SELECT 1 FROM ${table} LIMIT 1`, [])).length > 0) return false;
    return true;
  } catch (error) {
    if (mysqlErrno(error) === NO_SUCH_TABLE || mysqlErrno(error) === TABLE_ACCESS_DENIED) return false;
    throw error;
  }
}

/** Creates the missing tables. MySQL commits each one separately, so another server may have created only some of them. */
export async function createLogTables(session: MysqlPrimary, tables: LogTableNames): Promise<void> {
  const rows = await session.select(
    `SELECT table_name, table_comment FROM information_schema.tables
     WHERE table_schema = DATABASE() AND table_name IN ('${Object.values(tables).join("', '")}')`,
    [],
  );
  const foreign = rows.filter(([, comment]) => String(comment) !== COMMENT).map(([name]) => String(name));
  // The log would delete rows from the tables of another program.
  if (foreign.length > 0)
    throw new Error(
      `The database already contains tables whose names conflict with the log's tables (${foreign.join(", ")}). ` +
        "Choose a different prefix with ?prefix=NAME",
    );
  for (const [table, statement] of mysqlCreateTableStatements(tables)) {
    if (rows.some(([found]) => String(found) === table)) continue;
    await session.define(statement).catch((error: unknown) => {
      const number = mysqlErrno(error);
      // Vitess has no specific number for a keyspace that forbids DDL.
      if (number === undefined || (isTemporaryMysqlError(error) && number !== MYSQL_UNKNOWN_ERRNO))
        throw error;
      throw new SetupError(
        `table ${table} is missing and cannot be created: ${(error as Error).message}`,
        "Run GRANT SELECT, INSERT, UPDATE, DELETE, CREATE ON name.* TO user, or create the tables as shown in docs/reference/mysql-schema.md.",
      );
    });
  }
}
