/** Formats JSON values as text. */
import { stringifyExactJson, type ValuePreview } from "@holdfast/protocol";

/** Longer values are truncated and cannot be edited in the console. */
export const LENGTH_MAX = 100_000;

/** Returns the value as JSON, or "" if there is no value. */
export function textOf(value: unknown): string {
  return value === undefined ? "" : JSON.stringify(value, null, 2);
}

/** Like `textOf`, but does not indent a value that contains a Buffer, because whitespace marks a stored Buffer. */
export function editableText(value: unknown): string {
  const stored = stringifyExactJson(value);
  return stored === JSON.stringify(value) ? textOf(value) : stored;
}

export function previewOf(text: string): ValuePreview {
  const isLong = text.length > LENGTH_MAX;
  return { bytes: text.length, text: text.slice(0, LENGTH_MAX), ...(isLong ? { truncated: true } : {}) };
}
