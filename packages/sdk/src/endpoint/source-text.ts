/** Patterns for the source text of handlers. They approximate JavaScript's syntax, so that the SDK needs no parser. */

export const LITERAL_OR_COMMENT: RegExp =
  /"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'|`(?:[^`\\]|\\[^])*`|\/\*[^]*?\*\/|(?<!\\)\/\/.*/g;
const PLACEHOLDER = /\$\{[^}]*/g;
/** A variable and the fields that follow it, such as `order.address?.zip` or `this.#id`. */
const REFERENCE = /(?<![\p{L}\d_$#]|[^.]\.)[\p{L}_$][\p{L}\d_$]*(?:\??\.#?[\p{L}_$][\p{L}\d_$]*)*/gu;

export function textOf(fn: unknown): string {
  return Function.prototype.toString.call(fn);
}

/** Returns each distinct reference in the source of a function, as the variable name followed by its fields. */
export function referencesIn(fn: unknown): string[][] {
  const code = textOf(fn).replaceAll(LITERAL_OR_COMMENT, (literal) =>
    literal.startsWith("`") ? ` ${literal.match(PLACEHOLDER)?.join(" ") ?? ""} ` : " ",
  );
  return Array.from(new Set(code.match(REFERENCE)), (reference) => reference.split(/\??\./));
}
