/** Parses the values of options: numbers, durations, headers. */
import { explainAmbiguousDuration, parseDuration, type Duration } from "@holdfast/protocol";

import { usageError } from "../cli-error.ts";

/** Parses an integer of at least 1. */
export function readCount(text: string | undefined, option: string, fallback: number): number {
  if (text === undefined) return fallback;
  const count = /^\d{1,9}$/.test(text) ? Number(text) : 0;
  if (count > 0) return count;
  throw usageError(`${option} "${text}" is not a positive integer`);
}

/** Parses an integer of at least 0. */
export function parseNonNegative(text: string | undefined, option: string): number | undefined {
  if (text === undefined) return undefined;
  if (/^\d{1,15}$/.test(text)) return Number(text);
  throw usageError(`${option} "${text}" is not a non-negative integer`);
}

/** Parses a port. 0 means any free port. */
export function readPort(text: string | undefined, option: string): number | undefined {
  if (text === undefined) return undefined;
  const port = /^\d{1,5}$/.test(text) ? Number(text) : Number.NaN;
  if (port <= 65_535) return port;
  throw usageError(`${option} "${text}" is not a valid port`, {
    hint: "Use a port from 0 to 65535. Port 0 picks a free port.",
  });
}

export function parseChoice<const T extends string>(choices: readonly T[], text: string, option: string): T {
  const choice = choices.find((each) => each === text);
  if (choice !== undefined) return choice;
  throw usageError(`${option} "${text}" is not one of ${choices.join(", ")}`, {
    meant: { word: text, candidates: choices },
  });
}

export function readDuration(text: string | undefined, option: string): Duration | undefined {
  if (text === undefined) return undefined;
  if (parseDuration(text) !== undefined) return text as Duration;
  const hint = explainAmbiguousDuration(text) ?? "Use a duration such as 90s, 1h30m, 3d or PT1H30M";
  throw usageError(`${option} "${text}" is not a valid duration`, { hint: `${hint}.` });
}

/** Parses any number of headers of the form "name: value". */
export function parseHeaderFlags(texts: readonly string[]): Readonly<Record<string, string>> {
  return Object.fromEntries(texts.map((text) => splitAt(text, ":", "--header", "name: value")));
}

/** Parses any number of pairs of the form "name=value". */
export function parseKeyValues(texts: readonly string[], option: string): Readonly<Record<string, string>> {
  return Object.fromEntries(texts.map((text) => splitAt(text, "=", option, "name=value")));
}

function splitAt(text: string, separator: string, option: string, form: string): [string, string] {
  const at = text.indexOf(separator);
  if (at > 0) return [text.slice(0, at).trim(), text.slice(at + 1).trim()];
  throw usageError(`${option} "${text}" is not in the form ${form}`);
}
