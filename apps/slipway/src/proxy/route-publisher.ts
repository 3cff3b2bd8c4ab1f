import { randomUUID } from "node:crypto";
import { request as httpRequest } from "node:http";

import type { DrainOptions, Edge, EdgeResponse, EdgeRoute, HostTraffic } from "../model/interfaces/edge.ts";
import { isLinkHost } from "../model/project-links.ts";
import type { TrafficSample } from "../model/traffic-counts.ts";
import { HEADERS_BYTES_MAX } from "../network/headers-limit.ts";
import { checkGrpcHealth } from "../network/http2-probe.ts";
import {
  EDGE_DEFAULTS,
  type Certificate,
  type EdgeListener,
  type EdgeListenConfig,
} from "./edge-listener.ts";
import { EdgeProxyServer } from "./edge-proxy-server.ts";
import { SMOKE_TEST_HEADER } from "./forwarded-headers.ts";
import { collectUpstreams, type UpstreamSource, type RoutingSnapshot } from "./routing-snapshot.ts";

/** The timeout for the `EdgeListener` to receive an ACME challenge response. */
const CHALLENGE_MS_MAX = 10_000;
/**
 * The header size limit for internal requests. It is higher than usual because the edge proxy adds its own headers to the
 * instance's response.
 */
const PROBE_HEADERS_BYTES_MAX = 2 * HEADERS_BYTES_MAX;
/** The HTTP statuses with which gRPC servers reject an ordinary GET request. */
const NO_PAGES = new Set([405, 415]);

/** Publishes the routing state to the `EdgeListener`: the routes from the durable objects, and the instances from the regions. */
export class RoutePublisher implements Edge {
  /** The TLS port. Undefined if the edge proxy does not listen for TLS. */
  tlsPort: number | undefined;
  readonly #regions: readonly UpstreamSource[];
  readonly #listener: EdgeListener;
  readonly #settings: EdgeListenConfig;
  readonly #routes = new Map<string, EdgeRoute>();
  readonly #challenges = new Map<string, string>();
  readonly #pass = randomUUID();
  readonly #listening = Promise.withResolvers<{ readonly host: string; readonly port: number }>();
  readonly #parts: { close(): void }[] = [];
  #isPublishing = false;

  constructor(
    regions: readonly UpstreamSource[],
    listener: EdgeListener = new EdgeProxyServer(),
    settings: Partial<EdgeListenConfig> = {},
  ) {
    this.#settings = { ...EDGE_DEFAULTS, ...settings };
    this.#regions = regions;
    this.#listener = listener;
    for (const region of regions) {
      const stop = region.onChange?.(() => this.#changed());
      if (stop !== undefined) this.closeWith({ close: stop });
    }
  }

  async listen(port: number): Promise<number> {
    const all = { ...this.#settings, port };
    this.#publish();
    const { port: listening, tlsPort } = await this.#listener.listen(all);
    this.tlsPort = tlsPort;
    const host = all.host === "0.0.0.0" || all.host === "::" ? "127.0.0.1" : all.host;
    this.#listening.resolve({ host, port: listening });
    return listening;
  }

  route(host: string, route: EdgeRoute): void {
    // Routes may arrive out of order.
    if ((this.#routes.get(host)?.version ?? 0) > route.version) return;
    this.#routes.set(host, route);
    this.#changed();
  }

  async visit(
    host: string,
    signal: AbortSignal,
    deployment?: string,
    path = "/",
    region?: string,
  ): Promise<EdgeResponse> {
    const choice = [this.#pass, deployment, region].filter((part) => part !== undefined).join(" ");
    const page = this.#fetchPage(host, signal, { deployment, choice }, path);
    const { targets = [] } = this.#upstreams(host, deployment) ?? {};
    if (targets[0]?.address.protocol !== "h2c") return page;
    const response = await page.catch(() => undefined);
    if (response !== undefined && !NO_PAGES.has(response.status)) return response;
    const address = await this.#listening.promise;
    const headers = { ":authority": `${host}:${address.port}`, [SMOKE_TEST_HEADER]: choice };
    const health = await checkGrpcHealth({ address, headers, signal });
    const respondent = health?.headers["x-slipway-deployment"];
    return health !== undefined && typeof respondent === "string"
      ? { status: health.status, deployment: respondent }
      : page;
  }

  async #fetchPage(
    host: string,
    signal: AbortSignal,
    { deployment, choice }: { readonly deployment: string | undefined; readonly choice: string },
    path: string,
  ): Promise<EdgeResponse> {
    const address = await this.#listening.promise;
    return new Promise((resolve, reject) => {
      // Node does not resolve subdomains of "localhost" on every system, so send the name only in the Host header.
      const headers = {
        host: `${host}:${address.port}`,
        accept: "text/html, application/json",
        [SMOKE_TEST_HEADER]: choice,
      };
      const request = httpRequest({
        ...address,
        path,
        headers,
        agent: false,
        signal,
        maxHeaderSize: PROBE_HEADERS_BYTES_MAX,
      });
      request.once("error", reject);
      request.once("response", (response) => {
        response.on("error", () => undefined); // Only the status matters, not the body.
        response.resume();
        const respondent = response.headers["x-slipway-deployment"];
        if (typeof respondent === "string")
          resolve({ status: response.statusCode ?? 0, deployment: respondent });
        else
          reject(
            new Error(
              `no instance responded for ${host} (${this.#upstreams(host, deployment)?.states ?? "no instances are running"})`,
            ),
          );
      });
      request.end();
    });
  }

  whenDrained(deployment: string, signal: AbortSignal, options?: DrainOptions): Promise<void> {
    this.#publish(); // Apply pending changes before the drain.
    return this.#listener.whenDrained(deployment, signal, options);
  }

  onWanted(listener: (host: string, deployment: string) => void): void {
    this.#listener.onWanted(listener);
  }

  lastVisit(host: string): number | undefined {
    return this.#listener.lastVisit(host);
  }

  /** Replaces the TLS certificates. Requests for their host names are redirected to HTTPS. */
  certificates(all: readonly Certificate[]): void {
    this.#listener.certificates(all);
  }

  closeWith(part: { close(): void }): void {
    this.#parts.push(part);
  }

  /** Returns the host names that need a certificate. Omits each version's own name, which would exhaust a CA's rate limit. */
  hosts(): readonly string[] {
    return [...this.#routes].flatMap(([host, { deployment, environment }]) =>
      deployment === undefined ||
      isLinkHost(host) ||
      (environment === undefined && host.startsWith(`${deployment}.`))
        ? []
        : [host],
    );
  }

  /**
   * Sets the response to an ACME challenge token, or removes it if `response` is undefined. Resolves when the edge proxy has
   * applied the change.
   */
  async setChallenge(token: string, response: string | undefined): Promise<void> {
    if (response === undefined) this.#challenges.delete(token);
    else this.#challenges.set(token, response);
    // The `EdgeListener` processes messages in order, so this no-op drain resolves only after the `EdgeListener` has received the
    // challenge response.
    await this.whenDrained("", AbortSignal.timeout(CHALLENGE_MS_MAX));
  }

  traffic(): readonly HostTraffic[] {
    return this.#listener.traffic();
  }

  takeSamples(): readonly TrafficSample[] {
    return this.#listener.takeSamples();
  }

  /**
   * Closes the edge proxy. Waits up to 30 s for in-flight requests. With `keep`, the edge proxy keeps running, so that the
   * next Slipway process can adopt it.
   */
  async close(options: { readonly keep?: boolean } = {}): Promise<void> {
    for (const part of this.#parts) part.close();
    await this.#listener.close(options);
  }

  /** Batches all changes of the current tick into one publish. */
  #changed(): void {
    if (this.#isPublishing) return;
    this.#isPublishing = true;
    queueMicrotask(() => {
      if (this.#isPublishing) this.#publish();
    });
  }

  #publish(): void {
    this.#isPublishing = false;
    const snapshot: RoutingSnapshot = {
      hosts: [...this.#routes],
      deployments: [...collectUpstreams(this.#regions)],
      pass: this.#pass,
      challenges: [...this.#challenges],
    };
    this.#listener.take(snapshot);
  }

  #upstreams(host: string, deployment: string | undefined) {
    return collectUpstreams(this.#regions).get(deployment ?? this.#routes.get(host)?.deployment ?? "");
  }
}
