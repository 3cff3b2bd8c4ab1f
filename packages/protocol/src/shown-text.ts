/**
 * Makes text from callers safe for terminals and logs. A control character in a key, message or name could move the cursor,
 * change colours, hide what follows, or forge a line of the log. It is shown as an escape instead.
 */

const UNSAFE = /[\p{Cc}\p{Bidi_Control}\u200b\u2028\u2029\ufeff]/gu;
const UNSAFE_BUT_NEWLINE = /(?!\n)[\p{Cc}\p{Bidi_Control}\u200b\u2028\u2029\ufeff]/gu;

/**
 * The beginning of a text that is longer than `lengthMax`, with its length. The result is a text of its own: a slice would keep the whole
 * in memory.
 */
export function shortText(text: string, lengthMax: number): string {
  if (text.length <= lengthMax) return text;
  // Repairs a surrogate pair that was cut in two, which could not be encoded.
  return [text.slice(0, lengthMax).toWellFormed(), "… (", text.length, " characters)"].join("");
}

export function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** For one line: escapes every control character, line breaks included. */
export function shownLine(text: string): string {
  return text.replace(UNSAFE, escapeCharacter);
}

/** For a message of several lines where there is room for one. */
export function inOneLine(text: string): string {
  return shownLine(text.trim().replaceAll(/\s+/g, " "));
}

/** For several lines: escapes every control character except line breaks. */
export function shownLines(text: string): string {
  return text.replace(UNSAFE_BUT_NEWLINE, escapeCharacter);
}

function escapeCharacter(character: string): string {
  if (character === "\n") return "\\n";
  if (character === "\r") return "\\r";
  if (character === "\t") return "\\t";
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
}
