/** Reads and keeps documents: texts by key, which the log stores for the parts of the server beside the fold. */

import { documentKey, type DocumentChange, type Tables } from "@holdfast/engine";
import { HoldfastError } from "@holdfast/protocol";

import type { EngineAccess } from "./engine-access.ts";

export function documentText({ documents }: Tables, key: string): string | undefined {
  return documents.get(documentKey(key))?.text;
}

/** Those whose keys begin with `prefix`, in the order of their keys. */
export function documentsUnder(
  { documents }: Tables,
  prefix: string,
  limit: number,
): Array<{ readonly key: string; readonly text: string }> {
  const from = documentKey(prefix);
  const start = documentKey("").length;
  return documents
    .scan(from, `${from}\uffff`, limit)
    .map(([key, { text }]) => ({ key: key.slice(start), text }));
}

/** Does not wait. If the engine accepts nothing now, its health says why. */
export function keepDocuments(
  engine: Pick<EngineAccess, "submit">,
  changes: readonly DocumentChange[],
): void {
  try {
    engine.submit({ kind: "keep-documents" }, () => {}, undefined, changes);
  } catch (error) {
    if (!(error instanceof HoldfastError)) throw error;
  }
}
