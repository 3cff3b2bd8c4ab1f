/**
 * Finds the names that a handler passes to `ctx.since` in its own source. Names in functions that the handler calls are not
 * found.
 */

const FIRST_PARAMETER = /^(?:async\s+)?([\w$]+)\s*=>|^[^(]*\(\s*([\w$]+)/;
const CALL = /(?<![\w$.])([\w$]+)\.since\(\s*(["'`])([^"'`\\$\n]{1,200})\2\s*\)/g;
const COMMENT = /^\s*\/\/.*$|^\s*\/\*[^]*?\*\//gm;

/** Removes comments that start at the beginning of a line. */
export function withoutComments(text: string): string {
  return text.replaceAll(COMMENT, "");
}

export function sinceNamesIn(run: (...args: never[]) => unknown): readonly string[] {
  const text = Function.prototype.toString.call(run);
  if (!text.includes(".since(")) return [];
  const [, bare, listed] = FIRST_PARAMETER.exec(text) ?? [];
  const calls = [...withoutComments(text).matchAll(CALL)];
  return [...new Set(calls.flatMap(([, on, , name = ""]) => (on === (bare ?? listed) ? [name] : [])))];
}
