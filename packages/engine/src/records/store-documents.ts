/** Stores and removes documents on behalf of the server. */
import type { DocumentChange } from "../log-record.ts";
import { documentKey, type Tables } from "../tables/tables.ts";

export function storeDocuments({ documents }: Tables, changes: readonly DocumentChange[]): void {
  for (const { key, text } of changes) {
    const rowKey = documentKey(key);
    const isKnown = documents.get(rowKey) !== undefined;
    if (text === undefined) {
      if (isKnown) documents.delete(rowKey);
    } else if (isKnown) documents.edit(rowKey).text = text;
    else documents.insert(rowKey, { text });
  }
}
