/** The routes under `/restate/streams/`. A name may contain slashes, so the method decides whether the last segment is a verb. */

import { remoteOwnerOfStream, streamKey } from "@holdfast/engine";
import { HoldfastError, type CancelStreamResponse, type StreamRef } from "@holdfast/protocol";

import { type HttpRequest, type HttpResponse, invalidRequest, sendJson } from "../base/index.ts";
import {
  cancelStreamWriters,
  issueStreamToken,
  FULL_STREAM_GRANT,
  grantedCallId,
  requireStreamName,
  STREAM_TOKEN_PREFIX,
  type StreamGrant,
  verifyStreamToken,
} from "../runtime/index.ts";
import { type IngressContext, requireBackendCaller } from "./call.ts";
import { proxyToOwner } from "./partition-routing.ts";
import { parseQueryString } from "./query-parameters.ts";
import { mayHaveNewStreamWriters, detectForwardRetry, sendUnknownOutcome } from "./retried-requests.ts";

const STREAM_PATH = /^\/+restate\/(?:scope\/[^/?]+\/)?streams\/[^?]*(?:\?(.*))?$/;
const BEARER = /^bearer +(\S+)$/i;

/** Returns the stream token of a request to one of these routes. Such a request is authenticated by that token alone. */
export function streamTokenOf({ url = "", headers }: HttpRequest): string | undefined {
  const match = STREAM_PATH.exec(url);
  if (match === null) return undefined;
  const bearer = BEARER.exec(headers.authorization ?? "")?.[1];
  const isStreamToken = bearer?.startsWith(STREAM_TOKEN_PREFIX) === true;
  return new URLSearchParams(match[1]).get("token") ?? (isStreamToken ? bearer : undefined);
}

/** `path` is the part after `/streams`. */
export async function handleStreamRoutes(
  context: IngressContext,
  req: HttpRequest,
  res: HttpResponse,
  { path, scope, query }: { path: readonly string[]; scope: string | undefined; query: string },
): Promise<void> {
  const { method = "" } = req;
  const verb = method === "GET" ? undefined : path.at(-1);
  if (method !== "GET" && (method !== "POST" || (verb !== "token" && verb !== "cancel")))
    throw new HoldfastError("method-not-allowed", { method, allow: ["GET"] });
  const stream = {
    name: requireStreamName((verb === undefined ? path : path.slice(0, -1)).join("/")),
    scope,
  };
  if (verb !== undefined) requireNoBody(req);
  // The stream's partition also creates and verifies its tokens, so the partitions do not share a secret.
  if (proxyToOwner({ context, req, res }, remoteOwnerOfStream(context.engine.tables, streamKey(stream))))
    return;
  const token = streamTokenOf(req);
  if (verb === "token") {
    if (token !== undefined)
      throw new HoldfastError("stream-token-insufficient", { action: "creating tokens" });
    requireBackendCaller(context, "create stream tokens");
    const input = parseQueryString(query, {
      "expires-in": true,
      invocation: true,
      cancel: ["true", "false"],
    });
    const { "expires-in": expiresIn, invocation: invocationId } = input;
    const options = { expiresIn, invocationId, cancel: input.cancel === "true" };
    sendJson(res, 200, await issueStreamToken(context.engine, stream, options), [
      "cache-control",
      "no-store",
    ]);
  } else if (verb === "cancel") {
    const grant = grantOf(context, stream, token);
    const { invocation } = parseQueryString(query, { invocation: true, token: true });
    const cancelsAll = grant.mayCancel && grantedCallId(grant, invocation) === undefined;
    const repetition = cancelsAll ? detectForwardRetry(context.engine, req) : undefined;
    if (repetition !== undefined && mayHaveNewStreamWriters(context.engine, repetition, stream))
      return sendUnknownOutcome(res, context.onInternalError);
    const response: CancelStreamResponse = {
      cancelled: await cancelStreamWriters(context.engine, stream, grant, invocation),
    };
    sendJson(res, 202, response);
  } else await read(context, req, res, { stream, query, grant: grantOf(context, stream, token) });
}

/** Ignoring a restriction in the body would create an unrestricted token, or cancel all writers. */
function requireNoBody({ headers }: HttpRequest): void {
  if (headers["transfer-encoding"] === undefined && Number(headers["content-length"] ?? 0) === 0) return;
  throw invalidRequest("this route takes no body. Pass the options as query parameters");
}

function grantOf(context: IngressContext, stream: StreamRef, token: string | undefined): StreamGrant {
  if (token !== undefined) return verifyStreamToken(context.engine, stream, token);
  requireBackendCaller(context, "access a stream without a stream token");
  return FULL_STREAM_GRANT;
}

function read(
  { streamReaders }: IngressContext,
  req: HttpRequest,
  res: HttpResponse,
  { stream, query, grant }: { stream: StreamRef; query: string; grant: StreamGrant },
): Promise<void> {
  const input = parseQueryString(query, {
    after: true,
    from: ["start", "now"],
    invocation: true,
    token: true,
  });
  if (!("write" in res)) {
    throw invalidRequest('the path segments "restate", "scope" and "streams" must not be percent-encoded');
  }
  // An EventSource reconnects with its original URL, so the header is newer than the query.
  const last = req.headers["last-event-id"];
  const after = typeof last === "string" && last !== "" ? last : input.after;
  const invocationId = grantedCallId(grant, input.invocation);
  const from = input.from === "now" ? "now" : "start";
  return streamReaders.serve(res, { ...stream, after, from, invocationId }, grant.expiresAt);
}
