/**
 * Records that invocations were removed before their retention period ended. A missing invocation then no longer proves that
 * an earlier attempt of a forwarded request had no effect.
 */

import { documentRowKey, type DocumentChange, type RecordBody, type Tables } from "@holdfast/engine";

import { shape, DocumentCodec } from "../../base/index.ts";

/** The disk budget removes only invocations without a key, so it has its own document. */
type Cause = "purge" | "budget";

const PREFIX = "early-removals/";
const REMOVAL = new DocumentCodec<{ readonly completedAt: number }>({
  name: "early removal",
  shape: shape.object({ completedAt: shape.number }),
});

/** Returns the latest completion time of a removed invocation. An unreadable document rules out nothing, and is kept. */
export function purgedUpToTime(tables: Tables, cause: Cause): number {
  const text = tables.documents.get(documentRowKey(PREFIX + cause))?.text;
  if (text === undefined) return -Infinity;
  const stored = REMOVAL.tryRead(PREFIX + cause, text);
  return stored instanceof Error ? Infinity : stored.completedAt;
}

/** Returns the documents to store with a record, so that a crash cannot separate a removal from its document. */
export function withEarlyRemovalWatermark(
  tables: Tables,
  body: RecordBody,
  documents: readonly DocumentChange[] | undefined,
  isShared: boolean,
): readonly DocumentChange[] | undefined {
  // Only a cluster or another partition repeats requests.
  if (!isShared && tables.partitions.placement === undefined) return documents;
  const removal = earlyRemovalOf(tables, body);
  return removal === undefined ? documents : [...(documents ?? []), removal];
}

function earlyRemovalOf(tables: Tables, body: RecordBody): DocumentChange | undefined {
  if (body.kind === "purge" && !body.journalOnly) return removalOf(tables, "purge", [body.id]);
  return body.kind === "expire" && body.budget ? removalOf(tables, "budget", body.ids) : undefined;
}

function removalOf(tables: Tables, cause: Cause, ids: readonly string[]): DocumentChange | undefined {
  const completedAt = ids.reduce(
    (latest, id) => Math.max(latest, tables.invocations.getOutline(id)?.completedAt ?? 0),
    0,
  );
  if (completedAt <= purgedUpToTime(tables, cause)) return undefined;
  return { key: PREFIX + cause, text: REMOVAL.write({ completedAt }) };
}
