/**
 * Tags: fields of an input by which people find invocations, such as the customer. The SDK, the engine and the admin API share
 * their limits, and the JSON paths that say where in an input they are.
 */

/** Values by name. Look a name up with `tagOf`: "constructor" is a valid one. */
export type Tags = Readonly<Record<string, string>>;

export const TAG_NAME = /^[A-Za-z][\w.-]{0,63}$/;
export const TAG_NAME_RULE = 'a letter, then letters, digits, "_", "-" or ".", up to 64 characters in all';
/** Most tags that a handler gives, and most that operators set for one service. */
export const TAGS_MAX = 16;
/** A longer value is left out. If it were cut, two customers could become one. */
export const TAG_LENGTH_MAX = 256;
const PATH_LENGTH_MAX = 500;

export function tagOf(tags: Tags | undefined, name: string): string | undefined {
  return tags !== undefined && Object.hasOwn(tags, name) ? tags[name] : undefined;
}

export function hasTags(tags: Tags | undefined, wanted: Tags): boolean {
  return Object.entries(wanted).every(([name, value]) => tagOf(tags, name) === value);
}

export function isTagValue(value: string): boolean {
  return value !== "" && value.length <= TAG_LENGTH_MAX;
}

/** Each as "name=value", the form of filters. */
export function tagTexts(tags: Tags = {}): string[] {
  return Object.entries(tags).map(([name, value]) => `${name}=${value}`);
}

/** Name and value of "name=value"; undefined if it has no valid name, or no "=". */
export function splitTag(text: string): readonly [name: string, value: string] | undefined {
  const at = text.indexOf("=");
  return at > 0 && TAG_NAME.test(text.slice(0, at)) ? [text.slice(0, at), text.slice(at + 1)] : undefined;
}

/** Tags in a query: "customer=ada,region=eu". A backslash goes before each comma and backslash of a value. */
export function formatTagFilter(tags: Tags): string {
  return tagTexts(tags)
    .map((text) => text.replace(/[\\,]/g, "\\$&"))
    .join(",");
}

/** Undefined if a part is no tag, or a name comes twice. */
export function parseTagFilter(text: string): Tags | undefined {
  const parts = text.match(/(?:[^\\,]|\\.?)+/gs) ?? [];
  const tags = new Map(parts.map((part) => splitTag(part.replace(/\\([\\,])/g, "$1")) ?? ["", ""]));
  return tags.size === 0 || tags.size < parts.length || tags.has("") ? undefined : Object.fromEntries(tags);
}

/** The names for which a table has columns: the three that most of its rows have. */
export function tagColumns(rows: ReadonlyArray<{ readonly tags?: object }>): readonly string[] {
  const counts = new Map<string, number>();
  for (const { tags = {} } of rows)
    for (const name of Object.keys(tags)) counts.set(name, (counts.get(name) ?? 0) + 1);
  const sorted = [...counts].toSorted(([, a], [, b]) => b - a);
  return sorted.slice(0, 3).map(([name]) => name);
}

/** Names of fields, from the outside in. A number among them also means a place in an array. */
export type JsonPath = readonly string[];

export const JSON_PATH_RULE =
  'a JSON path to one field, such as $.customer.id, $.items[0].sku or $["e-mail address"]';

const PLAIN_FIELD = /^[A-Za-z_][\w-]*$/;
const INDEX = /^(?:0|[1-9]\d{0,8})$/;
const PART = /\.([^\s.[\]*'"?$@=]+)|\[(0|[1-9]\d{0,8})\]|\['([^'\\]*)'\]|\[("(?:[^"\\]|\\.)*")\]/y;

/** Reads the part of JSONPath that names one value. The "$." in front may be left out. Undefined for anything else. */
export function parseJsonPath(given: string): JsonPath | undefined {
  if (given === "" || given.length > PATH_LENGTH_MAX) return undefined;
  const text = given.startsWith("$") ? given.slice(1) : /^[.[]/.test(given) ? given : `.${given}`;
  const path: string[] = [];
  for (PART.lastIndex = 0; PART.lastIndex < text.length;) {
    const [all, field, index, quoted, json] = PART.exec(text) ?? [];
    if (all === undefined) return undefined;
    try {
      path.push(field ?? index ?? quoted ?? (JSON.parse(json ?? "") as string));
    } catch {
      return undefined;
    }
  }
  return path;
}

export function formatJsonPath(path: JsonPath): string {
  const parts = path.map((part) =>
    PLAIN_FIELD.test(part) ? `.${part}` : `[${INDEX.test(part) ? part : JSON.stringify(part)}]`,
  );
  return `$${parts.join("")}`;
}

/** A tag that an operator has set. It outlives deployments. */
export type TagPath = {
  readonly service: string;
  /** Absent: all handlers of the service. */
  readonly handler?: string;
  readonly name: string;
  /** As `formatJsonPath` writes it. */
  readonly path: string;
};

/** `GET /tags`: where a tag of new invocations comes from. */
export type TagInfo = Omit<TagPath, "path"> & {
  /** Absent if the handler computes it: then an invocation has it from its first attempt on. */
  readonly path?: string;
  readonly setBy: "handler" | "operator";
};

/** How many invocations have each value of a tag. */
export type TagValues = {
  /** Number of different values. */
  readonly distinct: number;
  /** The most frequent ones, in that order. */
  readonly top: ReadonlyArray<{ readonly value: string; readonly count: number }>;
};
