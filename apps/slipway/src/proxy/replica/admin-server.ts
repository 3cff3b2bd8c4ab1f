/** The admin port of an edge replica. Without the token, a client learns only the results of the probes. */

import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { json } from "node:stream/consumers";

import { errorSummary } from "../../model/error-messages.ts";
import type { EdgeResponse } from "../../model/interfaces/edge.ts";
import {
  EDGE_UP_TO_DATE_HEADER,
  EDGE_ADMIN_TOKEN_HEADER,
  EDGE_EPOCH_HEADER,
  type EdgeReplicaReport,
  type EdgeSyncRequest,
  type SmokeTestRequest,
  type SmokeTestResponse,
} from "../../runtimes/kubernetes/edge/admin-protocol.ts";
import { hashEdgeAdminToken } from "../../runtimes/kubernetes/edge/routes-document.ts";

const BODY_BYTES_MAX = 1_024 * 1_024;
/** Longer than the API server keeps an idle connection, so that the replica never closes one that is about to be reused. */
const IDLE_MS_MAX = 120_000;
const JSON_TYPE = { "content-type": "application/json" };

export interface EdgeAdminBackend {
  readonly region: string;
  readonly isReady: boolean;
  /** See `EdgeReplicaReport`. */
  readonly isCurrent: boolean;
  /** Undefined until the replica has routes. */
  readonly passHash: string | undefined;
  /** The epoch of the current routes. It can decrease, because a restored installation rewrites the routes. */
  readonly epoch: number | undefined;
  sync(request: EdgeSyncRequest): Promise<EdgeReplicaReport>;
  visit(request: SmokeTestRequest, signal: AbortSignal): Promise<EdgeResponse>;
}

export function createEdgeAdminServer(target: EdgeAdminBackend): Server {
  return createServer({ keepAliveTimeout: IDLE_MS_MAX }, (request, response) => {
    handle(target, request, response).catch((error: unknown) => {
      if (response.headersSent) response.destroy();
      else respond(response, 400, { message: `the request is invalid: ${errorSummary(error)}` });
    });
  });
}

async function handle(
  target: EdgeAdminBackend,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const route = `${request.method} ${request.url}`;
  if (target.isCurrent) response.setHeader(EDGE_UP_TO_DATE_HEADER, target.region);
  if (route === "GET /live") return respond(response, 200, {});
  if (route === "GET /ready") return respond(response, target.isReady ? 200 : 503, {});
  if (target.passHash === undefined) return respond(response, 503, { message: "it has no routes yet" });
  // The comparison need not take constant time, because the hash is not secret.
  if (hashEdgeAdminToken(String(request.headers[EDGE_ADMIN_TOKEN_HEADER] ?? "")) !== target.passHash)
    return respond(response, 403, { message: "it rejected the token" });
  if (route !== "POST /sync" && route !== "POST /visit")
    return respond(response, 404, { message: "it does not support the request" });
  if (!(Number(request.headers["content-length"]) <= BODY_BYTES_MAX))
    return respond(response, 413, { message: "the request must have a Content-Length of at most 1 MiB" });
  const body = await json(request);
  // A former leader would cancel its successor's drains, and take its traffic samples.
  if (Number(request.headers[EDGE_EPOCH_HEADER] ?? Infinity) < (target.epoch ?? 0))
    return respond(response, 409, { message: "its routes were written by a later leader" });
  if (route === "POST /sync") return respond(response, 200, await target.sync(body as EdgeSyncRequest));
  // Send the headers now, because a visit can take longer than Slipway waits for them.
  response.writeHead(200, JSON_TYPE).flushHeaders();
  const closed = new AbortController();
  response.once("close", () => closed.abort());
  const result: SmokeTestResponse = await target
    .visit(body as SmokeTestRequest, closed.signal)
    .catch((error: unknown) => ({ failure: errorSummary(error) }));
  response.end(JSON.stringify(result));
}

function respond(response: ServerResponse, status: number, body: object): void {
  response.writeHead(status, JSON_TYPE).end(JSON.stringify(body));
}
