/** Parses `.env` files. Rejects a file rather than truncating or corrupting a value. */

import { lineNumber, normalizeNewlines, nulBytesError } from "./text-decoding.ts";

/** Slipway sets these for each instance. */
export const RESERVED_VARIABLES: readonly string[] = ["PORT", "HOST", "REGION", "DEPLOYMENT"];
export const VARIABLE_NAME_RULE =
  "A name must start with a letter or _, and contain only letters, digits and _.";

/**
 * A parse error, with the line number and the cause. The message never quotes the file, because any part of the file may be
 * a secret.
 */
export class EnvFileError extends Error {
  override readonly name = "EnvFileError";
}

interface ParsedValue {
  readonly value: string;
  readonly end: number;
}

const BLANKS_AND_COMMENTS = /(?:\s|#[^\n]*)*/y;
const ASSIGNMENT = /(?:export[^\S\n]+)?([A-Za-z_]\w*)[^\S\n]*=[^\S\n]*/y;
const END_OF_LINE = /[^\S\n]*(?:#[^\n]*)?(?:\n|$)/y;
const REST_OF_LINE = /[^\n]*/y;
const PEM_BLOCKS = /(?:\s*-----BEGIN [^\n]*\n(?:(?![^\n]*-----)[^\n]*\n)*\s*-----END [^\n-]*-----)+/y;
/** Matches Windows paths such as "C:\new" and "\\server\new", whose backslashes are not escapes. */
const WINDOWS_PATH = /"((?:[A-Za-z]:|\.{1,2}|\\\\[\w.-]+)\\(?![\\"])[^"\n]*)"/y;
const ESCAPES: Readonly<Record<string, string>> = { n: "\n", r: "\r", '"': '"', "\\": "\\" };

/**
 * Returns the variables of a file, in file order. If a name appears twice, the later value wins.
 *
 * @throws EnvFileError
 */
export function parseEnvFile(file: string): ReadonlyMap<string, string> {
  const text = normalizeNewlines(file).replaceAll(/\r+\n?/g, "\n");
  const zeroBytes = nulBytesError(text);
  if (zeroBytes !== undefined) throw new EnvFileError(`Line ${zeroBytes}`);
  const variables = new Map<string, string>();
  for (let at = 0; ;) {
    at += matchAt(BLANKS_AND_COMMENTS, text, at)?.[0].length ?? 0;
    if (at === text.length) return variables;
    const [assignment, name] = matchAt(ASSIGNMENT, text, at) ?? [];
    if (assignment === undefined || name === undefined)
      throw syntaxError(text, at, assignmentProblem(text, at));
    const { value, end } = readValue(text, at + assignment.length);
    if (value.includes("\uFFFD"))
      throw syntaxError(
        text,
        at,
        "has a character that was corrupted by an encoding conversion. Retype it, and save the file as UTF-8.",
      );
    variables.set(name, value);
    at = end;
  }
}

function assignmentProblem(text: string, at: number): string {
  const line = restOfLine(text, at);
  if (line.startsWith("-----")) return 'is part of a key without a name. Write NAME="-----BEGIN … -----".';
  if (/^"|^\w*[\t;,]/.test(line))
    return "is not in the form NAME=value. It looks like a spreadsheet row or JSON.";
  if (/^[^\s=:]+\s*=/.test(line)) return `has an invalid variable name. ${VARIABLE_NAME_RULE}`;
  return "is not in the form NAME=value. Start comments with #, and quote multiline values.";
}

function readValue(text: string, at: number): ParsedValue {
  const first = text.charAt(at);
  if (/["'`]/.test(first)) return readQuoted(text, at, first);
  const line = restOfLine(text, at);
  if (/^[“„‘].*[”“’]\s*(#.*)?$/.test(line))
    throw syntaxError(text, at, 'has typographic quotes. Use straight quotes (").');
  const json = readJson(text, at);
  if (json !== undefined && endsLine(text, json.end)) return json;
  if (/^[{[]\s*$|^\{\s*".*[,{[]\s*$/.test(line))
    throw syntaxError(text, at, "starts a JSON value that is invalid or incomplete.");
  if (line.startsWith("-----BEGIN ") && !line.includes("-----END ")) {
    const [value] = matchAt(PEM_BLOCKS, text, at) ?? [];
    if (value === undefined) throw syntaxError(text, at, "starts a key that has no -----END line.");
    return { value, end: at + value.length };
  }
  // As in a shell, # starts a comment only after whitespace. Passwords, colors and URLs may contain it.
  const value = (text.charAt(at - 1) + line).replace(/\s#.*/s, "").slice(1).trim();
  return { value, end: at + line.length };
}

function readQuoted(text: string, at: number, quote: string): ParsedValue {
  // Some tools wrap JSON in quotes without escaping the quotes inside it.
  const json = readJson(text, at + 1);
  if (json !== undefined && text[json.end] === quote && endsLine(text, json.end + 1))
    return { value: json.value, end: json.end + 1 };
  const [quotedPath, path] = matchAt(WINDOWS_PATH, text, at) ?? [];
  if (quotedPath !== undefined && path !== undefined && endsLine(text, at + quotedPath.length))
    return { value: path, end: at + quotedPath.length };
  const close = quote === '"' ? closingQuote(text, at) : text.indexOf(quote, at + 1);
  if (close === -1) throw syntaxError(text, at, `opens a quote (${quote}) that is never closed.`);
  if (!endsLine(text, close + 1)) {
    const cause = `has a value that continues after its closing quote on line ${lineNumber(text, close)}.`;
    throw syntaxError(
      text,
      at,
      `${cause} Add the missing quote, or escape quotes inside a double-quoted value as \\".`,
    );
  }
  const inside = text.slice(at + 1, close);
  return { value: quote === '"' ? unescaped(inside) : inside, end: close + 1 };
}

/** Resolves escape sequences. Inside JSON strings, "\n" must remain two characters. */
function unescaped(inside: string): string {
  const json = inside.replaceAll(/\\(["\\])/g, "$1");
  if (readJson(json, 0)?.end === json.length) return json;
  return inside.replaceAll(/\\(.)/g, (escape, character: string) => ESCAPES[character] ?? escape);
}

/** Offset of the double quote that closes the one at `at`, or -1. */
function closingQuote(text: string, at: number): number {
  for (let index = at + 1; index < text.length; index += text[index] === "\\" ? 2 : 1)
    if (text[index] === '"') return index;
  return -1;
}

/** Returns the JSON object or array that starts at `at`, verbatim. */
function readJson(text: string, at: number): ParsedValue | undefined {
  if (text[at] !== "{" && text[at] !== "[") return undefined;
  let depth = 0;
  for (let index = at; index < text.length; index++) {
    const character = text.charAt(index);
    if (character === '"') index = closingQuote(text, index);
    if (index === -1 || character === "=") return undefined;
    if ("{[".includes(character)) depth += 1;
    if ("}]".includes(character)) depth -= 1;
    if (depth > 0) continue;
    const value = text.slice(at, index + 1);
    return isJson(value) ? { value, end: index + 1 } : undefined;
  }
  return undefined;
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

function endsLine(text: string, at: number): boolean {
  return matchAt(END_OF_LINE, text, at) !== null;
}

function restOfLine(text: string, at: number): string {
  return matchAt(REST_OF_LINE, text, at)?.[0] ?? "";
}

function matchAt(sticky: RegExp, text: string, at: number): RegExpExecArray | null {
  sticky.lastIndex = at;
  return sticky.exec(text);
}

function syntaxError(text: string, at: number, cause: string): EnvFileError {
  return new EnvFileError(`Line ${lineNumber(text, at)} ${cause}`);
}
