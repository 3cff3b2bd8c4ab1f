/** Stores and removes documents on behalf of the server. */
import type { DocumentChange } from "../log-record.ts";
import { documentRowKey, type Tables } from "../tables/tables.ts";

export function applyDocumentChanges({ documents }: Tables, changes: readonly DocumentChange[]): void {
  for (const { key, text } of changes) {
    const rowKey = documentRowKey(key);
    const isKnown = documents.get(rowKey) !== undefined;
    if (text === undefined) {
      if (isKnown) documents.delete(rowKey);
    } else if (isKnown) documents.edit(rowKey).text = text;
    else documents.insert(rowKey, { text });
  }
}
