/** Checks untrusted JSON for problems that `JSON.parse` accepts: duplicate keys, excessive depth, and too many keys. */

const SPACE = 0x20;
const QUOTE = 0x22;
const COMMA = 0x2c;
const COLON = 0x3a;
const BACKSLASH = 0x5c;
const OPEN_BRACKET = 0x5b;
const CLOSE_BRACKET = 0x5d;
const OPEN_BRACE = 0x7b;
const CLOSE_BRACE = 0x7d;

const strictDecoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: false });

/** Decodes UTF-8. Returns undefined for invalid bytes. Strips a leading byte order mark. */
export function tryDecodeUtf8(bytes: Uint8Array): string | undefined {
  try {
    return strictDecoder.decode(bytes);
  } catch {
    return undefined;
  }
}

/** The maximum number of keys in a document, across all of its objects. */
export const JSON_KEYS_MAX = 250_000;

/**
 * Returns the limit that `text` exceeds, if any: nesting deeper than `depthMax`, or the number of keys. Call it before
 * parsing, because five million brackets would block the thread for seconds. `text` need not be valid JSON.
 */
export function exceededJsonLimit(text: string, depthMax: number): "depth" | "keys" | undefined {
  // Each nesting level needs two characters, so a short string cannot exceed the depth limit.
  if (text.length <= 2 * depthMax) return undefined;
  let depth = 0;
  let keys = 0;
  for (let at = 0; at < text.length; at++) {
    switch (text.charCodeAt(at)) {
      case QUOTE:
        at = endOfString(text, at);
        break;
      case OPEN_BRACE:
      case OPEN_BRACKET:
        depth += 1;
        if (depth > depthMax) return "depth";
        break;
      case COLON:
        keys += 1;
        if (keys > JSON_KEYS_MAX) return "keys";
        break;
      case CLOSE_BRACE:
      case CLOSE_BRACKET:
        depth -= 1;
        break;
      default:
    }
  }
  return undefined;
}

/**
 * Counts the keys and values of a document without parsing it, which would take about a hundred bytes of memory for each
 * value. Also returns the text of the top-level `field`, or "". `text` need not be valid JSON.
 */
export function countJsonValues(
  text: string,
  field: string,
): { readonly values: number; readonly fieldText: string } {
  const name = JSON.stringify(field);
  let [values, depth, previous, stringAt, fieldFrom, fieldTo] = [1, 0, 0, 0, 0, 0];
  for (let at = 0; at < text.length; at++) {
    const unit = text.charCodeAt(at);
    if (unit <= SPACE) continue;
    const isClosing = unit === CLOSE_BRACE || unit === CLOSE_BRACKET;
    const isFirstMember = (previous === OPEN_BRACE || previous === OPEN_BRACKET) && !isClosing;
    if (isFirstMember || unit === COMMA || unit === COLON) values += 1;
    if (depth === 1 && unit === COLON && text.startsWith(name, stringAt)) fieldFrom = at + 1;
    if (depth === 1 && (isClosing || unit === COMMA) && fieldTo < fieldFrom) fieldTo = at;
    if (unit === OPEN_BRACE || unit === OPEN_BRACKET) depth += 1;
    else if (isClosing) depth -= 1;
    else if (unit === QUOTE) [stringAt, at] = [at, endOfString(text, at)];
    previous = unit;
  }
  return { values, fieldText: text.slice(fieldFrom, fieldTo) };
}

/** Returns true if the arrays and objects at one nesting level have at least `max` commas. `text` need not be valid JSON. */
export function exceedsJsonMembers(text: string, level: number, max: number): boolean {
  let [depth, commas] = [0, 0];
  for (let at = 0; at < text.length && commas < max; at++) {
    const unit = text.charCodeAt(at);
    if (unit === QUOTE) at = endOfString(text, at);
    else if (unit === OPEN_BRACE || unit === OPEN_BRACKET) depth += 1;
    else if (unit === CLOSE_BRACE || unit === CLOSE_BRACKET) depth -= 1;
    else if (unit === COMMA && depth === level) commas += 1;
  }
  return commas >= max;
}

/** Like `exceededJsonLimit`, but returns a phrase for an error message, such as "is nested deeper than …". */
export function jsonLimitReason(text: string, depthMax: number): string | undefined {
  switch (exceededJsonLimit(text, depthMax)) {
    case "depth":
      return `is nested deeper than ${depthMax} levels`;
    case "keys":
      return `has more than ${JSON_KEYS_MAX} keys`;
    case undefined:
      return undefined;
  }
}

/**
 * Reports the first key that occurs twice in an object or is "__proto__". The latter is allowed inside the top-level
 * `valueFields`. `text` must be valid JSON.
 */
export function findUnsafeKey(text: string, valueFields: readonly string[] = []): string | undefined {
  /** The keys seen so far in each enclosing object. The entry for an array is undefined. */
  const enclosing: Array<Set<string> | undefined> = [];
  let isKey = false;
  let isInValue = false;
  for (let at = 0; at < text.length; at++) {
    const unit = text.charCodeAt(at);
    if (unit === QUOTE) {
      const end = endOfString(text, at);
      if (isKey) {
        const key = JSON.parse(text.slice(at, end + 1)) as string;
        const keys = enclosing.at(-1);
        if (keys?.has(key) === true) return `the key "${key}" occurs twice in one object`;
        if (enclosing.length === 1) isInValue = valueFields.includes(key);
        if (key === "__proto__" && !isInValue) return `the key "__proto__" is not allowed`;
        keys?.add(key);
        isKey = false;
      }
      at = end;
    } else if (unit === OPEN_BRACE || unit === OPEN_BRACKET) {
      enclosing.push(unit === OPEN_BRACE ? new Set() : undefined);
      isKey = unit === OPEN_BRACE;
    } else if (unit === CLOSE_BRACE || unit === CLOSE_BRACKET) {
      enclosing.pop();
      isKey = false;
    } else if (unit === COMMA) {
      isKey = enclosing.at(-1) !== undefined;
    }
  }
  return undefined;
}

/**
 * Returns the index of the closing quote of the string that starts at `at`. Searches only for quotes, because long documents
 * consist mostly of strings.
 */
export function endOfString(text: string, at: number): number {
  for (let end = text.indexOf('"', at + 1); end !== -1; end = text.indexOf('"', end + 1)) {
    let backslashes = 0;
    while (text.charCodeAt(end - 1 - backslashes) === BACKSLASH) backslashes += 1;
    // Pairs of backslashes escape each other. An odd number escapes the quote.
    if (backslashes % 2 === 0) return end;
  }
  return text.length;
}
