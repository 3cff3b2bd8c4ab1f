import { Agent, createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { createServer as createSecureServer } from "node:https";
import type { BlockList, Server as NetServer } from "node:net";
import type { Duplex, Readable } from "node:stream";
import { createSecureContext, type SecureContext, Server as TlsServer } from "node:tls";

import type { DrainOptions, HostTraffic } from "../model/interfaces/edge.ts";
import type { TrafficSample } from "../model/traffic-counts.ts";
import { HEADERS_BYTES_MAX } from "../network/headers-limit.ts";
import { LISTEN_BACKLOG, tryListenOnPort, listenOnFreePort, stopListening } from "../network/listen.ts";
import { isAssetMiss } from "./asset-request-detection.ts";
import { ResponseStallMonitor } from "./body-stall-monitor.ts";
import {
  lookUpHostEntry,
  EDGE_DEFAULTS,
  type Certificate,
  type EdgeListener,
  type EdgeListenConfig,
  type EdgePorts,
} from "./edge-listener.ts";
import { requestPath, SMOKE_TEST_HEADER } from "./forwarded-headers.ts";
import type { RelayCloser } from "./frame-aware-relay.ts";
import { isGrpcCall, statusPageToGrpcHeaders } from "./grpc.ts";
import { H2cDetector, EdgeHttp2Server, ALPN_PROTOCOLS } from "./http2-listener.ts";
import { UpstreamH2Pool } from "./http2-pool.ts";
import { InFlightTracker } from "./in-flight-tracker.ts";
import { sendHeadersOnly, proxyHttp2 } from "./proxy-http2.ts";
import { proxyRequest } from "./proxy-request.ts";
import { proxyUpgrade, rejectUpgrade } from "./proxy-upgrade.ts";
import { statusPageHeaders, renderEdgeStatusPage, type EdgeStatusPage } from "./render-status-page.ts";
import { resolveClientOrigin, parseTrustedProxies, type RequestOrigin } from "./request-origin.ts";
import type { RoutingSnapshot } from "./routing-snapshot.ts";
import { EdgeRequestRouter, type ProxiedRequest } from "./routing.ts";
import { httpsRedirectPage } from "./status-pages.ts";
import { CLIENT_GONE_STATUS, TrafficCounter } from "./traffic-counter.ts";

/** The delay between attempts to listen, in milliseconds. The edge proxy being replaced may still hold the port. */
const RETRY_MS = 200;
/** After this many attempts, assume that another program holds the port. */
const ATTEMPTS_MAX = 50;

class TlsContexts {
  readonly #contexts: ReadonlyMap<string, SecureContext>;

  /** Skips unusable certificates and reports them to `onProblem`. */
  constructor(all: readonly Certificate[], onProblem: (message: string) => void) {
    const contexts = new Map<string, SecureContext>();
    for (const { host, certificate, key } of all) {
      try {
        contexts.set(host.toLowerCase(), createSecureContext({ cert: certificate, key }));
      } catch (error) {
        onProblem(`The certificate for ${host} cannot be used: ${String(error)}`);
      }
    }
    this.#contexts = contexts;
  }

  find(host: string): SecureContext | undefined {
    return lookUpHostEntry(this.#contexts, host.toLowerCase());
  }
}

/**
 * The idle timeout for connections to instances. It is short because many servers close idle connections after a few seconds
 * without notice, and a request sent at that moment is lost.
 */
const IDLE_MS_MAX = 1_000;
/**
 * The idle timeout for client connections. Proxies in front of Slipway keep idle connections for a minute. With a shorter
 * timeout, they could send a request just as the connection closes.
 */
const CLIENT_IDLE_MS_MAX = 75_000;
/** The timeout for receiving request headers, in milliseconds. The body may take any time as long as it does not stall. */
const HEADERS_MS_MAX = 60_000;
/** The idle time before the first TCP keep-alive probe, in milliseconds. */
const PROBE_MS = 10_000;
/** How long in-flight requests may continue after the edge proxy starts closing, in milliseconds. */
const CLOSE_MS_MAX = 30_000;
const SWEEP_MS = 1_000;
/** The interval between checks for idle connections while closing, in milliseconds. */
const CLOSING_MS = 50;
/** The default port of https URLs. */
const TLS_PORT = 443;
const CHALLENGE_PATH = "/.well-known/acme-challenge/";

/** The IPv6 equivalent of each address, for clients that resolve "localhost" to IPv6. */
const OTHER_FAMILY: Readonly<Record<string, string>> = { "127.0.0.1": "::1", "0.0.0.0": "::" };

/** Describes a listening port that an edge proxy hands over to its successor. */
export interface PortHandover {
  /** The host and port settings that produced these ports. */
  readonly wanted: string;
  readonly ports: EdgePorts;
  readonly isSecure: boolean;
}

/** The public server in front of all applications. It selects the application by host name. */
export class EdgeProxyServer implements EdgeListener {
  readonly #servers: Server[] = [];
  readonly #agent = new Agent({ keepAlive: true, timeout: IDLE_MS_MAX });
  readonly #pool = new UpstreamH2Pool();
  readonly #traffic = new TrafficCounter();
  readonly #bodies = new ResponseStallMonitor(this.#traffic);
  readonly #inFlight = new InFlightTracker();
  readonly #routing = new EdgeRequestRouter(this.#traffic, this.#inFlight);
  readonly #open = new Set<ServerResponse>();
  /** Connections that requested a protocol upgrade. Node's servers no longer track them. */
  readonly #upgraded = new Set<Duplex>();
  readonly #http2 = new EdgeHttp2Server((request, response) => this.#serveRequest(request, response));
  readonly #priorKnowledge = new H2cDetector((socket) => this.#http2.take(socket));
  readonly #onProblem: (message: string) => void;
  readonly #links: LinkPorts;
  #trusted: BlockList = parseTrustedProxies(EDGE_DEFAULTS.trustedProxies);
  #trustedHeaders: readonly string[] = EDGE_DEFAULTS.trustedHeaders;
  #secure = new TlsContexts([], () => undefined);
  #requested = "";
  #ports: EdgePorts = { port: 0, tlsPort: undefined };
  #isLeaving = false;
  #sweeper: ReturnType<typeof setInterval> | undefined;

  /** `linkHost` is the address on which the ports of routes listen. See `EdgeRoute.port`. */
  constructor(
    onProblem: (message: string) => void = (message) => console.error(message),
    linkHost = "127.0.0.1",
  ) {
    this.#onProblem = onProblem;
    this.#links = new LinkPorts({ createServer: () => this.#createServer(false), host: linkHost, onProblem });
  }

  async listen(settings: EdgeListenConfig, last?: EdgePorts): Promise<EdgePorts> {
    this.#trusted = parseTrustedProxies(settings.trustedProxies);
    this.#trustedHeaders = settings.trustedHeaders;
    this.#routing.heldMsMax = settings.heldMsMax;
    this.#sweeper ??= setInterval(() => this.#sweep(), SWEEP_MS).unref();
    const { host, port, tlsPort } = settings;
    const requested = `${host} ${port} ${tlsPort}`;
    if (this.#requested === requested) return this.#ports;
    for (const server of this.#servers) stopListening(server);
    this.#ports = {
      port: await this.#listenOn(host, last?.port ?? port, false),
      tlsPort: tlsPort === undefined ? undefined : await this.#listenOn(host, last?.tlsPort ?? tlsPort, true),
    };
    this.#requested = requested;
    return this.#ports;
  }

  async #listenOn(host: string, requested: number, isSecure: boolean): Promise<number> {
    const port = await listenOnFreePort(this.#serve(isSecure), requested, host);
    const other = OTHER_FAMILY[host];
    if (other !== undefined) await tryListenOnPort(this.#serve(isSecure), port, other).catch(() => undefined); // IPv6 may be unavailable.
    return port;
  }

  /** Takes over a port from the edge proxy that is being replaced. */
  adopt({ wanted, ports, isSecure }: PortHandover, server: NetServer): void {
    this.#requested = wanted;
    this.#ports = ports;
    this.#serve(isSecure).listen(server, LISTEN_BACKLOG);
  }

  /** Returns the listening ports, for handover to a successor. */
  listening(): readonly { readonly port: PortHandover; readonly server: NetServer }[] {
    const info = { wanted: this.#requested, ports: this.#ports };
    return this.#servers.flatMap((server) =>
      server.listening ? [{ port: { ...info, isSecure: server instanceof TlsServer }, server }] : [],
    );
  }

  certificates(all: readonly Certificate[]): void {
    this.#secure = new TlsContexts(all, this.#onProblem);
  }

  take(snapshot: RoutingSnapshot): void {
    this.#routing.take(snapshot);
    if (!this.#isLeaving) this.#links.take(snapshot.hosts);
  }

  whenDrained(deployment: string, signal: AbortSignal, options?: DrainOptions): Promise<void> {
    return this.#inFlight.whenDrained(deployment, signal, options);
  }

  onWanted(listener: (host: string, deployment: string) => void): void {
    this.#routing.onWanted = listener;
  }

  lastVisit(host: string): number | undefined {
    return this.#traffic.lastVisit(host);
  }

  traffic(): readonly HostTraffic[] {
    return this.#traffic.hosts();
  }

  takeSamples(): readonly TrafficSample[] {
    return this.#traffic.takeSamples();
  }

  close(): Promise<void> {
    this.#routing.close();
    return this.leave(0);
  }

  /**
   * Stops listening. Active connections close after their next response. Idle connections close after `idleMs`, because
   * closing them earlier could race with a request. Resolves when all connections have closed, forcibly after 30 seconds.
   */
  async leave(idleMs: number): Promise<void> {
    this.#isLeaving = true;
    const servers = this.#servers.filter(({ listening }) => listening);
    const links = this.#links.servers.filter(({ listening }) => listening);
    const closed = Promise.all(
      [...servers, ...links].map((server) => new Promise((resolve) => server.once("close", resolve))),
    );
    for (const server of servers) stopListening(server);
    this.#links.close();
    this.#http2.leave();
    const begin = performance.now();
    const closing = setInterval(() => {
      const ms = performance.now() - begin;
      this.#inFlight.closeStreams();
      for (const server of [...this.#servers, ...links]) {
        if (ms >= idleMs) server.closeIdleConnections();
        if (ms >= CLOSE_MS_MAX) server.closeAllConnections();
      }
      if (ms >= idleMs) this.#priorKnowledge.dropOlderThan(idleMs);
      if (ms >= CLOSE_MS_MAX) this.#http2.destroy();
      if (ms >= CLOSE_MS_MAX) for (const connection of this.#upgraded) connection.destroy();
    }, CLOSING_MS);
    await closed;
    clearInterval(closing);
    clearInterval(this.#sweeper);
    this.#agent.destroy();
    this.#pool.destroy();
  }

  #serve(isSecure: boolean): Server {
    const server = this.#createServer(isSecure);
    this.#servers.push(server);
    return server;
  }

  #createServer(isSecure: boolean): Server {
    const options = {
      requestTimeout: 0,
      headersTimeout: HEADERS_MS_MAX,
      keepAliveTimeout: CLIENT_IDLE_MS_MAX,
      maxHeaderSize: HEADERS_BYTES_MAX,
      keepAlive: true,
      keepAliveInitialDelay: PROBE_MS,
      // Ignore h2c upgrades and respond over HTTP/1.1. Java's HTTP client requests such an upgrade, possibly with a body,
      // and accepts an HTTP/1.1 response.
      shouldUpgradeCallback: ({ headers }: IncomingMessage) => headers.upgrade?.toLowerCase() !== "h2c",
    };
    const server = isSecure
      ? createSecureServer({
          ...options,
          ALPNProtocols: [...ALPN_PROTOCOLS],
          SNICallback: (host, done) => done(null, this.#secure.find(host)),
        })
      : createServer(options);
    // Respond to clients that have half-closed the connection. Node supports this setting, but its type declarations omit
    // it.
    Reflect.set(server, "httpAllowHalfOpen", true);
    const onRequest = (request: IncomingMessage, response: ServerResponse): void =>
      this.#serveRequest(request, response);
    server.on("request", onRequest);
    server.on("checkContinue", onRequest); // The instance decides whether it wants the body.
    server.on("upgrade", (request, socket, head) => void this.#onUpgrade(request, socket, head));
    if (isSecure) this.#http2.attachTo(server);
    else this.#priorKnowledge.attachTo(server);
    return server;
  }

  #serveRequest(request: IncomingMessage, response: ServerResponse): void {
    this.#onRequest(request, response).catch((error: unknown) => {
      this.#onProblem(`A request to ${request.headers.host} failed: ${String(error)}`);
      response.destroy();
    });
  }

  async #onRequest(request: IncomingMessage, response: ServerResponse): Promise<void> {
    request.on("error", () => undefined); // The response is closed as well.
    this.#open.add(response);
    const call = this.#toRoutedRequest(request, () => response.destroyed);
    const onStatus = (status: number): void => this.#traffic.count(call, status);
    response.once("close", () => {
      this.#open.delete(response);
      // Count a request that ended without a status.
      if (call.headersAt === 0) onStatus(CLIENT_GONE_STATUS);
      else this.#traffic.countCancelled(call, response.statusCode);
    });
    const challenge = this.#challengeResponse(request);
    if (challenge !== undefined) return void response.end(challenge);
    const elsewhere = this.#secureAddress(call);
    if (elsewhere !== undefined) return sendPage(request, response, httpsRedirectPage(elsewhere));
    const page = await this.#routing.send(call, ({ target, additions, tracked, leave }) => {
      const onHead = (): void => {
        leave?.();
        call.headersAt = performance.now();
        if (this.#isLeaving) response.shouldKeepAlive = false;
      };
      const onStream = (close: RelayCloser): void => this.#inFlight.keepAsStream(tracked, response, close);
      const { origin } = call;
      const exchange = {
        request,
        response,
        origin,
        additions,
        tracked,
        onHead,
        onStatus,
        onStream,
        declines: (status: number, type: string | undefined) =>
          call.split?.declines(status, isAssetMiss(request, status, type)) === true,
        onCutOff: () => this.#traffic.countLateFailure(call, "cutOff"),
        onBody: (source: Readable) => this.#bodies.add(call, source, response),
      };
      return target.address.protocol === "h2c"
        ? proxyHttp2(exchange, target, this.#pool, call.arrivedAt)
        : proxyRequest(exchange, target, this.#agent);
    });
    if (page === undefined || response.destroyed) return;
    if (this.#isLeaving) response.shouldKeepAlive = false;
    onStatus(page.status);
    sendPage(request, response, page);
  }

  async #onUpgrade(request: IncomingMessage, client: Duplex, head: Uint8Array): Promise<void> {
    this.#upgraded.add(client);
    const call = this.#toRoutedRequest(request, () => client.destroyed);
    const onStatus = (status: number): void => this.#traffic.count(call, status);
    client.once("close", () => {
      this.#upgraded.delete(client);
      onStatus(CLIENT_GONE_STATUS);
    });
    client.on("error", () => client.destroy());
    const page = await this.#routing.send(call, ({ target, additions, tracked }) => {
      tracked.cut = () => client.destroy();
      const onStream = (close: RelayCloser): void => this.#inFlight.keepAsStream(tracked, client, close);
      const onDropped = (): void => this.#traffic.countLateFailure(call, "droppedSocket");
      return proxyUpgrade(
        { request, client, head, origin: call.origin, additions, tracked, onStatus, onStream, onDropped },
        target,
      );
    });
    if (page === undefined || !client.writable) return;
    onStatus(page.status);
    rejectUpgrade(request, client, page);
  }

  #toRoutedRequest(request: IncomingMessage, isGone: () => boolean): ProxiedRequest {
    const origin: RequestOrigin = resolveClientOrigin(request, this.#trusted, this.#trustedHeaders);
    // The Host header without its port or the trailing dot of a fully qualified name.
    const requested = (request.headers.host ?? "").replace(/\.?(:\d*)?$/, "").toLowerCase();
    const host = this.#links.hostByPort(request.socket.localPort) ?? requested;
    const visit = String(request.headers[SMOKE_TEST_HEADER] ?? "");
    const arrivedAt = performance.now();
    return {
      request,
      origin,
      host,
      isGone,
      visit,
      environment: undefined,
      arrivedAt,
      headersAt: 0,
      status: 0,
      canary: undefined,
      inFlightAt: undefined,
      client: undefined,
      isExcluded: false,
      split: undefined,
    };
  }

  #challengeResponse({ url = "" }: IncomingMessage): string | undefined {
    return url.startsWith(CHALLENGE_PATH)
      ? this.#routing.challenge(url.slice(CHALLENGE_PATH.length))
      : undefined;
  }

  /** Returns the https URL to redirect to, if the request used plain HTTP and the host name has a certificate. */
  #secureAddress({ host, origin, request, visit }: ProxiedRequest): string | undefined {
    const { tlsPort } = this.#ports;
    if (tlsPort === undefined || origin.protocol !== "http" || visit !== "") return undefined;
    if (this.#secure.find(host) === undefined) return undefined;
    const requested = requestPath(request);
    const path = /^\/[\x21-\x7E]*$/.test(requested) ? requested : "/";
    return `https://${host}${tlsPort === TLS_PORT ? "" : `:${tlsPort}`}${path}`;
  }

  #sweep(): void {
    this.#priorKnowledge.dropOlderThan(HEADERS_MS_MAX);
    this.#pool.sweep();
    this.#bodies.sweep(performance.now());
    this.#findGone();
  }

  /**
   * Detects disconnected clients. A client that has half-closed its connection might be waiting for the response, or might
   * have disconnected. Only a write distinguishes the two, because a disconnected client's host responds with a reset. This
   * method therefore writes an unsolicited 100 Continue, which clients ignore.
   */
  #findGone(): void {
    for (const response of this.#open) {
      const { req } = response;
      if (response.headersSent || req.httpVersionMinor === 0 || !req.socket.readableEnded) continue;
      response.writeContinue();
    }
  }
}

function sendPage(request: IncomingMessage, response: ServerResponse, page: EdgeStatusPage): void {
  if (isGrpcCall(request)) {
    request.resume();
    return sendHeadersOnly(response, statusPageToGrpcHeaders(page));
  }
  const { type, body } = renderEdgeStatusPage(page, request);
  response.writeHead(page.status, statusPageHeaders(page, type)).end(request.method === "HEAD" ? "" : body);
  request.resume(); // Discard the rest of the body, so that it does not block the next request.
}

interface LinkPortsOptions {
  readonly createServer: () => Server;
  readonly host: string;
  readonly onProblem: (message: string) => void;
}

/**
 * Local ports that each route to one host name. Applications use them to call each other, because unlike browsers, programs
 * cannot resolve subdomains of "localhost" on every system.
 */
class LinkPorts {
  readonly #options: LinkPortsOptions;
  readonly #hosts = new Map<number, string>();
  readonly #servers = new Map<number, Server>();

  constructor(options: LinkPortsOptions) {
    this.#options = options;
  }

  get servers(): readonly Server[] {
    return [...this.#servers.values()];
  }

  hostByPort(port: number | undefined): string | undefined {
    return this.#hosts.get(port ?? 0);
  }

  take(hosts: RoutingSnapshot["hosts"]): void {
    const desired = new Map(hosts.flatMap(([host, { port }]) => (port === undefined ? [] : [[port, host]])));
    this.#hosts.clear();
    for (const [port, host] of desired) this.#hosts.set(port, host);
    for (const [port, server] of this.#servers) {
      if (desired.has(port)) continue;
      this.#servers.delete(port);
      server.close();
    }
    for (const port of desired.keys()) if (!this.#servers.has(port)) void this.#open(port);
  }

  async #open(port: number): Promise<void> {
    const server = this.#options.createServer();
    this.#servers.set(port, server);
    for (let attempts = 0; this.#servers.get(port) === server; attempts++) {
      if ((await tryListenOnPort(server, port, this.#options.host)) !== undefined) {
        // The port might have been removed from the routes while `listen` was pending.
        if (this.#servers.get(port) !== server) server.close();
        return;
      }
      if (attempts === ATTEMPTS_MAX) {
        const host = this.hostByPort(port);
        this.#options.onProblem(
          `Port ${port} is in use by another program, so applications cannot reach ${host} on it.`,
        );
      }
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS).unref());
    }
  }

  /** Stops listening. Open connections stay open, because closing an idle one could race with a request. */
  close(): void {
    for (const server of this.#servers.values()) stopListening(server);
    this.#servers.clear();
  }
}
