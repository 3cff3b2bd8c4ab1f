/** The HTTP API for callers: `/{service}/{handler}`, `/{service}/{key}/{handler}`, and the routes under `/restate/`. */

import { IngressHeader } from "@holdfast/protocol";

import {
  type OriginRules,
  andThen,
  catchErrors,
  verifyOrigin,
  headerFilter,
  type HttpHandler,
  type HttpRequest,
  type HttpResponse,
  isOriginAllowed,
  parseUrlPath,
  sendEmpty,
  sendError,
  systemClock,
} from "../base/index.ts";
import type { EngineAccess } from "../runtime/index.ts";
import { resolveCallPath } from "./call-target.ts";
import { handleCall, hidesPrivate, type IngressContext } from "./call.ts";
import type { IngressSettings } from "./ingress-settings.ts";
import { handleRestatePath, requireMethod } from "./restate-routes.ts";
import { STREAM_READERS_MAX, StreamReaders } from "./stream-readers.ts";
import { streamTokenOf } from "./stream-routes.ts";
import { WaitingRequestLimiter } from "./waiting-requests.ts";
import { tokenExemptWebhookTarget } from "./webhook-deliveries.ts";

const EXPOSED_HEADERS = [
  IngressHeader.invocationId,
  IngressHeader.errorSource,
  IngressHeader.final,
  IngressHeader.idempotencyExpires,
  "retry-after",
].join(", ");
const PREFLIGHT_MAX_AGE_S = "600";

/**
 * Creates the ingress handler. `onInternalError` receives every error that the server itself caused. The caller only gets
 * `internal-error`.
 */
export function createIngress(
  engine: EngineAccess,
  settings: IngressSettings,
  onInternalError: (error: unknown) => void = console.error,
): HttpHandler {
  const rules: OriginRules = {
    hosts: settings.hosts,
    refuseCrossSite: settings.refuseCrossSite,
    origins: settings.corsOrigins,
  };
  const context: IngressContext = {
    engine,
    settings,
    waiting: new WaitingRequestLimiter(engine, settings.waitingCallsMax, onInternalError),
    streamReaders:
      settings.streamReaders ?? new StreamReaders(engine, systemClock, STREAM_READERS_MAX, onInternalError),
    storedHeaders: headerFilter(settings.storedHeaders),
    onInternalError,
    principal: undefined,
  };
  const { authenticate, admission } = settings;
  return (req, res) => {
    const reject = (error: unknown): void => {
      engine.meters.rejected.record(error);
      sendError(res, error, "ingress", onInternalError);
    };
    const start = (): void => {
      // The client has disconnected while the request was queued.
      if (res.destroyed) return;
      catchErrors(() => {
        // The routes of streams verify a stream token themselves.
        if (authenticate === undefined || streamTokenOf(req) !== undefined) return route(context, req, res);
        const known = req.forwarded?.principal;
        if (known !== undefined) return route({ ...context, principal: known }, req, res);
        const exempt = tokenExemptWebhookTarget(engine.tables, req);
        if (exempt !== undefined) return handleCall(context, req, res, exempt, exempt.query);
        // Authenticate before routing, so that an unauthenticated caller does not learn which handlers exist.
        return andThen(authenticate(req), (principal) => route({ ...context, principal }, req, res));
      }, reject);
    };
    try {
      verifyOrigin(rules, req);
      if (settings.corsOrigins.length > 0 && handleCors(rules, req, res)) return;
      if (admission === undefined || req.url === "/restate/health") start();
      else admission.admit({ bytes: "body" in req ? req.body.length : 0, start, reject });
    } catch (error) {
      reject(error);
    }
  };
}

function route(context: IngressContext, req: HttpRequest, res: HttpResponse): void {
  const { segments, query } = parseUrlPath(req.url ?? "/");
  if (segments[0] === "restate") {
    handleRestatePath({ context, req, res, flow: {} }, segments.slice(1), query);
    return;
  }
  requireMethod(req, "GET", "POST");
  handleCall(
    context,
    req,
    res,
    resolveCallPath(context.engine.tables, segments, hidesPrivate(context)),
    query,
  );
}

/** Sets the CORS headers for the configured origins. Returns true if the request was a preflight and has been handled. */
function handleCors(rules: OriginRules, req: HttpRequest, res: HttpResponse): boolean {
  const { origin } = req.headers;
  if (origin === undefined || req.forwarded?.hasCors === true || !isOriginAllowed(rules, origin))
    return false;
  res.setHeader("access-control-allow-origin", origin);
  res.setHeader("vary", "origin");
  res.setHeader("access-control-expose-headers", EXPOSED_HEADERS);
  if (req.method !== "OPTIONS") return false;
  res.setHeader("access-control-allow-methods", "GET, POST");
  res.setHeader("access-control-allow-headers", req.headers["access-control-request-headers"] ?? "*");
  res.setHeader("access-control-max-age", PREFLIGHT_MAX_AGE_S);
  sendEmpty(res, 204);
  return true;
}
