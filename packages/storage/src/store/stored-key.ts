/** Reads row keys as bytes. Keys contain NUL characters, and node:sqlite in Node 24.15 truncates a string at the first one. */

export type SqlRow = Readonly<Record<string, unknown>>;

/** Returns the select list item that `readStoreRowKey` reads. */
export function keyAsBlobSql(column = "key"): string {
  return `CAST(${column} AS BLOB) AS key_bytes`;
}

export function readStoreRowKey(row: SqlRow): string {
  const bytes = row["key_bytes"];
  // Only a damaged row has no bytes. Its checksum verification then fails.
  return bytes instanceof Uint8Array
    ? Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString()
    : "";
}
