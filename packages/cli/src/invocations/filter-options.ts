/** The options that select invocations, derived from `INVOCATION_FILTERS`. */
import {
  INVOCATION_FILTERS,
  WAIT_REASONS,
  INVOCATION_STATUSES,
  parseDuration,
  parseInstant,
  type InvocationFilterSpec,
  type FilterType,
  type InvocationFilter,
} from "@holdfast/protocol";

import { usageError } from "../cli-error.ts";
import type { CliOptionSpecs, OptionValues } from "../command.ts";
import { readDuration } from "../shared/option-parsers.ts";
import { parseTagArguments } from "../shared/tags.ts";

type Filters = typeof INVOCATION_FILTERS;
type FilterOptions = {
  readonly [
    Name in keyof Filters as Filters[Name] extends { readonly option: infer Option extends string }
      ? Option
      : never
  ]: {
    readonly type: "string";
    readonly value: string;
    readonly help: string;
    readonly multiple: Filters[Name]["kind"] extends "statuses" | "reasons" | "tags" ? true : false;
  };
};

const withOption = Object.entries<InvocationFilterSpec>(INVOCATION_FILTERS).flatMap(([name, filter]) => {
  const { option, kind, value = "", help = "" } = filter;
  return option === undefined ? [] : [{ name, option, kind, value, help }];
});

export const callFilterFlags = Object.fromEntries(
  withOption.map(({ option, kind, value, help }) => [
    option,
    { type: "string", value, help, multiple: ["statuses", "reasons", "tags"].includes(kind) },
  ]),
) as unknown as FilterOptions satisfies CliOptionSpecs;

export type CliFilterValues = OptionValues<FilterOptions>;

/** Returns the option name for a filter, such as "after" for "createdAfter". */
export function cliOptionForFilter(filter: string): string | undefined {
  return withOption.find(({ name }) => name === filter)?.option;
}

export function parseFilterFlags(options: Partial<CliFilterValues>, now: number): InvocationFilter {
  const values: Readonly<Record<string, string | readonly string[] | undefined>> = options;
  const filter: Record<string, unknown> = {};
  for (const { name, option, kind } of withOption) {
    const provided = [values[option] ?? []].flat();
    if (provided.length > 0) filter[name] = READERS[kind](provided, `--${option}`, now);
  }
  return filter;
}

const READERS: Readonly<
  Record<FilterType, (input: readonly string[], option: string, now: number) => unknown>
> = {
  text: ([text]) => text,
  texts: (texts) => texts,
  tags: (texts) => parseTagArguments(texts, "--tag customer=ada"),
  statuses: (texts) => parseChoices(texts, INVOCATION_STATUSES, "a status", "statuses"),
  reasons: (texts) => parseChoices(texts, WAIT_REASONS, "a reason", "reasons"),
  result: ([text = ""]) => parseResult(text),
  time: ([text = ""], option, now) => parseTimeFlag(text, option, now),
  duration: ([text], option) => readDuration(text, option),
};

function parseChoices(
  texts: readonly string[],
  candidates: readonly string[],
  one: string,
  all: string,
): readonly string[] {
  const words = texts.flatMap((text) => text.split(",")).map((word) => word.trim());
  const unknown = words.find((word) => !candidates.includes(word));
  if (unknown === undefined) return words;
  throw usageError(`"${unknown}" is not ${one}`, {
    meant: { word: unknown, candidates },
    hint: `Valid ${all}: ${candidates.join(", ")}.`,
  });
}

function parseResult(text: string): "success" | "failure" {
  if (text === "success" || text === "failure") return text;
  throw usageError(`"${text}" is not a valid result`, { hint: "Use success or failure." });
}

/** Parses a date, or a duration before now. */
export function parseTimeFlag(text: string, option: string, now: number): string {
  const ago = parseDuration(text);
  // The duration may reach beyond the range of `Date`.
  const time = new Date(ago === undefined ? (parseInstant(text) ?? Number.NaN) : now - ago);
  if (!Number.isNaN(time.getTime())) return time.toISOString();
  throw usageError(`${option} "${text}" is not a valid time or duration`, {
    hint: "Use a time such as 2026-11-23T08:00:00Z, or a duration such as 90m (90 minutes ago).",
  });
}
