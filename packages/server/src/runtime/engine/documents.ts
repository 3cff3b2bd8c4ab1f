/** Reads and writes documents: keyed strings that the log stores for server components outside the state machine. */

import { documentRowKey, type DocumentChange, type Tables } from "@holdfast/engine";
import { HoldfastError } from "@holdfast/protocol";

import type { EngineAccess } from "./engine-access.ts";

export function readDocument({ documents }: Tables, key: string): string | undefined {
  return documents.get(documentRowKey(key))?.text;
}

/** Returns the documents whose keys start with `prefix`, in key order. With `after`, returns only later keys. */
export function listDocuments(
  { documents }: Tables,
  prefix: string,
  limit: number,
  after?: string,
): Array<{ readonly key: string; readonly text: string }> {
  const from = documentRowKey(prefix);
  const start = documentRowKey("").length;
  return documents
    .scan(after === undefined ? from : `${documentRowKey(after)}\u0001`, `${from}\uffff`, limit)
    .map(([key, { text }]) => ({ key: key.slice(start), text }));
}

/** Writes documents without waiting. If the engine rejects the write, its health reports the reason. */
export function submitDocuments(
  engine: Pick<EngineAccess, "submit">,
  changes: readonly DocumentChange[],
): void {
  try {
    engine.submit({ kind: "keep-documents" }, () => {}, undefined, changes);
  } catch (error) {
    if (!(error instanceof HoldfastError)) throw error;
  }
}
