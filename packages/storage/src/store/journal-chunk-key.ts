/**
 * Computes the storage key of a journal chunk from its invocation's row number and the index of its first entry. Callers of
 * the store use a different key: the invocation's id, a slash, and that index.
 */

/** The number of bits for an entry's index. This limits a journal to about a billion entries. */
export const JOURNAL_INDEX_BITS = 30;
/** The last index is reserved. See `stored-outline.ts`. */
export const OUTLINE_INDEX: number = 2 ** JOURNAL_INDEX_BITS - 1;

export type JournalChunkId = { readonly id: string; readonly first: number };

export function parseJournalChunkKey(key: string): JournalChunkId {
  const at = key.lastIndexOf("/");
  const first = Number(key.slice(at + 1));
  if (at > 0 && first >= 0 && first < OUTLINE_INDEX && Number.isSafeInteger(first))
    return { id: key.slice(0, at), first };
  throw new Error(`Invalid journal chunk key: ${key}`);
}

/**
 * Returns the SQL expression for a chunk's storage key, given its invocation's number and its index. The casts are needed
 * because numbers are bound as floating point.
 */
export function journalChunkKeySql(number: string, first: string): string {
  return `((CAST(${number} AS INTEGER) << ${JOURNAL_INDEX_BITS}) | CAST(${first} AS INTEGER))`;
}
