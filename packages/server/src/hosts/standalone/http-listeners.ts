/** The server's listening ports. They open before the data is loaded and stay open until the last request is answered. */

import type { Socket } from "node:net";

import { adoptTokenHeader, STREAMED_RESPONSE_PATHS } from "../../admin/index.ts";
import {
  HttpServer,
  type HttpServerOptions,
  type MetricSample,
  HttpStartupGate,
  ReceiveBudget,
  HttpStatusCounter,
  toSample,
  type HealthProbes,
} from "../../base/index.ts";
import { ELECTION_MS, type PartitionPeers } from "../../cluster/index.ts";
import type { EngineHealth } from "../../runtime/index.ts";
import type { Config } from "./config.ts";
import type { ListenerTls } from "./tls-settings.ts";

/** How long in-flight requests may take to finish when the server closes. */
const CLOSE_GRACE_MS = 1_000;

type Source = "ingress" | "admin";

export type HttpListener = { readonly server: HttpServer; readonly gate: HttpStartupGate };

export class HttpListeners implements HealthProbes {
  /** Set once the data has been loaded. */
  engine: { health(): Pick<EngineHealth, "status" | "reason" | "refusal"> } | undefined;
  /** While true, each response closes its connection, so that clients move to another process without a failed request. */
  isDraining = false;
  readonly budget: ReceiveBudget;
  readonly #requests = new HttpStatusCounter();
  readonly #onInternalError: (error: unknown) => void;
  readonly #closing = new AbortController();
  readonly #open = new Map<Source, HttpListener>();
  readonly #peers: PartitionPeers | undefined;
  /** How long a partition may be between two leaders before this server is not ready. */
  readonly #electionMs: number;

  private constructor(
    values: Config,
    onInternalError: (error: unknown) => void,
    peers: PartitionPeers | undefined,
  ) {
    this.#peers = peers;
    this.#electionMs = values["log.url"] === "" ? 0 : values["cluster.takeOverAfter"] + ELECTION_MS;
    this.#onInternalError = onInternalError;
    this.budget = new ReceiveBudget(values["ingress.receivingBytesMax"], "ingress.receivingBytesMax");
  }

  /**
   * Opens the ports. Requests wait until a handler is installed in their port's `HttpStartupGate`. With `peers`, the supervisor
   * owns the ports, and the connections arrive through `adopt`.
   */
  static async open(
    values: Config,
    tls: ListenerTls,
    onInternalError: (error: unknown) => void,
    sources: readonly Source[] = ["ingress", "admin"],
    peers?: PartitionPeers,
  ): Promise<HttpListeners> {
    const listeners = new HttpListeners(values, onInternalError, peers);
    try {
      for (const source of sources) listeners.#open.set(source, await listeners.#listen(source, values, tls));
    } catch (error) {
      await listeners.close(0);
      throw error;
    }
    return listeners;
  }

  adopt(source: Source, socket: Socket): void {
    const listener = this.#open.get(source);
    if (listener === undefined) socket.destroy();
    else listener.server.adopt(socket);
  }

  /** Aborts when the ports start to close. */
  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  get ingress(): HttpListener {
    return this.#at("ingress");
  }

  get admin(): HttpListener {
    return this.#at("admin");
  }

  get all(): readonly HttpListener[] {
    return [...this.#open.values()];
  }

  get hasConnections(): boolean {
    return this.all.some(({ server }) => server.use.connections > 0);
  }

  /** The ingress URL, or "" if there is no ingress port. */
  get ingressUrl(): string {
    return this.#open.get("ingress")?.server.url ?? "";
  }

  #at(source: Source): HttpListener {
    const listener = this.#open.get(source);
    if (listener === undefined) throw new Error("The server is not listening");
    return listener;
  }

  whyNotAlive(): string | undefined {
    const health = this.engine?.health();
    return health?.status === "failed" ? health.reason : undefined;
  }

  whyNotReady(): string | undefined {
    if (this.closing.aborted) return "it is shutting down";
    if (this.engine === undefined) return "it is loading its data";
    const [leaderless] = this.#peers?.leaderlessFor(this.#electionMs) ?? [];
    return (
      this.engine.health().refusal ??
      (leaderless === undefined ? this.#peers?.whyNotReady : `partition ${leaderless} is unavailable`)
    );
  }

  async #listen(source: Source, values: Config, tls: ListenerTls): Promise<HttpListener> {
    const gate = new HttpStartupGate(source, this, this.#onInternalError);
    const options: HttpServerOptions = {
      handler: (req, res) => {
        if (this.isDraining) res.shouldKeepAlive = false;
        if (source === "admin") adoptTokenHeader(req);
        gate.handle(req, res);
      },
      source,
      host: values[`${source}.host`],
      port: values[`${source}.port`],
      connectionsMax: values[`${source}.connectionsMax`],
      bodyBytesMax: values[`${source}.bodyBytesMax`],
      http2: source === "admin" && values["admin.http2"] === "on",
      streamedPaths: source === "admin" ? STREAMED_RESPONSE_PATHS : [],
      tls: tls[source],
      meter: source === "ingress" ? this.#requests : undefined,
      budget: this.budget,
      headerBytesMax: values["ingress.headerBytesMax"],
      headersMax: values["ingress.headersMax"],
      urlBytesMax: values["ingress.urlBytesMax"],
      requestTimeoutMs: values["ingress.requestTimeout"],
      idleTimeoutMs: values["ingress.idleTimeout"],
      onInternalError: this.#onInternalError,
    };
    const server =
      this.#peers === undefined ? await HttpServer.listen(options) : HttpServer.adopting(options);
    return { server, gate };
  }

  measure(): MetricSample[] {
    const connections = this.#open.get("ingress")?.server.use.connections ?? 0;
    return [toSample("holdfast_ingress_connections", connections), ...this.#requests.measure()];
  }

  /** Closes the ports and gives in-flight requests `graceMs` to finish. A second call does nothing. */
  async close(graceMs: number = CLOSE_GRACE_MS): Promise<void> {
    this.#closing.abort();
    const open = this.all;
    this.#open.clear();
    await Promise.all(open.map(({ server }) => server.close(graceMs)));
  }
}
