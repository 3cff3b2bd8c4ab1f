/** Finds and replaces the numbers in JSON text without parsing it. */

/** Matches an integer with enough digits to be beyond 2^53. */
export const LONG_INTEGER: RegExp = /^-?[1-9]\d{15,}$/;

export function bigintJson(digits: string): string {
  return `{"$bigint":"${digits}"}`;
}

/** Replaces each integer beyond `Number.MAX_SAFE_INTEGER` that has neither a fraction nor an exponent. */
export function replaceUnsafeIntegers(
  text: string,
  replace: (digits: string) => string = bigintJson,
): string {
  if (!/\d{16}/.test(text)) return text;
  return replaceNumbers(text, (source) => (isUnsafeInteger(source) ? replace(source) : undefined));
}

export function isUnsafeInteger(source: string): boolean {
  return LONG_INTEGER.test(source) && !Number.isSafeInteger(Number(source));
}

/** `replace` returns undefined to keep a number. */
export function replaceNumbers(
  text: string,
  replace: (source: string, index: number) => string | undefined,
): string {
  let [result, end] = ["", 0];
  for (const { 0: source, index } of scanNumbers(text)) {
    const replacement = replace(source, index);
    if (replacement === undefined) continue;
    result += text.slice(end, index) + replacement;
    end = index + source.length;
  }
  return result + text.slice(end);
}

export function* scanNumbers(text: string): Generator<RegExpExecArray> {
  const token = /"|-?\d[\d.eE+-]*/g;
  for (let match; (match = token.exec(text)) !== null;) {
    if (match[0] === '"') token.lastIndex = endOfString(text, match.index);
    else yield match;
  }
}

/** Returns the index after the string that starts at `start`. A regular expression would overflow the stack on a long one. */
export function endOfString(text: string, start: number): number {
  for (let end = text.indexOf('"', start + 1); end !== -1; end = text.indexOf('"', end + 1)) {
    let backslashes = 0;
    while (text[end - backslashes - 1] === "\\") backslashes++;
    if (backslashes % 2 === 0) return end + 1;
  }
  return text.length;
}
