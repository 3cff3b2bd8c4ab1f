/** Makes text of the bytes that people bring, whichever editor or shell has saved them. */

import { isUtf8 } from "node:buffer";

export interface UserText {
  /** Without a byte-order mark. Line ends are as they were. */
  readonly text: string;
  /** The first line, from 1, that was not Unicode and has been taken for Windows-1252. */
  readonly guessedLine?: number;
}

const LINE_FEED = 0x0a;
const UTF_8 = new TextDecoder("utf-8");
/** Bytes 0x80 to 0x9F, in which Windows-1252 differs from Latin-1. Not every Node's `TextDecoder` knows that. */
const WINDOWS_1252 = "€\x81‚ƒ„…†‡ˆ‰Š‹Œ\x8DŽ\x8F\x90‘’“”•–—˜™š›œ\x9DžŸ";
/** A line in UTF-16 among others, with one character for each byte. PowerShell's `>>` adds such lines, whatever the file is in. */
const ADDED_LINE = /(?:\xFF\xFE)?(?=[^\0]\0[^\0]\0)(?:..)*?(?:(\n\0)|.?$)/gs;

/** Takes UTF-8 and UTF-16, with a byte-order mark or without. Each line that is neither is taken for Windows-1252. */
export function decodeText(bytes: Uint8Array): UserText {
  const wide = utf16Of(bytes);
  if (wide !== undefined) {
    const end = endOfUtf16(bytes);
    const text = new TextDecoder(wide).decode(bytes.subarray(0, end));
    const { text: added, guessedLine } = decodeText(bytes.subarray(end));
    if (guessedLine === undefined) return { text: text + added };
    return { text: text + added, guessedLine: lineAt(text, text.length) - 1 + guessedLine };
  }
  return decodeNarrow(bytes.includes(0) ? withAddedLinesInUtf8(bytes) : bytes);
}

function decodeNarrow(bytes: Uint8Array): UserText {
  const whole = asUtf8(bytes);
  if (whole !== undefined) return { text: whole };
  // Line by line, because another editor may have added to the file.
  const lines: string[] = [];
  let guessedLine = 0;
  for (let start = 0; start < bytes.length;) {
    const end = bytes.indexOf(LINE_FEED, start) + 1 || bytes.length;
    const line = bytes.subarray(start, end);
    const text = asUtf8(line);
    lines.push(text ?? Array.from(line, windowsCharacter).join(""));
    if (text === undefined) guessedLine ||= lines.length;
    start = end;
  }
  return { text: lines.join(""), guessedLine };
}

/**
 * Ends every line with a line feed. Drops the byte-order marks of files that were joined, and the Ctrl-Z with which DOS ends a file.
 * A second carriage return stays unless all lines have it: the `.gitignore` of many Macs names the file "Icon\r".
 */
export function plainLines(text: string): string {
  const lineEnd = /(?<!\r\r)\n/.test(text) ? /(?<!\r)\r\n/g : /\r\r\n|\r/g;
  const lines = text.replaceAll(lineEnd, "\n").replaceAll(/^\uFEFF+/gm, "");
  return lines.endsWith("\x1A") ? lines.slice(0, -1) : lines;
}

/** Says where a text has zero bytes, to follow the word "line". Undefined if it has none. */
export function zeroBytesFault(text: string): string | undefined {
  if (!text.includes("\0")) return undefined;
  return `${lineAt(text, text.indexOf("\0"))} has zero bytes, as when PowerShell adds to a file. Save all of it as UTF-8.`;
}

/** Number of the line, from 1, that the character at this offset is in. */
export function lineAt(text: string, offset: number): number {
  return text.slice(0, offset).split("\n").length;
}

/** Without a mark, UTF-16 shows in the zero bytes of its first two characters. */
function utf16Of([first, second, third, fourth]: Uint8Array): string | undefined {
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0 && fourth === 0)) return "utf-16le";
  if ((first === 0xfe && second === 0xff) || (first === 0 && second !== 0 && third === 0)) return "utf-16be";
  return undefined;
}

/** Another shell may have added lines to a file of PowerShell's. They stand behind the last zero byte, which is then that of a line feed. */
function endOfUtf16(bytes: Uint8Array): number {
  const end = bytes.lastIndexOf(0) + 1;
  return end % 2 === 0 && bytes[end - 2] === LINE_FEED && bytes.at(-1) === LINE_FEED ? end : bytes.length;
}

function withAddedLinesInUtf8(bytes: Uint8Array): Uint8Array {
  const all = Buffer.from(bytes).toString("latin1");
  const recoded = all.replaceAll(ADDED_LINE, (line, end: string | undefined, at: number) => {
    // The pattern also matches an unterminated rest. Otherwise the search would scan that rest again from every position.
    if (end === undefined) return line;
    const text = new TextDecoder("utf-16le").decode(Buffer.from(line, "latin1"));
    // Whoever adds a line means one of its own, also where the last one had no end.
    const isBehindEnd = /\n\0?$/.test(all.slice(Math.max(0, at - 2), at));
    return Buffer.from(isBehindEnd ? text : `\n${text}`).toString("latin1");
  });
  return Buffer.from(recoded, "latin1");
}

function asUtf8(bytes: Uint8Array): string | undefined {
  return isUtf8(bytes) ? UTF_8.decode(bytes) : undefined;
}

function windowsCharacter(byte: number): string {
  return WINDOWS_1252[byte - 0x80] ?? String.fromCodePoint(byte);
}
