import { createScanner, type ParseError, type ParseOptions, parse, printParseErrorCode } from "jsonc-parser";

import { lineNumber } from "./text-decoding.ts";

const DEPTH_MAX = 100;
const VALUES_MAX = 50_000;
const CLOSERS: Readonly<Record<string, string>> = { "[": "]", "{": "}" };

/** Common JSON mistakes, matched by the start of the offending text. */
const CAUSES = [
  [/^[“”„‘’']/, 'Use straight double quotes (")'],
  [/^[^\S \t\r\n]|^\u200B/, "There is an invisible character at that position, such as a non-breaking space"],
  [/^```/, "Remove the ``` lines around the copied example"],
  [/^\/[/*]/, "This file cannot contain comments"],
  [/^[}\]]/, "Check for a trailing comma before that position"],
  [/^"[^"\n]*\\[^"\\/bfnrt]/, "Escape each backslash with a second backslash"],
] as const;

/**
 * Returns a sentence that describes which limit a JSON text exceeds, or undefined if it exceeds none. Call this before
 * parsing, because parsers and `JSON.stringify` are recursive and validation time grows with the number of values. The text
 * may contain comments and syntax errors.
 */
export function jsonLimitError(text: string): string | undefined {
  const scanner = createScanner(text, true);
  const open: string[] = [];
  // Each value takes at most four tokens: a key, a colon, the value and a comma. Counting tokens instead of values also
  // limits input that is not valid JSON.
  for (let tokens = 0; scanner.getPosition() < text.length; tokens++) {
    scanner.scan();
    const first = text.charAt(scanner.getTokenOffset());
    const closer = CLOSERS[first];
    if (closer !== undefined) open.push(closer);
    else if (first === open.at(-1)) open.pop();
    if (open.length > DEPTH_MAX) return `The JSON is nested more than ${DEPTH_MAX} levels deep.`;
    if (tokens > 4 * VALUES_MAX)
      return `The JSON has more than ${VALUES_MAX.toLocaleString("en-US")} values.`;
  }
  return undefined;
}

/**
 * Returns where and why a text is invalid JSON, or undefined if it is valid. Never quotes the text, which may contain
 * secrets.
 */
export function jsonSyntaxError(text: string, options: ParseOptions): string | undefined {
  const exceeded = jsonLimitError(text);
  if (exceeded !== undefined) return exceeded;
  const errors: ParseError[] = [];
  parse(text, errors, options);
  const [first] = errors;
  if (first === undefined) return undefined;
  const { offset, error } = first;
  const column = offset - text.slice(0, offset).lastIndexOf("\n");
  const reason = printParseErrorCode(error)
    .replaceAll(/\B(?=[A-Z])/g, " ")
    .toLowerCase();
  const cause = CAUSES.find(([chunk]) => chunk.test(text.slice(offset)))?.[1];
  return `${reason} at line ${lineNumber(text, offset)}, column ${column}.${cause === undefined ? "" : ` ${cause}.`}`;
}
