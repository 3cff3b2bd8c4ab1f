/**
 * Entries of the record of who did what, as the engine keeps them: documents whose keys say when it was. The newest one has the first key,
 * because tables are read in the order of their keys.
 */

import { documentKey, type DocumentChange } from "@holdfast/engine";
import { HoldfastError, ROLES, type AuditEntry } from "@holdfast/protocol";

import { iso } from "../base/shown-time.ts";
import { shape, StoredDocument, type Shape } from "../base/stored-document.ts";

const PREFIX = "audit/";
/** Begins the keys of all entries in the engine's table. */
export const AUDIT_ROWS: string = documentKey(PREFIX);
const TIME_DIGITS = 16;
const LAST_TIME = 999_999_999_999_999;
const COUNT_DIGITS = 9;
const LAST_COUNT = 999_999_999;
const ID = /^\d{16}-\d{9}-\d+$/;

type Stored = Omit<AuditEntry, "id" | "at">;

const optionalString = shape.optional(shape.string);
const STORED_FIELDS = {
  name: optionalString,
  role: shape.oneOf(...ROLES),
  from: optionalString,
  action: shape.string,
  target: shape.string,
  detail: optionalString,
  value: optionalString,
  invocationId: optionalString,
  jobId: optionalString,
  outcome: shape.string,
  reason: optionalString,
};
const ENTRY = new StoredDocument({ name: "audit entry", shape: shape.object<Stored>(STORED_FIELDS) });

/** For documents that contain an entry. */
export const AUDIT_ENTRY_SHAPE: Shape<AuditEntry> = shape.object<AuditEntry>({
  id: shape.string,
  at: shape.string,
  ...STORED_FIELDS,
});

/** `count`: of the entries of this process, which `epoch` tells from all others. */
export function auditId(at: number, count: number, epoch: number): string {
  return `${placeOfTime(at)}-${String(LAST_COUNT - count).padStart(COUNT_DIGITS, "0")}-${epoch}`;
}

export function isAuditId(text: string): boolean {
  return ID.test(text);
}

/** Sorts behind the ids of later times, and before those of this one. */
export function placeOfTime(at: number): string {
  return String(LAST_TIME - at).padStart(TIME_DIGITS, "0");
}

/** Keeps the entry in place of the one with the same id. */
export function auditDocument({ id, at: _at, ...stored }: AuditEntry): DocumentChange {
  return { key: PREFIX + id, text: ENTRY.write(stored) };
}

export function auditRemoval(id: string): DocumentChange {
  return { key: PREFIX + id, text: undefined };
}

/** `rowKey`: in the engine's table. An entry that cannot be read becomes a placeholder, so that it hides neither itself nor others. */
export function auditEntryIn(rowKey: string, text: string): AuditEntry {
  const id = rowKey.slice(AUDIT_ROWS.length);
  const at = LAST_TIME - Number(id.slice(0, TIME_DIGITS));
  const stored = ENTRY.tryRead(PREFIX + id, text);
  if (!(stored instanceof HoldfastError)) return { id, at: iso(at), ...stored };
  const unknown = { name: "unknown", role: "unknown", outcome: "unknown" } as const;
  return { id, at: iso(at), ...unknown, action: "unreadable", target: PREFIX + id, detail: stored.message };
}
