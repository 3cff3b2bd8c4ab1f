/**
 * Records the short retention periods under which forwarded requests were accepted. After such a period is raised, its current
 * value does not show how long an earlier attempt was retained.
 */

import type { Tables } from "@holdfast/engine";
import { MINUTE } from "@holdfast/protocol";

import { shape, DocumentCodec } from "../base/index.ts";
import { readDocument, type EngineAccess } from "../runtime/index.ts";

/** `subject` identifies the setting, and `ms` is its current value. */
export type RetentionSetting = { readonly subject: string; readonly ms: number };
type Recorded = { readonly ms: number; readonly raisedAt?: number | undefined };

/** Longer periods are recorded as this value, so that the defaults need no document. */
const LONG_MS = 5 * MINUTE;
const PREFIX = "short-retention/";
const RECORDED = new DocumentCodec<Recorded>({
  name: "retention period",
  shape: shape.object({ ms: shape.number, raisedAt: shape.optional(shape.number) }),
});
/** The recorded period of each subject, which saves a read for every request. */
const CACHES = new WeakMap<Tables, Map<string, number>>();

/** Call this before proposing a forwarded request. The log then has the period if it has the request. */
export function saveShortRetention(engine: EngineAccess, retention: RetentionSetting): void {
  const { tables } = engine;
  const { subject } = retention;
  const ms = Math.min(retention.ms, LONG_MS);
  let cache = CACHES.get(tables);
  if (cache === undefined) CACHES.set(tables, (cache = new Map<string, number>()));
  if (cache.get(subject) === ms) return;
  const recorded = read(tables, subject);
  if (recorded.ms === ms) return void cache.set(subject, ms);
  cache.delete(subject);
  const text = RECORDED.write({ ms, raisedAt: ms > recorded.ms ? engine.now() : recorded.raisedAt });
  engine.submit({ kind: "keep-documents" }, () => {}, "deferrable", [{ key: PREFIX + subject, text }]);
}

/** Returns true if the effect of a request that was accepted at `since` or later may have expired. */
export function mayBePastRetention(
  engine: EngineAccess,
  { subject, ms }: RetentionSetting,
  since: number,
): boolean {
  const { ms: recordedMs, raisedAt = -Infinity } = read(engine.tables, subject);
  return raisedAt >= since || engine.now() - since >= (recordedMs < LONG_MS ? Math.min(ms, recordedMs) : ms);
}

function read(tables: Tables, subject: string): Recorded {
  const text = readDocument(tables, PREFIX + subject);
  return text === undefined ? { ms: LONG_MS } : RECORDED.read(PREFIX + subject, text);
}
