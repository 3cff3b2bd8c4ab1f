/** The routes under `/restate/`, which are not plain calls. */

import { HoldfastError, IngressHeader, type IngressHealth, type IdLookupResult } from "@holdfast/protocol";

import {
  andThen,
  catchErrors,
  type HttpRequest,
  type HttpResponse,
  type MaybePromise,
  parseInspectedJsonBody,
  pathNotFound,
  readBody,
  REQUEST_JSON_VALUES_MAX,
  sendJson,
} from "../base/index.ts";
import { handleAttach, respondOutput, sendInvocationStatus } from "./attach.ts";
import { handleCompleteAwakeable, validateAwakeableId } from "./awakeables.ts";
import { resolveRestatePath, visibleServiceNames } from "./call-target.ts";
import { errorSender, handleCall, hidesPrivate, type IngressContext } from "./call.ts";
import { handleEventRoutes } from "./event-routes.ts";
import { bodyLimit } from "./ingress-settings.ts";
import {
  invocationLookupTarget,
  lookupByIdempotencyKey,
  parseInvocationLookup,
  workflowLookupTarget,
  type CallLookup,
} from "./invocation-lookup.ts";
import { forwardByInvocationId, forwardByObjectKey } from "./partition-routing.ts";
import { saveShortRetention } from "./past-retention-periods.ts";
import {
  mayHaveExpiredPromise,
  detectForwardRetry,
  sendUnknownOutcome,
  workflowRetention,
} from "./retried-requests.ts";
import { requireScopeAndLimitKey } from "./scopes.ts";
import { handleStreamRoutes } from "./stream-routes.ts";
import {
  handlePeekPromise,
  requireWorkflowPromise,
  handleSettlePromise,
  type PromiseRouteDeps,
  type PromiseSettleAction,
} from "./workflow-promises.ts";

type Exchange = {
  readonly context: IngressContext;
  readonly req: HttpRequest;
  readonly res: HttpResponse;
  /** The scope given in the path as `/scope/{scope}/…`. */
  readonly flow: { readonly scope?: string };
};

/** The routes that are available within a scope. */
const SCOPED: ReadonlySet<string> = new Set(["call", "send", "workflow", "promises", "streams", "events"]);

const RESULT_HANDLERS = { attach: handleAttach, output: respondOutput, status: sendInvocationStatus };

/** Routes a request. `path` is the part after `/restate`. */
export function handleRestatePath(exchange: Exchange, path: readonly string[], query: string): void {
  const { context, req, res, flow } = exchange;
  const [area, ...rest] = path;
  switch (area) {
    case "call":
    case "send": {
      requireMethod(req, "GET", "POST");
      const address = resolveRestatePath(context.engine.tables, rest, area, hidesPrivate(context));
      handleCall(context, req, res, { ...address, ...flow }, query);
      return;
    }
    case "scope":
      if (flow.scope !== undefined || !SCOPED.has(rest[1] ?? "")) break;
      handleRestatePath(
        { ...exchange, flow: requireScopeAndLimitKey({ scope: rest[0] ?? "" }) },
        rest.slice(1),
        query,
      );
      return;
    case "attach":
    case "output":
    case "status":
    case "lookup":
      handleResult(exchange, area, path);
      return;
    case "invocation":
      handleInvocation(exchange, path);
      return;
    case "workflow":
      if (rest.length !== 3) break;
      handleNamed(exchange, path, () =>
        workflowLookupTarget(context, { service: rest[0] ?? "", key: rest[1] ?? "", ...flow }),
      );
      return;
    case "awakeables":
    case "a":
      if (rest.length !== 2) break;
      handleAwakeable(exchange, rest[0] ?? "", requireVerb(rest[1], path));
      return;
    case "promises":
      handlePromise(exchange, path);
      return;
    case "streams":
      handleStreamRoutes(context, req, res, { path: rest, scope: flow.scope, query }).catch(
        errorSender(context, res),
      );
      return;
    case "events":
      requireMethod(req, "POST");
      handleEventRoutes(context, req, res, { path: rest, scope: flow.scope, query });
      return;
    case "health":
      if (rest.length > 0) break;
      requireMethod(req, "GET");
      handleHealth(context, res);
      return;
    default:
  }
  throw notFound(path);
}

/**
 * Throws `method-not-allowed` unless the request uses one of the `allowed` methods. `sendError` copies `details.allow` into
 * the Allow header.
 */
export function requireMethod(req: HttpRequest, ...allowed: readonly string[]): void {
  const { method = "" } = req;
  if (!allowed.includes(method)) {
    throw new HoldfastError("method-not-allowed", { method, allow: allowed });
  }
}

function handleResult(
  exchange: Exchange,
  area: "attach" | "output" | "status" | "lookup",
  path: readonly string[],
): void {
  const { context, req, res } = exchange;
  if (path.length === 2 && area !== "lookup") {
    requireMethod(req, "GET");
    const lookup = invocationLookupTarget(path[1] ?? "");
    if (!forwardByInvocationId(exchange, lookup.id)) RESULT_HANDLERS[area](context, res, lookup);
    return;
  }
  if (path.length !== 1) throw notFound(path);
  requireMethod(req, "POST");
  withJson(exchange, (value, body) => {
    const lookup = parseInvocationLookup(context, value);
    if (forwardByInvocationId({ ...exchange, body }, lookup.id)) return;
    if (area !== "lookup") {
      RESULT_HANDLERS[area](context, res, lookup);
      return;
    }
    const respond = (id: string): void => {
      const response: IdLookupResult = { invocationId: id };
      sendJson(res, 200, response, [IngressHeader.invocationId, id]);
    };
    if (lookup.reserve === undefined) respond(lookup.id);
    else lookup.reserve().then(respond, errorSender(context, res));
  });
}

/** `/invocation/{id}/…` and `/invocation/{service}[/{key}]/{handler}/{idempotencyKey}/…` */
function handleInvocation(exchange: Exchange, path: readonly string[]): void {
  const { context } = exchange;
  const address = path.slice(1, -1);
  handleNamed(exchange, path, () => {
    if (address.length === 1) return invocationLookupTarget(address[0] ?? "");
    if (address.length !== 3 && address.length !== 4) throw notFound(path);
    const [service = "", key] = address.slice(0, -2);
    const [handler = "", idempotencyKey = ""] = address.slice(-2);
    return lookupByIdempotencyKey(context, { service, key, handler, idempotencyKey });
  });
}

/**
 * Handles a path whose last segment is the operation. The operation is checked before the method, so that an unknown path is
 * reported as not found regardless of the method.
 */
function handleNamed(exchange: Exchange, path: readonly string[], find: () => CallLookup): void {
  const { context, req, res } = exchange;
  const verb = path.at(-1);
  if (verb !== "attach" && verb !== "output" && verb !== "status") throw notFound(path);
  requireMethod(req, "GET");
  const lookup = find();
  if (!forwardByInvocationId(exchange, lookup.id)) RESULT_HANDLERS[verb](context, res, lookup);
}

function handleAwakeable(exchange: Exchange, text: string, verb: PromiseSettleAction): void {
  const { context, req, res } = exchange;
  requireMethod(req, "POST");
  const id = validateAwakeableId(text);
  if (forwardByInvocationId(exchange, id.invocationId)) return;
  withBody(exchange, (body) =>
    handleCompleteAwakeable({ ...context, source: "ingress" }, req, res, { text, id, verb }, body),
  );
}

/** `/promises/{workflow}/{key}/{name}`, optionally followed by `/resolve` or `/reject`. */
function handlePromise(exchange: Exchange, path: readonly string[]): void {
  const { req, res } = exchange;
  const [, service = "", key = "", name = "", verb] = path;
  if (path.length < 4 || path.length > 5) throw notFound(path);
  const context: PromiseRouteDeps = { ...exchange.context, source: "ingress" };
  const address = { service, key, name, ...exchange.flow };
  if (forwardByObjectKey(exchange, address)) return;
  const access = hidesPrivate(exchange.context) ? "hides-private" : "public";
  if (verb === undefined) {
    requireMethod(req, "GET");
    requireWorkflowPromise(context, address, access);
    handlePeekPromise(context, res, address);
    return;
  }
  const settling = requireVerb(verb, path);
  requireMethod(req, "POST");
  const certain = requireWorkflowPromise(context, address, access);
  const repetition = detectForwardRetry(context.engine, req);
  if (req.forwarded !== undefined)
    saveShortRetention(context.engine, workflowRetention(context.engine.tables, address.service));
  const intercept = (): boolean => {
    if (repetition === undefined || !mayHaveExpiredPromise(context.engine, repetition, address)) return false;
    sendUnknownOutcome(res, context.onInternalError);
    return true;
  };
  const promise = { address, certain, verb: settling, intercept };
  withBody(exchange, (body) => handleSettlePromise(context, req, res, promise, body));
}

function handleHealth(context: IngressContext, res: HttpResponse): void {
  const { status, reason } = context.engine.health();
  if (status === "failed") {
    const message = `The server has failed: ${reason ?? "no reason given"}`;
    throw new HoldfastError("shutting-down", {}, { message });
  }
  const services = visibleServiceNames(context.engine.tables, hidesPrivate(context));
  const response: IngressHealth = { services: services.toSorted() };
  sendJson(res, 200, response);
}

function withJson(exchange: Exchange, then: (value: unknown, body: Uint8Array) => void): void {
  const contentType = exchange.req.headers["content-type"] ?? "application/json";
  withBody(exchange, (body) =>
    andThen(
      exchange.context.engine.bodies.runOrReject("inspectJson", body, {
        contentType,
        valuesMax: REQUEST_JSON_VALUES_MAX,
      }),
      (inspection) => then(parseInspectedJsonBody(body, inspection), body),
    ),
  );
}

/** Reads the body and calls `then`. Errors that `then` throws are sent as the response. */
function withBody({ context, req, res }: Exchange, then: (body: Uint8Array) => MaybePromise<void>): void {
  const reject = errorSender(context, res);
  readBody(req, bodyLimit(context.settings), (body) => catchErrors(() => then(body), reject), reject);
}

function requireVerb(verb: string | undefined, path: readonly string[]): PromiseSettleAction {
  if (verb === "resolve" || verb === "reject") return verb;
  throw notFound(path);
}

function notFound(path: readonly string[]): HoldfastError {
  return pathNotFound(["restate", ...path]);
}
