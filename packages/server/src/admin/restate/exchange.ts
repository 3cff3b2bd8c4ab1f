/** Handles requests and responses in the format of Restate's admin API. */

import { sendBytes, sendEmpty, sendJson } from "../../base/index.ts";
import type { AdminExchange, AdminRoute } from "../routes/exchange.ts";
import { sendRestateError } from "./restate-errors.ts";

/** The supported versions of Restate's admin API. An unversioned path uses the newest. */
export const API_VERSIONS = [2, 3, 4, 5] as const;
export type ApiVersion = (typeof API_VERSIONS)[number];
export const NEWEST_API_VERSION: ApiVersion = 5;

export type RestateExchange = AdminExchange & { readonly apiVersion: ApiVersion };

export type RestateResponse =
  | {
      readonly status?: number;
      /** If undefined, the response is empty. */
      readonly body?: unknown;
      readonly headers?: string[];
    }
  | { readonly bytes: Uint8Array; readonly contentType: string };

export type RestateRoute = (exchange: RestateExchange) => RestateResponse | Promise<RestateResponse>;

/** Adapts a Restate route to Holdfast's route type. The adapted route writes its own responses and errors. */
export function asAdminRoute(route: RestateRoute, apiVersion: ApiVersion = NEWEST_API_VERSION): AdminRoute {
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
export function versionedPath(
  segments: readonly string[],
): { readonly apiVersion: ApiVersion | undefined; readonly segments: readonly string[] } | undefined {
  const [first = "", ...rest] = segments;
  const [, digits] = /^v(\d{1,3})$/.exec(first) ?? [];
  if (digits === undefined) return undefined;
  return { apiVersion: API_VERSIONS.find((version) => version === Number(digits)), segments: rest };
}
