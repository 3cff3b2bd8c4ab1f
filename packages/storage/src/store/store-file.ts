import { closeSync, fsyncSync, openSync, statSync } from "node:fs";
import type { DatabaseSync, StatementSync } from "node:sqlite";

/**
 * Syncs a file or a directory. SQLite syncs the directory for the files that it creates later, but not for the database file
 * itself.
 */
export function fsyncPath(path: string): void {
  const isDirectory = statSync(path).isDirectory();
  // Windows cannot sync a directory, and can sync a file only if it is open for writing.
  if (isDirectory && process.platform === "win32") return;
  const fd = openSync(path, isDirectory ? "r" : "r+");
  try {
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
}

/** Makes SQLite report a full disk when the file would grow beyond `bytesMax`. */
export function limitSqliteFileSize(database: DatabaseSync, bytesMax: number): void {
  const pageBytes = Number(database.prepare("PRAGMA page_size").get()?.["page_size"]);
  database.exec(`PRAGMA max_page_count = ${Math.max(1, Math.floor(bytesMax / pageBytes))}`);
}

export function statementCache(database: DatabaseSync): (sql: string) => StatementSync {
  const statements = new Map<string, StatementSync>();
  return (sql) => {
    const known = statements.get(sql);
    if (known !== undefined) return known;
    const statement = database.prepare(sql);
    statements.set(sql, statement);
    return statement;
  };
}
