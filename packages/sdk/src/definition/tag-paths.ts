/**
 * Finds out which fields of the input a `tags` function picks, so that the engine can tag a call that has not had an attempt. The function
 * is called once with a stand-in for the input, which notes what is done with it.
 */
import { formatJsonPath, parseJsonPath, TAG_NAME, TAG_NAME_RULE, TAGS_MAX } from "@holdfast/protocol";

export type TagsFunction = (input: never) => unknown;

/** Undefined for the result of a method. */
type Path = readonly string[] | undefined;

/**
 * The path of each tag, or null if the function computes it. If it decides something by the input, no path is certain, and all are null.
 * Throws a TypeError for names that no tag can have.
 */
export function tagPathsOf(tags: TagsFunction, what: string): Record<string, string | null> {
  const probe = new Probe();
  let entries: Array<[string, unknown]>;
  try {
    entries = entriesOf(tags(probe.standIn([]) as never));
  } catch {
    // It needs a real input.
    return {};
  }
  const invalid = entries.find(([name]) => !TAG_NAME.test(name));
  if (invalid !== undefined)
    throw new TypeError(`"${invalid[0]}" cannot be the name of a tag of ${what}: use ${TAG_NAME_RULE}.`);
  if (entries.length > TAGS_MAX)
    throw new TypeError(`${what} has ${entries.length} tags, and the limit is ${TAGS_MAX}.`);
  const paths = entries.map(([name, value]) => [name, probe.pathOf(value)] as const);
  return Object.fromEntries(paths.map(([name, path]) => [name, probe.hasDecided ? null : path]));
}

/** The entries of what a `tags` function has returned. Throws if that is no plain object. */
export function entriesOf(returned: unknown): Array<[string, unknown]> {
  // Nobody awaits it, and its rejection must not end the process.
  if (returned instanceof Promise) returned.catch(() => {});
  else if (typeof returned === "object" && !Array.isArray(returned)) return Object.entries(returned ?? {});
  else if (returned === undefined) return [];
  throw new TypeError("it has to return an object at once, such as { customer: input.customer }");
}

/** Stands for a field that the function has made a text of. No real text has these characters. */
const markOf = (number: number): string => `\uffff${number}\uffff`;

class Probe {
  /** By stand-in, and by its mark. */
  readonly #paths = new Map<unknown, Path>();
  /** Fields that were read, and have not gone into anything so far. */
  readonly #unused = new Set<unknown>();
  #hasCompared = false;

  /** True if a field has gone into no tag: the function has looked at it. Call after `pathOf` of all tags. */
  get hasDecided(): boolean {
    return this.#hasCompared || this.#unused.size > 0;
  }

  pathOf(value: unknown): string | null {
    this.#unused.delete(value);
    const path = this.#paths.get(value);
    const text = path === undefined ? "" : formatJsonPath(path);
    return parseJsonPath(text) === undefined ? null : text;
  }

  standIn(path: Path): unknown {
    const used = <Result>(result: Result): Result => {
      this.#unused.delete(standIn);
      return result;
    };
    const mark = markOf(this.#paths.size);
    const asPrimitive = (hint: string): string => {
      this.#hasCompared ||= hint === "number";
      return used(mark);
    };
    const standIn: unknown = new Proxy(() => {}, {
      get: (_, name) => {
        if (typeof name === "symbol") return name === Symbol.toPrimitive ? asPrimitive : undefined;
        // Of a text or an array it is no field.
        return used(this.standIn(path === undefined || name === "length" ? undefined : [...path, name]));
      },
      apply: () => used(this.standIn(undefined)),
      has: () => (this.#hasCompared = true),
      ownKeys: () => {
        throw new TypeError("The fields of the input are not known");
      },
    });
    this.#paths.set(standIn, path).set(mark, path);
    if (path?.length !== 0) this.#unused.add(standIn);
    return standIn;
  }
}
