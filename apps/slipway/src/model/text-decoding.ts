/** Text decoded from user-supplied bytes, regardless of which editor or shell saved them. */

import { isUtf8 } from "node:buffer";

export interface DecodedText {
  /** The text without a byte-order mark. Line endings are unchanged. */
  readonly text: string;
  /** The 1-based number of the first line that was not Unicode and was decoded as Windows-1252. */
  readonly guessedLine?: number;
}

const LINE_FEED = 0x0a;
const UTF_8 = new TextDecoder("utf-8");
/**
 * The characters for bytes 0x80 to 0x9F, where Windows-1252 differs from Latin-1. Some Node versions' `TextDecoder` gets
 * these wrong.
 */
const WINDOWS_1252 = "€\x81‚ƒ„…†‡ˆ‰Š‹Œ\x8DŽ\x8F\x90‘’“”•–—˜™š›œ\x9DžŸ";
/**
 * Matches a UTF-16 line in a file read as one character per byte. PowerShell's `>>` appends such lines regardless of the
 * file's encoding.
 */
const ADDED_LINE = /(?:\xFF\xFE)?(?=[^\0]\0[^\0]\0)(?:..)*?(?:(\n\0)|.?$)/gs;

/** Decodes UTF-8 and UTF-16, with or without a byte-order mark. Any other line is decoded as Windows-1252. */
export function decodeText(bytes: Uint8Array): DecodedText {
  const wide = detectUtf16(bytes);
  if (wide !== undefined) {
    const end = endOfUtf16(bytes);
    const text = new TextDecoder(wide).decode(bytes.subarray(0, end));
    const { text: added, guessedLine } = decodeText(bytes.subarray(end));
    if (guessedLine === undefined) return { text: text + added };
    return { text: text + added, guessedLine: lineNumber(text, text.length) - 1 + guessedLine };
  }
  return decodeNarrow(bytes.includes(0) ? withAddedLinesInUtf8(bytes) : bytes);
}

function decodeNarrow(bytes: Uint8Array): DecodedText {
  const complete = asUtf8(bytes);
  if (complete !== undefined) return { text: complete };
  // Decode line by line, because another editor may have appended to the file.
  const lines: string[] = [];
  let guessedLine = 0;
  for (let start = 0; start < bytes.length;) {
    const end = bytes.indexOf(LINE_FEED, start) + 1 || bytes.length;
    const line = bytes.subarray(start, end);
    const text = asUtf8(line);
    lines.push(
      text ?? Array.from(line, (byte) => WINDOWS_1252[byte - 0x80] ?? String.fromCodePoint(byte)).join(""),
    );
    if (text === undefined) guessedLine ||= lines.length;
    start = end;
  }
  return { text: lines.join(""), guessedLine };
}

/**
 * Normalizes line endings to LF. Removes the byte-order marks of concatenated files and a trailing DOS Ctrl-Z. A line that
 * ends in CR CR LF is left unchanged unless every line ends that way. This preserves the entry "Icon\r", which many macOS
 * `.gitignore` files contain.
 */
export function normalizeNewlines(text: string): string {
  const lineEnd = /(?<!\r\r)\n/.test(text) ? /(?<!\r)\r\n/g : /\r\r\n|\r/g;
  const lines = text.replaceAll(lineEnd, "\n").replaceAll(/^\uFEFF+/gm, "");
  return lines.endsWith("\x1A") ? lines.slice(0, -1) : lines;
}

/** Describes where a text has zero bytes, as a message that follows the word "line". Returns undefined if there are none. */
export function nulBytesError(text: string): string | undefined {
  if (!text.includes("\0")) return undefined;
  return `${lineNumber(text, text.indexOf("\0"))} contains null bytes, which can happen when PowerShell appends to a file. Save the entire file as UTF-8.`;
}

/** Returns the 1-based line number of an offset. */
export function lineNumber(text: string, offset: number): number {
  return text.slice(0, offset).split("\n").length;
}

/** Detects UTF-16 from a byte-order mark, or from the zero bytes in the first two characters. */
function detectUtf16([first, second, third, fourth]: Uint8Array): string | undefined {
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0 && fourth === 0)) return "utf-16le";
  if ((first === 0xfe && second === 0xff) || (first === 0 && second !== 0 && third === 0)) return "utf-16be";
  return undefined;
}

/**
 * Returns the offset at which the UTF-16 part ends. Another shell may have appended single-byte lines to a file that
 * PowerShell wrote. Those lines follow the last zero byte, which belongs to the last UTF-16 line feed.
 */
function endOfUtf16(bytes: Uint8Array): number {
  const end = bytes.lastIndexOf(0) + 1;
  return end % 2 === 0 && bytes[end - 2] === LINE_FEED && bytes.at(-1) === LINE_FEED ? end : bytes.length;
}

function withAddedLinesInUtf8(bytes: Uint8Array): Uint8Array {
  const all = Buffer.from(bytes).toString("latin1");
  const recoded = all.replaceAll(ADDED_LINE, (line, end: string | undefined, at: number) => {
    // Leave an unterminated final line unchanged. The pattern matches it only so that the search does not rescan it from
    // every position.
    if (end === undefined) return line;
    const text = new TextDecoder("utf-16le").decode(Buffer.from(line, "latin1"));
    // An appended line is meant to be a separate line, even if the previous line was not terminated.
    const isBehindEnd = /\n\0?$/.test(all.slice(Math.max(0, at - 2), at));
    return Buffer.from(isBehindEnd ? text : `\n${text}`).toString("latin1");
  });
  return Buffer.from(recoded, "latin1");
}

function asUtf8(bytes: Uint8Array): string | undefined {
  return isUtf8(bytes) ? UTF_8.decode(bytes) : undefined;
}
