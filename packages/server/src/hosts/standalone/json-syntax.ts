/** Locates a syntax error in JSON. The messages of `JSON.parse` can lack a position, and can quote a secret next to the error. */

const SPACE = /[ \t\r\n]*/y;
/** The longest valid beginning of a string, without its closing quote. */
const STRING_START = /"(?:[ !#-[\]-\uffff]+|\\["\\/bfnrt]|\\u[\da-fA-F]{4})*/y;
const SCALAR = /(?:true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?)(?![\w.+-])/y;

/** `line` and `column` start at 1. */
export type JsonSyntaxProblem = { readonly line: number; readonly column: number; readonly reason: string };

/** Returns the first error, or undefined for valid JSON. It is recursive, so limit the depth of `text` first. */
export function findJsonSyntaxProblem(text: string): JsonSyntaxProblem | undefined {
  const scanner = new SyntaxScanner(text);
  const reason = scanner.document();
  if (reason === undefined) return undefined;
  const isAtEnd = scanner.at === text.length;
  const lines = (isAtEnd ? text.trimEnd() : text.slice(0, scanner.at)).split(/\r\n?|\n/);
  return {
    line: lines.length,
    column: (lines.at(-1) ?? "").length + 1,
    reason: isAtEnd ? "the text ends too early" : reason,
  };
}

/** Each rule returns the reason for an error at `at`, or undefined once it has moved past its part of the text. */
class SyntaxScanner {
  at = 0;
  readonly #text: string;

  constructor(text: string) {
    this.#text = text;
  }

  document(): string | undefined {
    return this.#value() ?? (this.#peek() === undefined ? undefined : "expected nothing after the value");
  }

  #value(): string | undefined {
    if (this.#take("{")) return this.#members("}", () => this.#property());
    if (this.#take("[")) return this.#members("]", () => this.#value());
    if (this.#peek() === '"') return this.#string();
    return this.#skip(SCALAR) ? undefined : "expected a value, such as a number or a string in double quotes";
  }

  #members(closing: string, member: () => string | undefined): string | undefined {
    if (this.#take(closing)) return undefined;
    for (;;) {
      const reason = member();
      if (reason !== undefined || this.#take(closing)) return reason;
      const commaAt = this.at;
      if (!this.#take(",")) return `expected "," or "${closing}"`;
      if (this.#peek() !== closing) continue;
      this.at = commaAt;
      return "a trailing comma is not allowed";
    }
  }

  #property(): string | undefined {
    if (this.#peek() !== '"') return "expected a name in double quotes";
    return this.#string() ?? (this.#take(":") ? this.#value() : 'expected ":"');
  }

  #string(): string | undefined {
    this.#skip(STRING_START);
    const next = this.#text[this.at];
    if (next === "\\") return "invalid escape sequence; write a backslash as \\\\";
    if (next !== '"') return "a string is not closed, or contains a control character";
    this.at += 1;
    return undefined;
  }

  /** Skips whitespace, and returns the next character. */
  #peek(): string | undefined {
    this.#skip(SPACE);
    return this.#text[this.at];
  }

  #take(character: string): boolean {
    if (this.#peek() !== character) return false;
    this.at += 1;
    return true;
  }

  #skip(pattern: RegExp): boolean {
    pattern.lastIndex = this.at;
    if (!pattern.test(this.#text)) return false;
    this.at = pattern.lastIndex;
    return true;
  }
}
