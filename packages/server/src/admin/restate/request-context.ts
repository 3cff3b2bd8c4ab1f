/** Handles requests and responses in the format of Restate's admin API. */

import { HoldfastError, parseDuration } from "@holdfast/protocol";

import {
  type FieldParser,
  invalidRequest,
  looseObjectOf,
  arrayOf,
  type ParsedFields,
  sendBytes,
  sendEmpty,
  sendJson,
  text,
} from "../../base/index.ts";
import { type AdminRequest, type AdminRoute, jsonBody, queryParam } from "../routes/request-context.ts";
import { messageWithHint, RestateRefusal, sendRestateError } from "./restate-errors.ts";

/** The supported versions of Restate's admin API. An unversioned path uses the newest. */
export const RESTATE_API_VERSIONS = [2, 3, 4, 5] as const;
export type RestateApiVersion = (typeof RESTATE_API_VERSIONS)[number];
export const RESTATE_API_LATEST: RestateApiVersion = 5;

export type RestateRequest = AdminRequest & { readonly apiVersion: RestateApiVersion };

export type RestateResponse =
  | {
      readonly status?: number;
      /** If undefined, the response is empty. */
      readonly body?: unknown;
      readonly headers?: string[];
    }
  | { readonly bytes: Uint8Array; readonly contentType: string };

export type RestateRoute = (exchange: RestateRequest) => RestateResponse | Promise<RestateResponse>;

/** Adapts a Restate route to Holdfast's route type. The adapted route writes its own responses and errors. */
export function asAdminRoute(
  route: RestateRoute,
  apiVersion: RestateApiVersion = RESTATE_API_LATEST,
): AdminRoute {
  return async (exchange) => {
    const { res, onInternalError, onRejected } = exchange;
    try {
      const response = await route({ ...exchange, apiVersion });
      if ("bytes" in response) {
        sendBytes(res, 200, response.contentType, [response.bytes]);
        return undefined;
      }
      const { status = 200, body, headers = [] } = response;
      headers.push("cache-control", "no-store");
      if (body === undefined) sendEmpty(res, status, headers);
      else sendJson(res, status, body, headers);
    } catch (error) {
      onRejected(error);
      sendRestateError(res, error, onInternalError);
    }
    return undefined;
  };
}

/** Splits "/v3/services" into version 3 and "/services". Returns undefined if the path has no version. */
export function splitApiVersionFromPath(
  segments: readonly string[],
): { readonly apiVersion: RestateApiVersion | undefined; readonly segments: readonly string[] } | undefined {
  const [first = "", ...rest] = segments;
  const [, digits] = /^v(\d{1,3})$/.exec(first) ?? [];
  if (digits === undefined) return undefined;
  return { apiVersion: RESTATE_API_VERSIONS.find((version) => version === Number(digits)), segments: rest };
}

// Parses requests from Restate's clients. Like Restate, it ignores unknown fields, because newer clients send them.

const UNPROCESSABLE = 422;

/**
 * Reads the fields in `shape` from the body, and passes them to `then`. A validation error in either step results in status
 * 422.
 */
export function readRestateBody<Shape extends Readonly<Record<string, FieldParser<unknown>>>, T>(
  exchange: RestateRequest,
  shape: Shape,
  then: (input: ParsedFields<Shape>) => T,
): T {
  return orUnprocessable(() => then(looseObjectOf(shape)(jsonBody(exchange), "")));
}

/** Like `readRestateBody`, but for a list. `then` receives the path of each item, for use in errors. */
export function readBodyList<Shape extends Readonly<Record<string, FieldParser<unknown>>>, T>(
  exchange: RestateRequest,
  shape: Shape,
  then: (input: ParsedFields<Shape>, path: string) => T,
): readonly T[] {
  const item: FieldParser<T> = (value, path) => then(looseObjectOf(shape)(value, path), path);
  return orUnprocessable(() => arrayOf(item)(jsonBody(exchange), ""));
}

function orUnprocessable<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw toStatus422Error(error);
  }
}

/** Gives a validation error status 422, and returns any other error unchanged. */
export function toStatus422Error(error: unknown): unknown {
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

export function restateBooleanParam(exchange: RestateRequest, name: string): boolean {
  const value = queryParam(exchange, name);
  if (value === undefined || value === "false") return false;
  if (value === "true") return true;
  throw invalidRequest(`"${name}" must be true or false`, { field: name });
}
