/** Reads the restores that the data has been through. `restoreBackup` writes them to a document in every partition. */

import { documentRowKey, RESTORE_DOCUMENT, type RestoreHistory, type Tables } from "@holdfast/engine";

const parsed = new WeakMap<object, { readonly text: string; readonly history: RestoreHistory }>();

/** Returns undefined if the data has never been restored. */
export function readRestoreHistory(tables: Tables): RestoreHistory | undefined {
  const text = tables.documents.get(documentRowKey(RESTORE_DOCUMENT))?.text;
  if (text === undefined) return undefined;
  if (parsed.get(tables)?.text !== text)
    parsed.set(tables, { text, history: JSON.parse(text) as RestoreHistory });
  return parsed.get(tables)?.history;
}
