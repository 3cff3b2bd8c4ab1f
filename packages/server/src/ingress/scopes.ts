/** Reads the scope of a call from its path, and the limit key from a header or the query. */

import {
  pickFlowControl,
  scopeLimitKeyProblem,
  HoldfastError,
  IngressHeader,
  readFlowOptions,
  type FlowControl,
} from "@holdfast/protocol";

import type { HttpRequest } from "../base/index.ts";

/** Throws `scope-invalid` if the scope or the limit key is invalid. */
export function requireScopeAndLimitKey(flow: FlowControl): FlowControl {
  const reason = scopeLimitKeyProblem(flow);
  if (reason === undefined) return flow;
  throw new HoldfastError("scope-invalid", { reason });
}

/** Validates a scope, if there is one. */
export function validateScope(scope: string | undefined): Pick<FlowControl, "scope"> {
  return scope === undefined ? {} : requireScopeAndLimitKey(readFlowOptions({ scope }));
}

/**
 * Reads a request's scope and limit key. The header takes precedence over the query. An empty limit key means none, and a
 * trailing slash is ignored.
 */
export function readFlowKeys(req: HttpRequest, scope: string | undefined, query: string): FlowControl {
  const header = req.headers[IngressHeader.limitKey];
  const input =
    typeof header === "string" ? header : query === "" ? null : new URLSearchParams(query).get("limit-key");
  if (scope === undefined && input === null) return {};
  const limitKey = input?.endsWith("/") === true ? input.slice(0, -1) : input;
  return pickFlowControl({ scope, limitKey: limitKey === null || limitKey === "" ? undefined : limitKey });
}
