/** Values that are held as consecutive parts, so that encoding a row or a record does not copy its large payloads. */

export type ByteParts = Uint8Array | readonly Uint8Array[];

export function toByteParts(value: ByteParts): readonly Uint8Array[] {
  return value instanceof Uint8Array ? [value] : value;
}

export function bytePartsLength(value: ByteParts): number {
  return value instanceof Uint8Array ? value.length : value.reduce((sum, { length }) => sum + length, 0);
}

/** Returns the value as one array. A value that already is one array is not copied. */
export function joinByteParts(value: ByteParts): Uint8Array {
  if (value instanceof Uint8Array) return value;
  const joined = new Uint8Array(bytePartsLength(value));
  copyParts(value, joined, 0);
  return joined;
}

export function copyParts(value: ByteParts, target: Uint8Array, offset: number): void {
  let at = offset;
  for (const part of toByteParts(value)) {
    target.set(part, at);
    at += part.length;
  }
}
