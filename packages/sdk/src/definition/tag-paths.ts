/**
 * Determines which input fields a `tags` function selects, so that the engine can tag a call before its first attempt. The
 * function is called once with a proxy for the input, which records how it is used.
 */
import { formatJsonPath, parseJsonPath, TAG_NAME_PATTERN, TAG_NAME_HELP, TAGS_MAX } from "@holdfast/protocol";

export type TagsFunction = (input: never) => unknown;

/** The path of an input field. Undefined for the result of a method call. */
type Path = readonly string[] | undefined;

/**
 * Returns the path of each tag, or null for a computed tag. If the function branches on the input, no path is certain, so
 * all are null. Throws a TypeError for an invalid tag name.
 */
export function inferTagPaths(tags: TagsFunction, what: string): Record<string, string | null> {
  const probe = new Probe();
  let entries: Array<[string, unknown]>;
  try {
    entries = requireTagEntries(tags(probe.standIn([]) as never));
  } catch {
    // The function does not work with a proxy, so its paths cannot be determined.
    return {};
  }
  const invalid = entries.find(([name]) => !TAG_NAME_PATTERN.test(name));
  if (invalid !== undefined)
    throw new TypeError(`Invalid tag name "${invalid[0]}" in ${what}: use ${TAG_NAME_HELP}.`);
  if (entries.length > TAGS_MAX)
    throw new TypeError(`${what} has ${entries.length} tags, but the limit is ${TAGS_MAX}.`);
  const paths = entries.map(([name, value]) => [name, probe.pathOf(value)] as const);
  return Object.fromEntries(paths.map(([name, path]) => [name, probe.hasDecided ? null : path]));
}

/** Returns the entries of a `tags` function's result. Throws if the result is not a plain object. */
export function requireTagEntries(returned: unknown): Array<[string, unknown]> {
  // The promise is never awaited, and its rejection must not crash the process.
  if (returned instanceof Promise) returned.catch(() => {});
  else if (typeof returned === "object" && !Array.isArray(returned)) return Object.entries(returned ?? {});
  else if (returned === undefined) return [];
  throw new TypeError(
    "the function must synchronously return an object, such as { customer: input.customer }",
  );
}

/** Returns the placeholder for a field that the `tags` function converted to a string. Real strings do not contain U+FFFF. */
const markOf = (number: number): string => `\uffff${number}\uffff`;

class Probe {
  /** Paths, keyed by both the proxy and its placeholder string. */
  readonly #paths = new Map<unknown, Path>();
  /** Fields that were read but have not been used in any value yet. */
  readonly #unused = new Set<unknown>();
  #hasCompared = false;

  /**
   * True if the `tags` function may have branched on the input, because it compared a field or read a field that no tag
   * uses. Read this after calling `pathOf` for all tags.
   */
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
        // The `length` of a string or an array is not a field.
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
