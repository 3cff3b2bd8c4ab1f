/** Reads and patches stored JSON values without rounding their numbers. */
import { isJsonObject, parseExactJson } from "@holdfast/protocol";

/** Applies a JSON Merge Patch (RFC 7396). Objects are merged, null removes a field, and any other value replaces the old one. */
export function applyMergePatch(target: unknown, patch: unknown): unknown {
  if (!isJsonObject(patch)) return patch;
  const fields = new Map(Object.entries(isJsonObject(target) ? target : {}));
  for (const [name, value] of Object.entries(patch)) {
    if (value === null) fields.delete(name);
    else fields.set(name, applyMergePatch(fields.get(name), value));
  }
  return Object.fromEntries(fields);
}

/** Returns undefined if the bytes are not JSON. */
export function tryParseExactJson(bytes: Uint8Array): unknown {
  try {
    return parseExactJson(new TextDecoder().decode(bytes));
  } catch {
    return undefined;
  }
}
