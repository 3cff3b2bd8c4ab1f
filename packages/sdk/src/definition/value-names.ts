/**
 * Finds the variables and fields to which a handler assigns the results of `ctx.uuid`, `ctx.random` and `ctx.awakeable` in its own
 * text. Calls in functions that it calls are not found.
 */
import { contextParameterOf, withoutComments } from "./since-names.ts";

/** The methods of `ctx` whose result depends on the number of earlier calls. */
export type Generator = "uuid" | "random" | "awakeable";

/** For each method that the text calls at least twice: a name for each call, in text order. Empty for a call without a name. */
export type ValueNames = ReadonlyMap<Generator, readonly string[]>;

const CALL = /(?<![\w$.])([\w$]+)\.(uuid|random|awakeable)\s*\(/g;
/** The last `name =`, `name:` or destructuring pattern of the statement that the text ends in. */
const TARGET = /([\w$]+|\{[^{}]*\}|\[[^[\]]*\])\s*(?:=(?![=>])|:)\s*[^\n;=:]*$/;
/** Characters before a call in which its target is searched. */
const LOOK_BACK = 200;
/** A shorter name for `ctx` indicates minified code, whose names can change places from one build to the next. */
const PARAMETER_LENGTH_MIN = 3;

export function valueNamesIn(run: (...args: never[]) => unknown): ValueNames {
  const text = withoutComments(Function.prototype.toString.call(run));
  const context = contextParameterOf(text) ?? "";
  const targets = new Map<Generator, string[]>();
  for (const { 1: on, 2: method, index } of context.length < PARAMETER_LENGTH_MIN
    ? []
    : text.matchAll(CALL)) {
    if (on !== context) continue;
    const target = TARGET.exec(text.slice(Math.max(0, index - LOOK_BACK), index))?.[1] ?? "";
    targets.set(method as Generator, [
      ...(targets.get(method as Generator) ?? []),
      target.replace(/\s/g, ""),
    ]);
  }
  return new Map(
    [...targets].flatMap(([method, all]) => (all.length < 2 ? [] : [[method, all.map(nameOf)]])),
  );
}

/** In `[a, b] = [ctx.uuid(), ctx.uuid()]`, each call has the name at its position. */
function nameOf(target: string, index: number, targets: readonly string[]): string {
  if (!target.startsWith("[")) return target;
  return target.slice(1, -1).split(",")[index - targets.indexOf(target)] ?? "";
}

/**
 * A name whose call has changed places with another one, if there is one. A new name at an old place is a rename.
 *
 * @param calls Number of calls that the invocation has made. If it has made all that are listed, each name must keep its position.
 */
export function movedName(
  before: readonly string[],
  now: readonly string[],
  calls: number,
): string | undefined {
  const isUnique = (names: readonly string[], name: string): boolean =>
    names.includes(name) && names.indexOf(name) === names.lastIndexOf(name);
  const isKept = (name: string): boolean => name !== "" && isUnique(before, name) && isUnique(now, name);
  const isPositional = before.length === calls && now.length === calls;
  const [old, fresh] = isPositional ? [before, now] : [before.filter(isKept), now.filter(isKept)];
  return old.find((name, index) => isKept(name) && fresh[index] !== name);
}
