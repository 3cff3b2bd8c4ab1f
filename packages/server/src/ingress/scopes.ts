/** Reads the scope of a call from its path, and the limit key from a header or the query. */

import {
  flowOf,
  flowProblem,
  HoldfastError,
  IngressHeader,
  type FlowControl,
  type Queueing,
} from "@holdfast/protocol";

import type { HttpRequest } from "../http/exchange.ts";

/** Throws `scope-invalid` if scope or limit key is invalid. */
export function requireFlow(flow: FlowControl): FlowControl {
  const reason = flowProblem(flow);
  if (reason === undefined) return flow;
  throw new HoldfastError("scope-invalid", { reason });
}

/** The extras of a call with these options for its wait. Throws `queue-options-invalid` for a problem. */
export function requireQueueing(read: Queueing | string | undefined): {
  readonly extras?: { readonly queueing: Queueing };
} {
  if (typeof read === "string") throw new HoldfastError("queue-options-invalid", { reason: read });
  return read === undefined ? {} : { extras: { queueing: read } };
}

/** Checks the scope of a key, if there is one. */
export function requireScope(scope: string | undefined): Pick<FlowControl, "scope"> {
  return scope === undefined ? {} : requireFlow({ scope });
}

/** The header takes precedence over the query. An empty limit key means none, and a trailing slash is ignored. */
export function flowOfRequest(req: HttpRequest, scope: string | undefined, query: string): FlowControl {
  const header = req.headers[IngressHeader.limitKey];
  const given =
    typeof header === "string" ? header : query === "" ? null : new URLSearchParams(query).get("limit-key");
  if (scope === undefined && given === null) return {};
  const limitKey = given?.endsWith("/") === true ? given.slice(0, -1) : given;
  return requireFlow(
    flowOf({ scope, limitKey: limitKey === null || limitKey === "" ? undefined : limitKey }),
  );
}
