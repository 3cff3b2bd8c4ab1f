/** The routes under `/restate/`, which are not plain calls. */

import { HoldfastError, IngressHeader, type IngressHealth, type LookupResponse } from "@holdfast/protocol";

import {
  andThen,
  catchErrors,
  type HttpRequest,
  type HttpResponse,
  type MaybePromise,
  parseInspected,
  pathNotFound,
  readBody,
  REQUEST_VALUES_MAX,
  sendJson,
} from "../base/index.ts";
import { resolveRestatePath, visibleServiceNames } from "./addressing.ts";
import { handleAttach, handleOutput, handleStatus } from "./attach.ts";
import { completeAwakeable, requireAwakeable } from "./awakeables.ts";
import { errorSender, handleCall, hidesPrivate, type IngressContext } from "./call.ts";
import { handleEvents } from "./event-routes.ts";
import { bodyLimit } from "./ingress-settings.ts";
import {
  targetById,
  targetByIdempotencyKey,
  parseLookupTarget,
  targetByWorkflow,
  type LookupTarget,
} from "./lookup-targets.ts";
import { forwardById, forwardByKey } from "./partition-routing.ts";
import {
  peekPromise,
  requirePromise,
  settlePromise,
  type PromiseContext,
  type PromiseVerb,
} from "./promises.ts";
import {
  mayHaveExpiredPromise,
  detectRetry,
  sendUnknownOutcome,
  workflowRetention,
} from "./retried-requests.ts";
import { requireLimitKeys } from "./scopes.ts";
import { recordRetention } from "./short-retention.ts";
import { handleStream } from "./stream-routes.ts";

type Exchange = {
  readonly context: IngressContext;
  readonly req: HttpRequest;
  readonly res: HttpResponse;
  /** The scope given in the path as `/scope/{scope}/…`. */
  readonly flow: { readonly scope?: string };
};

/** The routes that are available within a scope. */
const SCOPED: ReadonlySet<string> = new Set(["call", "send", "workflow", "promises", "streams", "events"]);

const RESULT_HANDLERS = { attach: handleAttach, output: handleOutput, status: handleStatus };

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
        { ...exchange, flow: requireLimitKeys({ scope: rest[0] ?? "" }) },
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
        targetByWorkflow(context, { service: rest[0] ?? "", key: rest[1] ?? "", ...flow }),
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
      handleStream(context, req, res, { path: rest, scope: flow.scope, query }).catch(
        errorSender(context, res),
      );
      return;
    case "events":
      requireMethod(req, "POST");
      handleEvents(context, req, res, { path: rest, scope: flow.scope, query });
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
    const lookup = targetById(path[1] ?? "");
    if (!forwardById(exchange, lookup.id)) RESULT_HANDLERS[area](context, res, lookup);
    return;
  }
  if (path.length !== 1) throw notFound(path);
  requireMethod(req, "POST");
  withJson(exchange, (value, body) => {
    const lookup = parseLookupTarget(context, value);
    if (forwardById({ ...exchange, body }, lookup.id)) return;
    if (area !== "lookup") {
      RESULT_HANDLERS[area](context, res, lookup);
      return;
    }
    const respond = (id: string): void => {
      const response: LookupResponse = { invocationId: id };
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
    if (address.length === 1) return targetById(address[0] ?? "");
    if (address.length !== 3 && address.length !== 4) throw notFound(path);
    const [service = "", key] = address.slice(0, -2);
    const [handler = "", idempotencyKey = ""] = address.slice(-2);
    return targetByIdempotencyKey(context, { service, key, handler, idempotencyKey });
  });
}

/**
 * Handles a path whose last segment is the operation. The operation is checked before the method, so that an unknown path is
 * reported as not found regardless of the method.
 */
function handleNamed(exchange: Exchange, path: readonly string[], find: () => LookupTarget): void {
  const { context, req, res } = exchange;
  const verb = path.at(-1);
  if (verb !== "attach" && verb !== "output" && verb !== "status") throw notFound(path);
  requireMethod(req, "GET");
  const lookup = find();
  if (!forwardById(exchange, lookup.id)) RESULT_HANDLERS[verb](context, res, lookup);
}

function handleAwakeable(exchange: Exchange, text: string, verb: PromiseVerb): void {
  const { context, req, res } = exchange;
  requireMethod(req, "POST");
  const id = requireAwakeable(text);
  if (forwardById(exchange, id.invocationId)) return;
  withBody(exchange, (body) =>
    completeAwakeable({ ...context, source: "ingress" }, req, res, { text, id, verb }, body),
  );
}

/** `/promises/{workflow}/{key}/{name}`, optionally followed by `/resolve` or `/reject`. */
function handlePromise(exchange: Exchange, path: readonly string[]): void {
  const { req, res } = exchange;
  const [, service = "", key = "", name = "", verb] = path;
  if (path.length < 4 || path.length > 5) throw notFound(path);
  const context: PromiseContext = { ...exchange.context, source: "ingress" };
  const address = { service, key, name, ...exchange.flow };
  if (forwardByKey(exchange, address)) return;
  const access = hidesPrivate(exchange.context) ? "hides-private" : "public";
  if (verb === undefined) {
    requireMethod(req, "GET");
    requirePromise(context, address, access);
    peekPromise(context, res, address);
    return;
  }
  const settling = requireVerb(verb, path);
  requireMethod(req, "POST");
  const certain = requirePromise(context, address, access);
  const repetition = detectRetry(context.engine, req);
  if (req.forwarded !== undefined)
    recordRetention(context.engine, workflowRetention(context.engine.tables, address.service));
  const intercept = (): boolean => {
    if (repetition === undefined || !mayHaveExpiredPromise(context.engine, repetition, address)) return false;
    sendUnknownOutcome(res, context.onInternalError);
    return true;
  };
  const promise = { address, certain, verb: settling, intercept };
  withBody(exchange, (body) => settlePromise(context, req, res, promise, body));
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
        valuesMax: REQUEST_VALUES_MAX,
      }),
      (inspection) => then(parseInspected(body, inspection), body),
    ),
  );
}

/** Reads the body and calls `then`. Errors that `then` throws are sent as the response. */
function withBody({ context, req, res }: Exchange, then: (body: Uint8Array) => MaybePromise<void>): void {
  const reject = errorSender(context, res);
  readBody(req, bodyLimit(context.settings), (body) => catchErrors(() => then(body), reject), reject);
}

function requireVerb(verb: string | undefined, path: readonly string[]): PromiseVerb {
  if (verb === "resolve" || verb === "reject") return verb;
  throw notFound(path);
}

function notFound(path: readonly string[]): HoldfastError {
  return pathNotFound(["restate", ...path]);
}
