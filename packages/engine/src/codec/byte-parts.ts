/** Values that are held as consecutive parts, so that encoding a row does not copy its large payloads. */

export type ByteParts = Uint8Array | readonly Uint8Array[];

export function partsOf(value: ByteParts): readonly Uint8Array[] {
  return value instanceof Uint8Array ? [value] : value;
}

export function lengthOf(value: ByteParts): number {
  return value instanceof Uint8Array ? value.length : value.reduce((sum, { length }) => sum + length, 0);
}

/** Returns the value as one array. A value that already is one array is not copied. */
export function joinParts(value: ByteParts): Uint8Array {
  if (value instanceof Uint8Array) return value;
  const joined = new Uint8Array(lengthOf(value));
  let at = 0;
  for (const part of value) {
    joined.set(part, at);
    at += part.length;
  }
  return joined;
}
