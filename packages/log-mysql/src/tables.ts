/** The tables of one log. */

import type { PrimarySession } from "./primary-session.ts";

/** Names are binary strings, so that the database's collation cannot equate two of them. */
const COLUMNS = {
  entry: "position BIGINT NOT NULL PRIMARY KEY, length BIGINT NOT NULL, bytes MEDIUMBLOB NOT NULL",
  entry_part:
    "position BIGINT NOT NULL, digest BINARY(32) NOT NULL, part INT NOT NULL, bytes MEDIUMBLOB NOT NULL, PRIMARY KEY (position, digest, part)",
  value: "name VARBINARY(255) NOT NULL PRIMARY KEY, value MEDIUMBLOB NOT NULL",
  file: "upload BINARY(16) NOT NULL PRIMARY KEY, name VARBINARY(255) UNIQUE, parts INT NOT NULL",
  file_part:
    "upload BINARY(16) NOT NULL, part INT NOT NULL, bytes MEDIUMBLOB NOT NULL, PRIMARY KEY (upload, part)",
  proof: "id TINYINT NOT NULL PRIMARY KEY, count BIGINT NOT NULL",
};

/** The table names, which need no quoting. */
export type Tables = Readonly<Record<keyof typeof COLUMNS, string>>;

/** The maximum size of one value, in bytes. It is well below the smallest supported `max_allowed_packet`. */
export const PART_BYTES: number = 2 * 1024 * 1024;

/** The comment that identifies the log's tables. */
const COMMENT = "Holdfast shared log";

export function tablesOf(prefix: string): Tables {
  if (!/^[a-z][a-z0-9_]{0,47}$/.test(prefix))
    throw new Error(
      "the prefix must start with a letter, and have up to 48 lowercase letters, digits and underscores, including the suffix of a partition, such as _p12",
    );
  return Object.fromEntries(Object.keys(COLUMNS).map((name) => [name, `${prefix}_${name}`])) as Tables;
}

/** Lists logs for `InspectLogs`. The result omits tables on which the user has no privilege. */
export async function suffixesOf(session: PrimarySession, prefix: string): Promise<readonly string[]> {
  const rows = await session.select(
    `SELECT table_name FROM information_schema.tables
     WHERE table_schema = DATABASE() AND table_name LIKE '${prefix}%entry' AND table_comment = '${COMMENT}'`,
    [],
  );
  return rows.flatMap(([table]) => new RegExp(`^${prefix}(.*)_entry$`).exec(String(table))?.[1] ?? []);
}

/** Creates the missing tables. MySQL commits each one separately, so another server may have created only some of them. */
export async function createTables(session: PrimarySession, tables: Tables): Promise<void> {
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
  for (const [name, columns] of Object.entries(COLUMNS)) {
    const table = tables[name as keyof Tables];
    if (!rows.some(([found]) => String(found) === table))
      await session.define(
        `CREATE TABLE IF NOT EXISTS ${table} (${columns}) ENGINE = InnoDB COMMENT = '${COMMENT}'`,
      );
  }
}
