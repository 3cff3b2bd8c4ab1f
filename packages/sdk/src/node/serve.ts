/** Serves handlers over HTTP on Node. One port provides discovery, health checks, and an upgrade to the native protocol. */
import { randomBytes } from "node:crypto";
import {
  createServer,
  STATUS_CODES,
  type IncomingMessage,
  type Server,
  type ServerResponse,
} from "node:http";
import type { AddressInfo } from "node:net";
import type { Duplex } from "node:stream";

import {
  ABORT_REASON_CONNECTION_LOST,
  ACCEPTS_OPTIONS_HEADER,
  ACCEPTS_RELEASE_HEADER,
  KEY_EXCHANGE_HEADER,
  type Duration,
  encodeBase64Url,
  type EndpointManifest,
  errorMessage,
  escapeLine,
  FRAME_BODY_BYTES_MAX,
  INSTANCE_ID_HEADER,
  LEADER_TERM_HEADER,
  readLimitOption,
  MANIFEST_MEDIA_TYPE,
  NATIVE_TRANSPORT_PATH,
  NATIVE_UPGRADE_TOKEN,
  type OptionNames,
  SIGNATURE_HEADER,
  type SignedRequestParts,
  warnOfUnknownOptions,
} from "@holdfast/protocol";

import { toMilliseconds } from "../definition/durations.ts";
import { toRuntimeDefinitions } from "../definition/runtime-definition.ts";
import { HandlerRegistry } from "../endpoint/handler-table.ts";
import { discoveryManifest, endpointManifest, oldServerRejection } from "../endpoint/manifest.ts";
import { SdkNativeConnection } from "../endpoint/native-connection.ts";
import { manifestWithRelease } from "../endpoint/release-name.ts";
import { normalizePath } from "../endpoint/request-route.ts";
import { unauthorizedResponse } from "../endpoint/signature-claims.ts";
import type { ServedEndpoint, ServeOptions } from "../node-options.ts";
import { defaultSessionEnvironment, SESSION_OPTION_KEYS, setBackgroundTimer } from "../replay/environment.ts";
import type { SignedChannelVerifier } from "./channel-verifier.ts";
import { EngineAuthenticator, completeKeyExchange } from "./engine-authentication.ts";
import { LeaderEpochTracker } from "./leader-terms.ts";

const INSTANCE_BYTES = 16;
const PORT = 9080;
const HOST = "127.0.0.1";
const SESSIONS_MAX = 10_000;
const DRAIN_TIMEOUT: Duration = "10s";
const NODE_MAJOR_MIN = 20;
/** A connection that is silent for this long is considered lost. The engine pings every ten seconds. */
const IDLE_MS_MAX = 60_000;

/**
 * Serves handlers to a Holdfast server.
 *
 * @throws Error if Node is too old, a definition or an option is invalid, or the port is in use.
 * @example
 * const endpoint = await serve({ services: [deploy, cleanup], port: 9080 });
 * console.log(`register ${endpoint.url}`);
 */
export async function serve(options: ServeOptions): Promise<ServedEndpoint> {
  requireNodeVersion(process.versions.node);
  warnOfUnknownOptions(options, OPTIONS, "serve");
  const endpoint = new NodeEndpoint(options);
  await endpoint.listen();
  return endpoint;
}

/** Throws an Error if this version of Node is too old. */
export function requireNodeVersion(version: string): void {
  if (Number.parseInt(version, 10) >= NODE_MAJOR_MIN) return;
  throw new Error(
    `holdfast requires Node ${NODE_MAJOR_MIN} or later to serve handlers, but this is Node ${version}. ` +
      "Install a current version of Node (https://nodejs.org).",
  );
}

class NodeEndpoint implements ServedEndpoint {
  readonly #options: ServeOptions & { readonly sessionsMax: number; readonly frameBytesMax: number };
  readonly #manifest: EndpointManifest;
  readonly #programs: HandlerRegistry;
  readonly #environment;
  readonly #server: Server;
  readonly #identity: EngineAuthenticator | undefined;
  readonly #connections = new Map<SdkNativeConnection, Peer>();
  readonly #drainMs: number;
  readonly #terms = new LeaderEpochTracker();
  /** A random id for this process. Engines use it to distinguish replicas that share an address. */
  readonly #instance: string = encodeBase64Url(randomBytes(INSTANCE_BYTES));
  #isClosing = false;
  #closed: Promise<void> | undefined;

  constructor(provided: ServeOptions) {
    const definitions = toRuntimeDefinitions(provided.services);
    const options = {
      ...provided,
      basePath: normalizePath(provided.basePath ?? ""),
      sessionsMax: Math.ceil(
        readLimitOption(provided.sessionsMax, "serve: sessionsMax", "count") ?? SESSIONS_MAX,
      ),
      frameBytesMax:
        readLimitOption(provided.frameBytesMax, "serve: frameBytesMax", "bytes") ?? FRAME_BODY_BYTES_MAX,
    };
    this.#options = options;
    this.#manifest = manifestWithRelease(endpointManifest(definitions, ["native"], options), options.release);
    this.#programs = new HandlerRegistry(definitions, options.interceptors);
    this.#environment = defaultSessionEnvironment(options);
    this.#drainMs = toMilliseconds(options.drainTimeout ?? DRAIN_TIMEOUT, "drainTimeout");
    this.#identity =
      options.identityKeys === undefined
        ? undefined
        : new EngineAuthenticator(options.identityKeys, options.identityAuthorities, Date.now);
    this.#server = createServer((request, response) => this.#respond(request, response));
    this.#server.on("upgrade", (request, socket, head) => this.#upgrade(request, socket, head));
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  get url(): string {
    const host = this.#options.host ?? HOST;
    const name = host === "0.0.0.0" || host === "::" ? "localhost" : host.includes(":") ? `[${host}]` : host;
    return `http://${name}:${this.port}${this.#options.basePath ?? ""}`;
  }

  listen(): Promise<void> {
    return new Promise((resolve, reject) => {
      const port = this.#options.port ?? PORT;
      const host = this.#options.host ?? HOST;
      const fail = (error: Error): void => reject(listenError(error, host, port));
      this.#server.once("error", fail);
      this.#server.listen(port, host, () => {
        this.#server.off("error", fail);
        resolve();
      });
    });
  }

  async close(options: Pick<ServeOptions, "drainTimeout"> = {}): Promise<void> {
    warnOfUnknownOptions(options, { drainTimeout: true }, "close");
    this.#closed ??= this.#close(toMilliseconds(options.drainTimeout, "drainTimeout") ?? this.#drainMs);
    await this.#closed;
  }

  async #close(drainMs: number): Promise<void> {
    this.#isClosing = true;
    const drainsUntil = this.#environment.elapsed() + drainMs;
    const closed = new Promise<void>((resolve) => {
      this.#server.close(() => resolve());
    });
    const drained = Promise.all(
      [...this.#connections.keys()].map((connection) => connection.drain("shutting down")),
    );
    await withinMs(drained, drainMs);
    for (const connection of this.#connections.keys()) connection.close("shutting down");
    this.#server.closeAllConnections();
    for (const { socket } of this.#connections.values())
      setTimeout(() => socket.destroy(), SOCKET_END_MS_MAX).unref();
    this.#abortOrphansAt(drainsUntil);
    await closed;
  }

  /**
   * A step outlives its attempt if the server stops first, or if its handler fails. No connection drains such a step, and it
   * would keep the process alive. `close` does not wait for it, because this endpoint can no longer report its result.
   */
  #abortOrphansAt(time: number): void {
    const { left, process, elapsed } = this.#environment;
    const abort = (): void => left.abortStartedBy(process, new Error("shutting down"), elapsed());
    setBackgroundTimer(Math.min(Math.max(0, time - elapsed()), TIMEOUT_MS_MAX), abort);
  }

  #respond(request: IncomingMessage, response: ServerResponse): void {
    const path = routePath(request, this.#options.basePath ?? "");
    if (request.method !== "GET" && request.method !== "HEAD") {
      sendJson(response, 405, {
        message:
          "This endpoint serves handlers to a Holdfast server and does not accept calls. " +
          "Send calls to the server's ingress (port 8080 by default).",
      });
    } else if (path === "/discover") {
      const verdict = this.#identity?.verify(toSignedRequest(request), readSignature(request));
      const accepted = String(request.headers[ACCEPTS_OPTIONS_HEADER] ?? "");
      const manifest = discoveryManifest(this.#manifest, ACCEPTS_RELEASE_HEADER in request.headers, accepted);
      if (verdict?.ok === false) {
        const { headers, message } = unauthorizedResponse(verdict);
        for (const [name, value] of Object.entries(headers)) response.setHeader(name, value);
        sendJson(response, 401, { message });
      } else {
        const rejection = oldServerRejection(manifest, accepted);
        if (rejection === undefined) sendJson(response, 200, manifest, MANIFEST_MEDIA_TYPE);
        else sendJson(response, 426, rejection);
      }
    } else if (path === "/health") {
      sendJson(response, this.#isClosing ? 503 : 200, { status: this.#isClosing ? "closing" : "ok" });
    } else {
      const message = `not found. This is a Holdfast endpoint: it serves /discover, /health, and the native protocol at ${NATIVE_TRANSPORT_PATH}`;
      sendJson(response, 404, { message });
    }
  }

  #upgrade(request: IncomingMessage, socket: Duplex, head: Uint8Array): void {
    socket.on("error", () => {}); // No handling is needed, because a "close" event follows.
    const path = routePath(request, this.#options.basePath ?? "");
    const protocol = String(request.headers.upgrade ?? "").toLowerCase();
    if (path !== NATIVE_TRANSPORT_PATH)
      rejectUpgrade(socket, 404, `the native protocol is served at ${NATIVE_TRANSPORT_PATH}`);
    else if (protocol !== NATIVE_UPGRADE_TOKEN)
      rejectUpgrade(socket, 426, `this endpoint supports ${NATIVE_UPGRADE_TOKEN}, not ${protocol}`);
    else if (this.#isClosing) rejectUpgrade(socket, 503, "shutting down");
    else if (this.#terms.isOver(request.headers[LEADER_TERM_HEADER]))
      rejectUpgrade(socket, 409, "another server is now the leader of this cluster");
    else if (this.#identity === undefined) this.#connect(request, socket, head, {});
    else this.#authenticate(this.#identity, request, socket, head);
  }

  #authenticate(
    identity: EngineAuthenticator,
    request: IncomingMessage,
    socket: Duplex,
    head: Uint8Array,
  ): void {
    const verdict = identity.verify(toSignedRequest(request), readSignature(request));
    const channel = verdict.ok ? completeKeyExchange(verdict) : undefined;
    if (!verdict.ok || channel === undefined) {
      const { headers, message } = unauthorizedResponse(
        verdict.ok ? { problem: "modified", reason: "the signature has no valid channel key" } : verdict,
      );
      rejectUpgrade(socket, 401, message, headers);
    } else {
      const { deployment } = verdict.claims;
      this.#connect(request, socket, head, { deployment, share: channel.share, opener: channel.opener });
    }
  }

  /** Returns the invocations that have open attempts on connections from other engines. */
  #openFor(engine: unknown): readonly string[] {
    return [...this.#connections].flatMap(([connection, peer]) =>
      peer.engine === engine ? [] : connection.invocationIds,
    );
  }

  #connect({ headers }: IncomingMessage, socket: Duplex, head: Uint8Array, trust: VerifiedUpgrade): void {
    const engine = headers[INSTANCE_ID_HEADER];
    const term = headers[LEADER_TERM_HEADER];
    const connection = new SdkNativeConnection({
      pipe: {
        write: (bytes) => socket.write(bytes),
        cork: () => socket.cork(),
        uncork: () => socket.uncork(),
        end: () => socket.end(),
        destroy: () => socket.destroy(),
      },
      programs: this.#programs,
      environment: this.#environment,
      frameBytesMax: this.#options.frameBytesMax,
      sessionsMax: this.#options.sessionsMax,
      ...(trust.deployment === undefined ? {} : { deployment: trust.deployment }),
      ...(engine === undefined ? {} : { saysAtWork: true, openElsewhere: this.#openFor(engine) }),
      onProblem: warnOfConnection,
    });
    this.#connections.set(connection, { socket, engine, term });
    this.#terms.begin(term);
    // Close the connections of former leaders, whose messages may still be in flight.
    for (const peer of this.#connections.values()) if (this.#terms.isOver(peer.term)) peer.socket.destroy();
    socket.write(
      `HTTP/1.1 101 ${STATUS_CODES[101]}\r\nConnection: Upgrade\r\nUpgrade: ${NATIVE_UPGRADE_TOKEN}\r\n` +
        (trust.share === undefined ? "" : `${KEY_EXCHANGE_HEADER}: ${trust.share}\r\n`) +
        (engine !== undefined ? `${INSTANCE_ID_HEADER}: ${this.#instance}\r\n\r\n` : "\r\n"),
    );
    const receive = (chunk: Uint8Array): void => {
      if (trust.opener === undefined) connection.receive(chunk);
      else receiveSealed(connection, trust.opener, chunk, socket);
    };
    if (hasTimeout(socket)) {
      socket.setNoDelay(true);
      socket.setTimeout(IDLE_MS_MAX, () => socket.destroy());
    }
    socket.on("data", receive);
    socket.on("drain", () => connection.resume());
    // HTTP sockets stay half-open by default, but an engine that has closed its side is gone.
    socket.on("end", () => socket.destroy());
    socket.on("close", () => {
      this.#connections.delete(connection);
      connection.lost(ABORT_REASON_CONNECTION_LOST);
    });
    if (head.length > 0) receive(head);
  }
}

/** Adds a suggested fix to the error for a port that is in use. Keeps the properties of Node's error, such as `code`. */
function listenError(error: Error, host: string, port: number): Error {
  if (!("code" in error) || error.code !== "EADDRINUSE") return error;
  const message =
    `Cannot serve the handlers, because port ${port} on ${host} is already in use (EADDRINUSE). ` +
    "Stop the program that uses the port, or pass a different `port` to serve().";
  return Object.assign(new Error(message), error);
}

/** The engine at the other end of a connection. */
interface Peer {
  readonly socket: Duplex;
  /** The instance id that the engine sent, or `undefined` if it sent none. */
  readonly engine: unknown;
  /** The value of `LEADER_TERM_HEADER`. */
  readonly term: unknown;
}

/** The result of a verified upgrade. It is empty if the endpoint has no `identityKeys`. */
interface VerifiedUpgrade {
  readonly deployment?: string;
  readonly share?: string;
  readonly opener?: SignedChannelVerifier;
}

function receiveSealed(
  connection: SdkNativeConnection,
  opener: SignedChannelVerifier,
  chunk: Uint8Array,
  socket: Duplex,
): void {
  let payloads: readonly Uint8Array[];
  try {
    payloads = opener.push(chunk);
  } catch (error) {
    warnOfConnection(errorMessage(error));
    connection.lost("data on the connection did not come from the engine that opened it");
    socket.destroy();
    return;
  }
  for (const payload of payloads) connection.receive(payload);
}

function warnOfConnection(message: string): void {
  console.warn(`holdfast: closed a connection: ${escapeLine(message)}`);
}

function toSignedRequest({ method, headers, url }: IncomingMessage): SignedRequestParts {
  return { method: method ?? "", authority: headers.host ?? "", path: url ?? "" };
}

function readSignature({ headers }: IncomingMessage): string | undefined {
  const value = headers[SIGNATURE_HEADER];
  return typeof value === "string" ? value : undefined;
}

/** How long a socket has to close on its own before it is destroyed. */
const SOCKET_END_MS_MAX = 1_000;

interface NetworkSocket {
  setNoDelay(on: boolean): void;
  setTimeout(ms: number, callback: () => void): void;
}

function hasTimeout(socket: object): socket is NetworkSocket {
  return "setNoDelay" in socket && "setTimeout" in socket;
}

const OPTIONS: OptionNames<ServeOptions> = {
  ...SESSION_OPTION_KEYS,
  services: true,
  release: true,
  port: true,
  host: true,
  basePath: true,
  sessionsMax: true,
  frameBytesMax: true,
  identityKeys: true,
  identityAuthorities: true,
  drainTimeout: true,
};

function routePath(request: IncomingMessage, basePath: string): string | undefined {
  const path = (request.url ?? "").split("?")[0] ?? "";
  return path.startsWith(basePath) ? path.slice(basePath.length) : undefined;
}

function sendJson(response: ServerResponse, status: number, body: object, type = "application/json"): void {
  response.writeHead(status, { "content-type": type, "x-content-type-options": "nosniff" });
  response.end(JSON.stringify(body));
}

function rejectUpgrade(
  socket: Duplex,
  status: number,
  message: string,
  headers: Readonly<Record<string, string>> = {},
): void {
  const body = JSON.stringify({ message });
  socket.end(
    `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\nConnection: close\r\nContent-Type: application/json\r\n` +
      "X-Content-Type-Options: nosniff\r\n" +
      Object.entries(headers)
        .map(([name, value]) => `${name}: ${value}\r\n`)
        .join("") +
      `Content-Length: ${new TextEncoder().encode(body).length}\r\n\r\n${body}`,
  );
  // Keep reading, because a paused socket does not detect that the peer has closed it.
  socket.resume();
  setTimeout(() => socket.destroy(), SOCKET_END_MS_MAX).unref();
}

/** The maximum delay of setTimeout, in milliseconds. */
const TIMEOUT_MS_MAX = 2 ** 31 - 1;

async function withinMs(work: Promise<unknown>, ms: number): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise<void>((resolve) => {
    timer = setTimeout(resolve, Math.min(ms, TIMEOUT_MS_MAX));
  });
  await Promise.race([work, timeout]);
  clearTimeout(timer);
}
