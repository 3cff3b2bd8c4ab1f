/** Creates short strings from bytes. */

const CHUNK_LENGTH = 64;
/** Reusable argument lists for `String.fromCharCode`, indexed by their length. */
const codeLists = Array.from({ length: CHUNK_LENGTH + 1 }, (_, length) => Array.from({ length }, () => 0));

/**
 * Returns a string with one character per byte. For keys and names, this is faster than `TextDecoder`. Appending one
 * character at a time would allocate an object per character.
 */
export function decodeLatin1(bytes: Uint8Array, start: number, end: number): string {
  let text = "";
  for (let at = start; at < end; at += CHUNK_LENGTH) {
    const codes = codeLists[Math.min(CHUNK_LENGTH, end - at)] as number[];
    for (let index = 0; index < codes.length; index++) codes[index] = bytes[at + index] as number;
    text += String.fromCharCode(...codes);
  }
  return text;
}
