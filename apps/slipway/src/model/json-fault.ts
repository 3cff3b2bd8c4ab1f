import { type ParseError, type ParseOptions, parse, printParseErrorCode } from "jsonc-parser";

import { lineAt } from "./user-text.ts";

/** What people write where JSON wants something else, by how the faulty piece begins. */
const CAUSES = [
  [/^[“”„‘’']/, 'Only straight double quotes (") count'],
  [/^[^\S \t\r\n]|^\u200B/, "An invisible character stands there, such as a no-break space"],
  [/^```/, "The lines with ``` around a copied example do not belong to it"],
  [/^\/[/*]/, "This file cannot have comments"],
  [/^[}\]]/, "A comma before it may be one too many"],
  [/^"[^"\n]*\\[^"\\/bfnrt]/, "A backslash has to be written twice"],
] as const;

/** Says where and why a text is not JSON, and quotes none of it, because it may have secrets. Undefined if it is JSON. */
export function jsonFault(text: string, options: ParseOptions): string | undefined {
  const errors: ParseError[] = [];
  parse(text, errors, options);
  const [first] = errors;
  if (first === undefined) return undefined;
  const { offset, error } = first;
  const column = offset - text.slice(0, offset).lastIndexOf("\n");
  const reason = printParseErrorCode(error)
    .replaceAll(/\B(?=[A-Z])/g, " ")
    .toLowerCase();
  const cause = CAUSES.find(([piece]) => piece.test(text.slice(offset)))?.[1];
  return `${reason} in line ${lineAt(text, offset)}, column ${column}.${cause === undefined ? "" : ` ${cause}.`}`;
}
