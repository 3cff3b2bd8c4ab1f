/**
 * Serves handlers as `(Request) => Promise<Response>`, for a route in the user's own app or a serverless function.
 *
 * Each attempt is one request. The request body contains the Start message and the journal. The response contains the
 * messages that the handler produces. The engine cannot send anything else during the attempt. The handler therefore
 * suspends at the first wait whose result is not in the journal, including the wait for a step's result to be recorded. The
 * response is streamed, so the engine records the messages it has received even if the response never completes.
 */
import {
  ACCEPTS_OPTIONS_HEADER,
  ACCEPTS_RELEASE_HEADER,
  concatBytes,
  decodeMessage,
  type EndpointManifest,
  type EngineMessage,
  FRAME_BODY_BYTES_MAX,
  FrameDecoder,
  FRAMES_MEDIA_TYPE,
  readLimitOption,
  MANIFEST_MEDIA_TYPE,
  MessageType,
  type OptionNames,
  ProtocolError,
  type Servable,
  type StartMessage,
  warnOfUnknownOptions,
} from "@holdfast/protocol";

import { toRuntimeDefinitions } from "../definition/runtime-definition.ts";
import {
  defaultSessionEnvironment,
  SESSION_OPTION_KEYS,
  type Environment,
  type SessionOptions,
} from "../replay/environment.ts";
import { trackMicrotaskDrain, pickDeferFunction } from "../replay/microtask-drain.ts";
import { HandlerRegistry } from "./handler-table.ts";
import { discoveryManifest, endpointManifest, oldServerRejection } from "./manifest.ts";
import { manifestWithRelease } from "./release-name.ts";
import { findRoute, normalizePath, type RequestRoute } from "./request-route.ts";
import { matchesSignedBody, RequestSignatureVerifier } from "./request-verifier.ts";
import { attemptResponseStream } from "./response-stream.ts";
import { type EngineAuthRejection, type IdentityOptions, unauthorizedResponse } from "./signature-claims.ts";
import { checkWorkersCompatibility } from "./workers-compatibility.ts";

export { FRAMES_MEDIA_TYPE };

export interface FetchHandlerOptions extends SessionOptions, IdentityOptions {
  /**
   * The name of this release, shown in the release history and checked before a rollback. Default: `HOLDFAST_RELEASE`, or
   * else the Git commit from an environment variable such as `GIT_COMMIT`.
   */
  readonly release?: string | undefined;
  /**
   * The path of the registered URL, which is the prefix of all routes. With `identityKeys`, set it if the framework removes a
   * prefix from `request.url`, as Next.js does with its own `basePath`. Default: any path at which the app mounts the handler.
   */
  readonly basePath?: string;
  /**
   * The maximum size of a request body, in bytes. The body contains the invocation's journal and the state of its key.
   * Default 32 MiB.
   */
  readonly bodyBytesMax?: number;
}

const OPTIONS: OptionNames<FetchHandlerOptions> = {
  ...SESSION_OPTION_KEYS,
  release: true,
  basePath: true,
  bodyBytesMax: true,
  identityKeys: true,
  identityAuthorities: true,
};

const LOOPBACK = /^(?:localhost|127\..*|\[::1\])$/;

/**
 * Serves definitions as a fetch handler. The routes are `GET /discover`, `GET /health` and `POST
 * /invoke/{service}/{handler}`, relative to the path at which the app mounts the handler. Register that path with `holdfast
 * deployments register https://app.example/api/holdfast`.
 *
 * @throws TypeError if a value is not a definition, or if two definitions have the same name. Error if an identity key is
 * malformed, or if a Cloudflare Worker without Node.js compatibility serves a definition from `holdfast/v1`.
 * @example export default { fetch: fetchHandler([mail, counter]) };
 */
export function fetchHandler(
  definitions: readonly Servable[],
  options: FetchHandlerOptions = {},
): (request: Request) => Promise<Response> {
  warnOfUnknownOptions(options, OPTIONS, "fetchHandler");
  const endpoint = new FetchEndpoint(definitions, options);
  return (request) => endpoint.respond(request);
}

class FetchEndpoint {
  readonly #programs: HandlerRegistry;
  readonly #environment: Environment;
  readonly #manifest: EndpointManifest;
  readonly #basePath: string | undefined;
  readonly #bodyBytesMax: number;
  readonly #identity: RequestSignatureVerifier | undefined;
  #hasWarned = false;

  constructor(definitions: readonly Servable[], options: FetchHandlerOptions) {
    const defined = toRuntimeDefinitions(definitions);
    checkWorkersCompatibility(defined);
    this.#programs = new HandlerRegistry(defined, options.interceptors);
    this.#environment = defaultSessionEnvironment(options, { acknowledges: false });
    this.#manifest = manifestWithRelease(
      endpointManifest(defined, ["request-response"], options),
      options.release,
    );
    this.#basePath = options.basePath === undefined ? undefined : normalizePath(options.basePath);
    this.#bodyBytesMax =
      readLimitOption(options.bodyBytesMax, "fetchHandler: bodyBytesMax", "bytes") ?? FRAME_BODY_BYTES_MAX;
    const { identityKeys, identityAuthorities } = options;
    this.#identity =
      identityKeys === undefined
        ? undefined
        : new RequestSignatureVerifier(identityKeys, identityAuthorities, Date.now);
  }

  async respond(request: Request): Promise<Response> {
    const route = findRoute(request, this.#basePath, this.#identity !== undefined);
    const isRead = request.method === "GET";
    if (isRead && route?.name === "/health") return json(200, { status: "ok" });
    if (isRead && route?.name === "/discover") return await this.#discover(request, route);
    if (request.method === "POST" && route?.name.startsWith("/invoke/") === true)
      return await this.#invoke(request, route);
    const message =
      "not found. This is a Holdfast endpoint: it serves /discover, /health and /invoke/{service}/{handler}";
    return json(404, { message });
  }

  async #discover(request: Request, route: RequestRoute): Promise<Response> {
    const verdict = await this.#identity?.verify(request, route.signedPath);
    if (verdict?.ok === false) return unauthorized(verdict);
    const accepted = request.headers.get(ACCEPTS_OPTIONS_HEADER) ?? "";
    const rejection = oldServerRejection(this.#manifest, accepted);
    if (rejection !== undefined) return json(426, rejection);
    return json(
      200,
      discoveryManifest(this.#manifest, request.headers.has(ACCEPTS_RELEASE_HEADER), accepted),
      MANIFEST_MEDIA_TYPE,
    );
  }

  async #invoke(request: Request, route: RequestRoute): Promise<Response> {
    // Browsers send this content type cross-origin only after a preflight request, which fails. A web page therefore cannot
    // run handlers.
    if (request.headers.get("content-type") !== FRAMES_MEDIA_TYPE)
      return json(415, { message: `the content type must be ${FRAMES_MEDIA_TYPE}` });
    this.#warnIfOpen(new URL(request.url).hostname);
    const verdict = await this.#identity?.verify(request, route.signedPath);
    if (verdict?.ok === false) return unauthorized(verdict);
    const body = await readBody(request, this.#bodyBytesMax);
    if (body === undefined)
      return json(413, { message: `the request body exceeds bodyBytesMax (${this.#bodyBytesMax})` });
    if (verdict !== undefined && !(await matchesSignedBody(verdict.claims, body)))
      return unauthorized({ problem: "modified", reason: "the request body does not match the signature" });
    try {
      const [start, ...journal] = readMessages(body, this.#bodyBytesMax);
      if (start?.type !== MessageType.Start)
        throw new ProtocolError("value-invalid", "The request body does not begin with a Start message");
      if (verdict !== undefined && verdict.claims.deployment !== start.deployment)
        return unauthorized({
          problem: "modified",
          reason: `the request was not signed for deployment ${start.deployment}`,
        });
      return this.#run(start, journal);
    } catch (error) {
      if (error instanceof ProtocolError) return json(400, { message: error.message });
      throw error;
    }
  }

  #warnIfOpen(hostname: string): void {
    if (this.#identity !== undefined || this.#hasWarned || LOOPBACK.test(hostname)) return;
    this.#hasWarned = true;
    console.warn(
      "holdfast: anyone who can reach this route can run its handlers. Set the `identityKeys` option of fetchHandler to the key that " +
        "`holdfast version --server` prints.",
    );
  }

  #run(start: StartMessage, journal: readonly EngineMessage[]): Response {
    if (start.isTrial !== true && this.#environment.left.isOpen(start))
      return json(409, { message: "this attempt or a newer one is already running on this endpoint" });
    // Give each request its own `turns` queue. Cloudflare's runtime drops the callbacks of a finished request, so a shared
    // queue would wait for those callbacks forever.
    const environment = { ...this.#environment, turns: trackMicrotaskDrain(pickDeferFunction()) };
    const body = attemptResponseStream({
      environment,
      journal,
      open: (engine) => this.#programs.open(start, engine, environment),
    });
    return new Response(body, {
      headers: {
        "content-type": FRAMES_MEDIA_TYPE,
        // Disable proxy buffering, which would delay the messages and lose them if the connection breaks.
        "cache-control": "no-store, no-transform",
        "x-accel-buffering": "no",
      },
    });
  }
}

/** Returns undefined if the body is larger than `bytesMax`. */
async function readBody(request: Request, bytesMax: number): Promise<Uint8Array<ArrayBuffer> | undefined> {
  if (Number(request.headers.get("content-length") ?? 0) > bytesMax) return undefined;
  const chunks: Uint8Array[] = [];
  let size = 0;
  const reader = request.body?.getReader();
  for (let read = await reader?.read(); read?.value !== undefined; read = await reader?.read()) {
    size += read.value.length;
    chunks.push(read.value);
    if (size <= bytesMax) continue;
    await reader?.cancel();
    return undefined;
  }
  return concatBytes(chunks);
}

function readMessages(body: Uint8Array, bytesMax: number): EngineMessage[] {
  const decoder = new FrameDecoder({ maxBodyBytes: bytesMax });
  const frames = decoder.push(body);
  if (!decoder.isBetweenFrames)
    throw new ProtocolError("truncated", "The request body ends in the middle of a frame");
  return frames.map((frame) => decodeMessage(frame.type, frame.body) as EngineMessage);
}

function unauthorized(rejection: Omit<EngineAuthRejection, "ok">): Response {
  const { headers, message } = unauthorizedResponse(rejection);
  const response = json(401, { message });
  for (const [name, value] of Object.entries(headers)) response.headers.set(name, value);
  return response;
}

function json(status: number, body: object, mediaType = "application/json"): Response {
  const headers = { "content-type": mediaType, "x-content-type-options": "nosniff" };
  return new Response(JSON.stringify(body), { status, headers });
}
