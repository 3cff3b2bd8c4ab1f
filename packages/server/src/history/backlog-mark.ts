/**
 * The time of the last stored backlog sample, from which the next process resumes sampling. The document exists only while
 * there is a backlog, so an idle server does not write it.
 */

import type { DocumentChange, Tables } from "@holdfast/engine";
import { HoldfastError } from "@holdfast/protocol";

import { shape, StoredDocument } from "../base/stored-document.ts";
import { documentText } from "../engine/documents.ts";

const KEY = "history/backlog";
const MARK = new StoredDocument({
  name: "history backlog mark",
  shape: shape.object<{ readonly at: number }>({ at: shape.number }),
});

/** Returns undefined if there was no backlog at the last flush. */
export function readBacklogMark(tables: Tables): number | HoldfastError | undefined {
  const text = documentText(tables, KEY);
  const mark = text === undefined ? undefined : MARK.tryRead(KEY, text);
  return mark instanceof HoldfastError ? mark : mark?.at;
}

/** Returns the changes that set the mark, or that remove it if `at` is undefined. An unreadable mark is left unchanged. */
export function backlogMarkChanges(tables: Tables, at: number | undefined): DocumentChange[] {
  const stored = readBacklogMark(tables);
  if (stored === at || stored instanceof HoldfastError) return [];
  return [{ key: KEY, text: at === undefined ? undefined : MARK.write({ at }) }];
}
