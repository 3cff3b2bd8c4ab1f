/** Entries of a state as text. */
import type { ValuePreview } from "@holdfast/protocol";

/** Longer texts are shown in part, and not edited in the page. */
export const LENGTH_MAX = 100_000;

/** "" if there is no such entry. */
export function textOf(value: unknown): string {
  return value === undefined ? "" : JSON.stringify(value, null, 2);
}

export function previewOf(text: string): ValuePreview {
  const isLong = text.length > LENGTH_MAX;
  return { bytes: text.length, text: text.slice(0, LENGTH_MAX), ...(isLong ? { truncated: true } : {}) };
}
