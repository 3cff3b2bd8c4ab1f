import { stringifyExactJson, type ValuePreview, parseExactJson } from "@holdfast/protocol";

/** Longer values are truncated and cannot be edited in the console. */
export const DISPLAYED_VALUE_LENGTH_MAX = 100_000;

/** Returns the value as JSON, or "" if there is no value. */
export function formatJson(value: unknown): string {
  return value === undefined ? "" : stringifyExactJson(value, 2);
}

export function toValuePreview(text: string): ValuePreview {
  const isLong = text.length > DISPLAYED_VALUE_LENGTH_MAX;
  return {
    bytes: text.length,
    text: text.slice(0, DISPLAYED_VALUE_LENGTH_MAX),
    ...(isLong ? { truncated: true } : {}),
  };
}

export function sqlLiteral(text: string): string {
  return `'${text.replaceAll("'", "''")}'`;
}

/** Parses the JSON without altering its numbers, or throws an error to show next to the field. */
export function parseJsonInput(text: string): unknown {
  try {
    return parseExactJson(text);
  } catch (cause) {
    if (!(cause instanceof SyntaxError)) throw cause;
    throw new Error('Invalid JSON. Strings need double quotes, as in "yes".', { cause });
  }
}
