/**
 * The storage format of audit log entries. Each entry is a document whose key encodes its time. The newest entry sorts
 * first, because tables are read in key order.
 */

import { documentRowKey, type DocumentChange } from "@holdfast/engine";
import { HoldfastError, ADMIN_API_ROLES, type AuditEntry } from "@holdfast/protocol";

import { toIso } from "../../base/clock.ts";
import { shape, type ShapeCheck, DocumentCodec } from "../../base/document-codec.ts";

const PREFIX = "audit/";
export const AUDIT_KEY_PREFIX: string = documentRowKey(PREFIX);
const TIME_DIGITS = 16;
const LAST_TIME = 999_999_999_999_999;
const COUNT_DIGITS = 9;
const LAST_COUNT = 999_999_999;
const ID = /^\d{16}-\d{9}-\d+$/;

type Stored = Omit<AuditEntry, "id" | "at">;

const optionalString = shape.optional(shape.string);
const STORED_FIELDS = {
  name: optionalString,
  role: shape.oneOf(...ADMIN_API_ROLES),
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
const ENTRY = new DocumentCodec({ name: "audit entry", shape: shape.object<Stored>(STORED_FIELDS) });

/** The shape of an entry that is embedded in another document. */
export const AUDIT_ENTRY_SHAPE: ShapeCheck<AuditEntry> = shape.object<AuditEntry>({
  id: shape.string,
  at: shape.string,
  ...STORED_FIELDS,
});

/** Builds an entry ID. `count` numbers the entries of this process, and `epoch` distinguishes this process from all others. */
export function auditId(at: number, count: number, epoch: number): string {
  return `${auditKeyForTime(at)}-${String(LAST_COUNT - count).padStart(COUNT_DIGITS, "0")}-${epoch}`;
}

export function isAuditId(text: string): boolean {
  return ID.test(text);
}

/** Returns a key that sorts after the IDs of later times, and before the IDs of this time. */
export function auditKeyForTime(at: number): string {
  return String(LAST_TIME - at).padStart(TIME_DIGITS, "0");
}

/** Returns a change that stores the entry, replacing any entry with the same ID. */
export function auditEntryWrite({ id, at: _at, ...stored }: AuditEntry): DocumentChange {
  return { key: PREFIX + id, text: ENTRY.write(stored) };
}

export function auditRemovalChange(id: string): DocumentChange {
  return { key: PREFIX + id, text: undefined };
}

/**
 * Decodes an entry. `rowKey` is its key in the engine's table. An unreadable entry becomes a placeholder, so that it stays
 * visible and does not hide other entries.
 */
export function decodeAuditEntry(rowKey: string, text: string): AuditEntry {
  const id = rowKey.slice(AUDIT_KEY_PREFIX.length);
  const at = LAST_TIME - Number(id.slice(0, TIME_DIGITS));
  const stored = ENTRY.tryRead(PREFIX + id, text);
  if (!(stored instanceof HoldfastError)) return { id, at: toIso(at), ...stored };
  const unknown = { name: "unknown", role: "unknown", outcome: "unknown" } as const;
  return { id, at: toIso(at), ...unknown, action: "unreadable", target: PREFIX + id, detail: stored.message };
}
