/** From the address of the list to the request for it. */
import type { InvocationFilter, ListOptions } from "@holdfast/client";
import {
  INVOCATION_FILTERS,
  INVOCATION_SORTS,
  parseDuration,
  parseInstant,
  parseTagFilter,
  splitTag,
  tagTexts,
  SORT_DIRECTIONS,
  type FilterInfo,
  type FilterKind,
  type FilterName,
  type InvocationSort,
  type SortDirection,
  usualDirection,
} from "@holdfast/protocol";

/** As people write them: times may be relative, as on the command line, so that a kept link stays true. */
export type Filters = Readonly<Partial<Record<FilterName, string>>>;

export type ListQuery = {
  readonly filters: Filters;
  readonly sort: InvocationSort;
  readonly order: SortDirection;
  readonly cursor: string | undefined;
};

/** Filters with several values, separated by commas. */
const LISTS: ReadonlySet<FilterKind> = new Set(["texts", "statuses", "reasons"]);

/** Passes over what the list does not know, which an older link may have. */
export function readListQuery(query: Readonly<Record<string, string>>): ListQuery {
  const names = Object.keys(INVOCATION_FILTERS) as FilterName[];
  const filters: Partial<Record<FilterName, string>> = {};
  for (const name of names) if (query[name] !== undefined) filters[name] = query[name];
  const sort = INVOCATION_SORTS.find((each) => each === query["sort"]) ?? "created";
  return {
    filters,
    sort,
    order: SORT_DIRECTIONS.find((order) => order === query["order"]) ?? usualDirection(sort),
    cursor: query["cursor"],
  };
}

/** Only what is not the default, so that links stay short. */
export function writeListQuery({
  filters,
  sort,
  order,
  cursor,
}: ListQuery): Record<string, string | undefined> {
  return {
    ...filters,
    sort: sort === "created" ? undefined : sort,
    order: order === usualDirection(sort) ? undefined : order,
    cursor,
  };
}

export function filterOf(filters: Filters, now: number): InvocationFilter {
  const entries = Object.entries(filters) as Array<[FilterName, string]>;
  return Object.fromEntries(
    entries.map(([name, value]) => {
      const { kind } = INVOCATION_FILTERS[name];
      if (kind === "time") return [name, timeOf(value, now) ?? value];
      // The server refuses a tag without a name, and says why.
      if (kind === "tags") return [name, parseTagFilter(value) ?? { "": value }];
      return [name, LISTS.has(kind) ? value.split(",") : value];
    }),
  ) as InvocationFilter;
}

export function optionsOf({ filters, sort, order, cursor }: ListQuery, now: number): ListOptions {
  return { ...filterOf(filters, now), sort, order, ...(cursor === undefined ? {} : { cursor }) };
}

/** What is wrong with a value, if anything is. */
export function checkedFilter(name: FilterName, value: string, now: number): string | undefined {
  const { kind } = INVOCATION_FILTERS[name];
  if (value === "") return "Enter a value.";
  if (kind === "time" && timeOf(value, now) === undefined)
    return `"${value}" is no time: write 2h, or a date.`;
  if (kind === "tags" && !splitTag(value)?.[1]) return `"${value}" is no tag: write customer=ada.`;
  if (kind === "duration" && parseDuration(value) === undefined)
    return `"${value}" is no duration: write 5s, 2m or 1h.`;
  return undefined;
}

/** The words for `holdfast invocations list`. Undefined if it has none for this: it takes ids, or filters. */
export function cliWords({ filters, sort, order }: ListQuery): readonly string[] | undefined {
  const entries = Object.entries(filters) as Array<[FilterName, string]>;
  const ids = entries.filter(([name]) => optionOf(name) === undefined);
  if (ids.length > 0 && entries.length > 1) return undefined;
  return [
    "invocations",
    "list",
    ...entries.flatMap(([name, value]) => {
      const option = optionOf(name);
      if (option === undefined) return value.split(",");
      if (name === "tags") return tagTexts(parseTagFilter(value)).flatMap((tag) => [`--${option}`, tag]);
      return value.startsWith("-") ? [`--${option}=${value}`] : [`--${option}`, value];
    }),
    ...(sort === "created" ? [] : ["--sort", sort]),
    ...(order === usualDirection(sort) ? [] : ["--order", order]),
  ];
}

function optionOf(name: FilterName): string | undefined {
  const info: FilterInfo = INVOCATION_FILTERS[name];
  return info.option;
}

/** The path of the admin API. */
export function apiPath(query: ListQuery, now: number): string {
  const { filters, sort, order } = query;
  const filter = Object.entries({ ...filterOf(filters, now), tags: filters.tags })
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => [name, String(value)]);
  const given = Object.entries(writeListQuery({ filters: {}, sort, order, cursor: undefined })).filter(
    ([, value]) => value !== undefined,
  );
  const text = new URLSearchParams([...filter, ...given] as string[][]).toString();
  return `/invocations${text === "" ? "" : `?${text}`}`;
}

function timeOf(value: string, now: number): string | undefined {
  const ago = parseDuration(value);
  if (ago !== undefined) return new Date(now - ago).toISOString();
  const instant = parseInstant(value);
  return instant === undefined ? undefined : new Date(instant).toISOString();
}
