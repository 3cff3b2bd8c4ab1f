/** Parses requests from Restate's clients. Like Restate, it ignores unknown fields, because newer clients send them. */

import { HoldfastError, parseDuration } from "@holdfast/protocol";

import { invalidRequest, list, text, type FieldParser, type ParsedFields, known } from "../../base/index.ts";
import { jsonBody, queryText } from "../routes/exchange.ts";
import type { RestateExchange } from "./exchange.ts";
import { messageWithHint, RestateRefusal } from "./restate-errors.ts";

const UNPROCESSABLE = 422;

/**
 * Reads the fields in `shape` from the body, and passes them to `then`. A validation error in either step results in status
 * 422.
 */
export function readRequest<Shape extends Readonly<Record<string, FieldParser<unknown>>>, T>(
  exchange: RestateExchange,
  shape: Shape,
  then: (input: ParsedFields<Shape>) => T,
): T {
  return orUnprocessable(() => then(known(shape)(jsonBody(exchange), "")));
}

/** Like `readRequest`, but for a list. `then` receives the path of each item, for use in errors. */
export function readItems<Shape extends Readonly<Record<string, FieldParser<unknown>>>, T>(
  exchange: RestateExchange,
  shape: Shape,
  then: (input: ParsedFields<Shape>, path: string) => T,
): readonly T[] {
  const item: FieldParser<T> = (value, path) => then(known(shape)(value, path), path);
  return orUnprocessable(() => list(item)(jsonBody(exchange), ""));
}

function orUnprocessable<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw asUnprocessable(error);
  }
}

/** Gives a validation error status 422, and returns any other error unchanged. */
export function asUnprocessable(error: unknown): unknown {
  const isUnreadable =
    error instanceof HoldfastError &&
    (error.code === "request-invalid" || error.code === "body-invalid-json");
  return isUnreadable ? new RestateRefusal(UNPROCESSABLE, messageWithHint(error)) : error;
}

/** Parses a duration such as "1h 30m", "90s" or "PT1H30M" into milliseconds. */
export function durationField(value: unknown, path: string): number {
  const ms = parseDuration(text(value, path));
  if (ms === undefined) throw invalidRequest(`"${path}" must be a duration such as 90s, 1h 30m or PT1H30M`);
  return ms;
}

export function queryFlag(exchange: RestateExchange, name: string): boolean {
  const value = queryText(exchange, name);
  if (value === undefined || value === "false") return false;
  if (value === "true") return true;
  throw invalidRequest(`"${name}" must be true or false`, { field: name });
}
