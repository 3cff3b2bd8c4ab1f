/** Reads the keys of rows as bytes. Keys contain NUL characters, and node:sqlite in Node 24.15 ends a string at the first one. */

/** The item of a select list that `keyOf` reads. */
export function selectKey(column = "key"): string {
  return `CAST(${column} AS BLOB) AS key_bytes`;
}

export function keyOf(row: Readonly<Record<string, unknown>>): string {
  const bytes = row["key_bytes"];
  // Only a damaged row has no bytes. Its checksum then fails.
  return bytes instanceof Uint8Array
    ? Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString()
    : "";
}
