/**
 * Tags are input fields, such as the customer, by which operators search for invocations. This file has the limits and the
 * JSON path handling that the SDK, the engine and the admin API share.
 */

/** Tag values by name. Use `getTag` for lookups, because "constructor" is a valid tag name. */
export type Tags = Readonly<Record<string, string>>;

export const TAG_NAME_PATTERN = /^[A-Za-z][\w.-]{0,63}$/;
export const TAG_NAME_HELP =
  'a letter followed by letters, digits, "_", "-" or ".", up to 64 characters in total';
/** The maximum number of tags from a handler, and also of operator-defined tags for one service. */
export const TAGS_MAX = 16;
/**
 * The maximum length of a tag value. Longer values are dropped, because truncation could make two different values, such as
 * customer names, identical.
 */
export const TAG_VALUE_LENGTH_MAX = 256;
const PATH_LENGTH_MAX = 500;

export function getTag(tags: Tags | undefined, name: string): string | undefined {
  return tags !== undefined && Object.hasOwn(tags, name) ? tags[name] : undefined;
}

export function hasTags(tags: Tags | undefined, requested: Tags): boolean {
  return Object.entries(requested).every(([name, value]) => getTag(tags, name) === value);
}

export function isTagValue(value: string): boolean {
  return value !== "" && value.length <= TAG_VALUE_LENGTH_MAX;
}

/** Formats each tag as "name=value", the form used in filters. */
export function formatTags(tags: Tags = {}): string[] {
  return Object.entries(tags).map(([name, value]) => `${name}=${value}`);
}

/** Splits "name=value". Returns undefined if the name is invalid or there is no "=". */
export function splitTag(text: string): readonly [name: string, value: string] | undefined {
  const at = text.indexOf("=");
  return at > 0 && TAG_NAME_PATTERN.test(text.slice(0, at))
    ? [text.slice(0, at), text.slice(at + 1)]
    : undefined;
}

/**
 * Formats tags for a query string, such as "customer=ada,region=eu". Commas and backslashes in values are escaped with a
 * backslash.
 */
export function formatTagFilter(tags: Tags): string {
  return formatTags(tags)
    .map((text) => text.replace(/[\\,]/g, "\\$&"))
    .join(",");
}

/** Parses a tag filter. Returns undefined if a part is not a tag, or if a name occurs twice. */
export function parseTagFilter(text: string): Tags | undefined {
  const parts = text.match(/(?:[^\\,]|\\.?)+/gs) ?? [];
  const tags = new Map(parts.map((part) => splitTag(part.replace(/\\([\\,])/g, "$1")) ?? ["", ""]));
  return tags.size === 0 || tags.size < parts.length || tags.has("") ? undefined : Object.fromEntries(tags);
}

/** Returns the tags to show as table columns: the three that occur in the most rows. */
export function pickTagColumns(rows: ReadonlyArray<{ readonly tags?: object }>): readonly string[] {
  const counts = new Map<string, number>();
  for (const { tags = {} } of rows)
    for (const name of Object.keys(tags)) counts.set(name, (counts.get(name) ?? 0) + 1);
  const sorted = [...counts].toSorted(([, a], [, b]) => b - a);
  return sorted.slice(0, 3).map(([name]) => name);
}

/** Field names, outermost first. A numeric name also matches an array index. */
export type JsonPath = readonly string[];

export const JSON_PATH_RULE_TEXT =
  'a JSON path to one field, such as $.customer.id, $.items[0].sku or $["e-mail address"]';

const PLAIN_FIELD = /^[A-Za-z_][\w-]*$/;
const INDEX = /^(?:0|[1-9]\d{0,8})$/;
const PART = /\.([^\s.[\]*'"?$@=]+)|\[(0|[1-9]\d{0,8})\]|\['([^'\\]*)'\]|\[("(?:[^"\\]|\\.)*")\]/y;

/**
 * Parses the subset of JSONPath that selects a single value. The leading "$." is optional. Returns undefined for anything
 * else.
 */
export function parseJsonPath(input: string): JsonPath | undefined {
  if (input === "" || input.length > PATH_LENGTH_MAX) return undefined;
  const text = input.startsWith("$") ? input.slice(1) : /^[.[]/.test(input) ? input : `.${input}`;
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

/** A tag that an operator has defined by a JSON path. It persists across deployments. */
export type TagJsonPath = {
  readonly service: string;
  /** If absent, the tag applies to all handlers of the service. */
  readonly handler?: string;
  readonly name: string;
  /** The JSON path, in the format of `formatJsonPath`. */
  readonly path: string;
};

/** An item of `GET /tags`. It describes where new invocations get a tag from. */
export type TagPathInfo = Omit<TagJsonPath, "path"> & {
  /** Absent if the handler computes the tag. An invocation then gets the tag at its first attempt. */
  readonly path?: string;
  readonly setBy: "handler" | "operator";
};

/** How many invocations have each value of a tag. */
export type TagValueDistribution = {
  readonly distinct: number;
  /** The most frequent values, in descending order. */
  readonly top: ReadonlyArray<{ readonly value: string; readonly count: number }>;
};
