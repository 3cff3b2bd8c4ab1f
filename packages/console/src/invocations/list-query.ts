/** Converts between the list's URL and its API request. */
import type { InvocationFilter, ListOptions } from "@holdfast/client";
import {
  INVOCATION_FILTERS,
  INVOCATION_SORTS,
  parseDuration,
  parseTagFilter,
  splitTag,
  formatTags,
  SORT_DIRECTIONS,
  type InvocationFilterSpec,
  type FilterType,
  type CallFilterName,
  type InvocationSort,
  type SortDirection,
  defaultSortDirection,
} from "@holdfast/protocol";

import { parseTime } from "../components/parse-time.ts";

/** Filter values as the user typed them. Times may be relative, as in the CLI, so that a saved link stays current. */
export type CallListFilters = Readonly<Partial<Record<CallFilterName, string>>>;

export type CallListQuery = {
  readonly filters: CallListFilters;
  readonly sort: InvocationSort;
  readonly order: SortDirection;
  readonly cursor: string | undefined;
};

/** The filter kinds that take comma-separated values. */
const LISTS: ReadonlySet<FilterType> = new Set(["texts", "statuses", "reasons"]);

/** Parses the URL query. Ignores unknown parameters, which an older link may contain. */
export function readInvocationListQuery(query: Readonly<Record<string, string>>): CallListQuery {
  const names = Object.keys(INVOCATION_FILTERS) as CallFilterName[];
  const filters: Partial<Record<CallFilterName, string>> = {};
  for (const name of names) if (query[name] !== undefined) filters[name] = query[name];
  const sort = INVOCATION_SORTS.find((each) => each === query["sort"]) ?? "created";
  return {
    filters,
    sort,
    order: SORT_DIRECTIONS.find((order) => order === query["order"]) ?? defaultSortDirection(sort),
    cursor: query["cursor"],
  };
}

/** Builds the URL query. Omits default values, so that links stay short. */
export function callListUrlQuery({
  filters,
  sort,
  order,
  cursor,
}: CallListQuery): Record<string, string | undefined> {
  return {
    ...filters,
    sort: sort === "created" ? undefined : sort,
    order: order === defaultSortDirection(sort) ? undefined : order,
    cursor,
  };
}

export function toApiCallFilter(filters: CallListFilters, now: number): InvocationFilter {
  const entries = Object.entries(filters) as Array<[CallFilterName, string]>;
  return Object.fromEntries(
    entries.map(([name, value]) => {
      const { kind } = INVOCATION_FILTERS[name];
      if (kind === "time") return [name, parseTime(value, now) ?? value];
      // Send an invalid tag filter as a nameless tag, which the server rejects with an explanation.
      if (kind === "tags") return [name, parseTagFilter(value) ?? { "": value }];
      return [name, LISTS.has(kind) ? value.split(",") : value];
    }),
  ) as InvocationFilter;
}

export function toCallListOptions({ filters, sort, order, cursor }: CallListQuery, now: number): ListOptions {
  return { ...toApiCallFilter(filters, now), sort, order, ...(cursor === undefined ? {} : { cursor }) };
}

/** Returns the validation message for a filter value, or undefined if the value is valid. */
export function validateCallFilter(name: CallFilterName, value: string, now: number): string | undefined {
  const { kind } = INVOCATION_FILTERS[name];
  if (value === "") return "Enter a value.";
  if (kind === "time" && parseTime(value, now) === undefined)
    return `"${value}" is not a valid time. Enter a duration such as 2h, or a date.`;
  if (kind === "tags" && !splitTag(value)?.[1])
    return `"${value}" is not a valid tag. Use the form customer=ada.`;
  if (kind === "duration" && parseDuration(value) === undefined)
    return `"${value}" is not a valid duration. Enter a value such as 5s, 2m or 1h.`;
  return undefined;
}

/**
 * Returns the arguments of the equivalent `holdfast invocations list` command. Returns undefined if the query combines ids
 * with other filters, which the command does not support.
 */
export function callListCliArgs({ filters, sort, order }: CallListQuery): readonly string[] | undefined {
  const entries = Object.entries(filters) as Array<[CallFilterName, string]>;
  const ids = entries.filter(([name]) => optionName(name) === undefined);
  if (ids.length > 0 && entries.length > 1) return undefined;
  return [
    "invocations",
    "list",
    ...entries.flatMap(([name, value]) => {
      const option = optionName(name);
      if (option === undefined) return value.split(",");
      if (name === "tags") return formatTags(parseTagFilter(value)).flatMap((tag) => [`--${option}`, tag]);
      return value.startsWith("-") ? [`--${option}=${value}`] : [`--${option}`, value];
    }),
    ...(sort === "created" ? [] : ["--sort", sort]),
    ...(order === defaultSortDirection(sort) ? [] : ["--order", order]),
  ];
}

function optionName(name: CallFilterName): string | undefined {
  const info: InvocationFilterSpec = INVOCATION_FILTERS[name];
  return info.option;
}

export function toInvocationListApiPath(query: CallListQuery, now: number): string {
  const { filters, sort, order } = query;
  const filter = Object.entries({ ...toApiCallFilter(filters, now), tags: filters.tags })
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => [name, String(value)]);
  const provided = Object.entries(callListUrlQuery({ filters: {}, sort, order, cursor: undefined })).filter(
    ([, value]) => value !== undefined,
  );
  const text = new URLSearchParams([...filter, ...provided] as string[][]).toString();
  return `/invocations${text === "" ? "" : `?${text}`}`;
}
