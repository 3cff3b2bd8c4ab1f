import { createHash } from "node:crypto";
import { closeSync, mkdirSync, openSync, readdirSync, readFileSync } from "node:fs";
import type { Socket } from "node:net";
import { dirname, extname, join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";

import type { DrainOptions, HostTraffic } from "../model/interfaces/edge.ts";
import type { TrafficSample } from "../model/traffic-counts.ts";
import {
  reconnectDetachedProcess,
  DETACHED_LINGER_MS,
  startDetachedProcess,
} from "../processes/detached-process-socket.ts";
import { killOrphans, PROCESS_OWNER_ENV_VAR } from "../processes/orphans.ts";
import { onEdgeMessage, sendEdgeMessage, type EdgeCommand, type EdgeReport } from "./control-messages.ts";
import type { Certificate, EdgeListener, EdgeListenConfig, EdgePorts } from "./edge-listener.ts";
import type { RoutingSnapshot } from "./routing-snapshot.ts";

const PROGRAM = fileURLToPath(new URL("program.ts", import.meta.url));
/** The initial delay before restarting a process that exited immediately. It doubles with each attempt. */
const BACKOFF_MS = 50;
const BACKOFF_MS_MAX = 5_000;

export interface EdgeProcessOptions {
  readonly dataDirectory: string;
  readonly onWarning: (message: string) => void;
  /** How long the process keeps running without Slipway, in milliseconds. Default: no limit. */
  readonly lingerMs?: number;
  /** The program version to run. By default, it is derived from the source code. */
  readonly version?: string;
}

/** Runs the `EdgeListener` in a separate process. Adopts the process of an earlier Slipway run, and restarts the process if it dies. */
export class EdgeProcess implements EdgeListener {
  readonly #options: EdgeProcessOptions;
  readonly #directory: string;
  readonly #version: string;
  /** The pending drains, keyed by the ID of their `EdgeCommand`. */
  readonly #draining = new Map<number, { readonly order: EdgeCommand; readonly tell: () => void }>();
  readonly #lastVisits = new Map<string, number>();
  readonly #samples: TrafficSample[] = [];
  #onWanted: (host: string, deployment: string) => void = () => undefined;
  #snapshot: RoutingSnapshot | undefined;
  #certificates: readonly Certificate[] | undefined;
  #traffic: readonly HostTraffic[] = [];
  #connection: Socket | undefined;
  #ports: EdgePorts | undefined;
  #isClosed = false;
  #drains = 0;
  pid = 0;

  constructor(options: EdgeProcessOptions) {
    this.#options = options;
    this.#directory = dirname(this.#file);
    this.#version = options.version ?? versionOfProgram(options.lingerMs ?? DETACHED_LINGER_MS);
  }

  listen(settings: EdgeListenConfig): Promise<EdgePorts> {
    return this.#connect(settings);
  }

  take(snapshot: RoutingSnapshot): void {
    this.#snapshot = snapshot;
    this.#send({ kind: "take", snapshot });
  }

  certificates(all: readonly Certificate[]): void {
    this.#certificates = all;
    this.#send({ kind: "certificates", all });
  }

  async whenDrained(deployment: string, signal: AbortSignal, options: DrainOptions = {}): Promise<void> {
    signal.throwIfAborted();
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const id = this.#drains++;
    const order = { kind: "drain", id, deployment, options } as const;
    const onAbort = (): void => {
      this.#send({ kind: "forget", id });
      reject(signal.reason as Error);
    };
    signal.addEventListener("abort", onAbort, { once: true });
    this.#draining.set(id, { order, tell: resolve });
    this.#send(order);
    await promise.finally(() => {
      this.#draining.delete(id);
      signal.removeEventListener("abort", onAbort);
    });
  }

  onWanted(listener: (host: string, deployment: string) => void): void {
    this.#onWanted = listener;
  }

  lastVisit(host: string): number | undefined {
    return this.#lastVisits.get(host);
  }

  traffic(): readonly HostTraffic[] {
    return this.#traffic;
  }

  takeSamples(): readonly TrafficSample[] {
    return this.#samples.splice(0);
  }

  async close({ keep = false }: { readonly keep?: boolean } = {}): Promise<void> {
    this.#isClosed = true;
    const connection = this.#connection;
    if (connection === undefined || connection.destroyed) return;
    const closed = new Promise((resolve) => connection.once("close", resolve));
    if (keep) connection.end();
    else this.#send({ kind: "close" });
    await closed;
  }

  /** Connects to the process. Resolves when it is listening and has received the current state. */
  async #connect(settings: EdgeListenConfig): Promise<EdgePorts> {
    const known = await reconnectDetachedProcess(this.#file);
    // Kill any edge proxy process that cannot be reconnected to, because it might still hold the ports. Such a process can
    // be left over from an earlier data directory at the same path.
    if (known === undefined) killOrphans(this.#directory);
    const connection = known ?? (await this.#start());
    const held = Promise.withResolvers<string>();
    const listening = Promise.withResolvers<EdgePorts>();
    let isServing = false;
    onEdgeMessage<EdgeReport>(connection, (report) => {
      if (report.kind === "held") {
        this.pid = report.pid;
        held.resolve(report.program);
      } else if (report.kind === "listening") listening.resolve(report.ports);
      else if (report.kind === "failed") listening.reject(new Error(report.message));
      else this.#onReport(report);
    });
    connection.once("close", () => {
      for (const awaited of [held, listening]) awaited.reject(new Error("the process exited"));
      if (isServing) void this.#reconnect(settings);
    });
    for (const { promise } of [held, listening]) promise.catch(() => undefined); // They may reject before they are awaited.
    if (known !== undefined && (await held.promise) !== this.#version) {
      await this.#replace(connection);
      return this.#connect(settings);
    }
    this.#connection = connection;
    // Send the snapshot before listening, because the first requests are routed with it.
    if (this.#certificates !== undefined) this.certificates(this.#certificates);
    if (this.#snapshot !== undefined) this.take(this.#snapshot);
    this.#send({ kind: "listen", settings, last: this.#ports });
    for (const { order } of this.#draining.values()) this.#send(order);
    const ports = await listening.promise;
    isServing = true;
    this.#warnOfPortChange(settings.port, this.#ports?.port, ports.port);
    this.#warnOfPortChange(settings.tlsPort, this.#ports?.tlsPort, ports.tlsPort);
    this.#ports = ports;
    return ports;
  }

  /**
   * Warns if the actual port differs from the one that clients expect, which is the previously used port or otherwise the
   * requested one.
   */
  #warnOfPortChange(requested = 0, before = requested, present = before): void {
    if (before === 0 || before === present) return;
    const reason = "it is in use or requires more privileges";
    this.#options.onWarning(
      `Port ${before} cannot be used: ${reason}. Traffic is served on port ${present}.`,
    );
  }

  async #reconnect(settings: EdgeListenConfig): Promise<void> {
    if (this.#isClosed) return;
    this.#options.onWarning("The edge proxy exited and is being restarted.");
    for (let pause = BACKOFF_MS; !this.#isClosed; pause = Math.min(2 * pause, BACKOFF_MS_MAX)) {
      try {
        await this.#connect(settings);
        return;
      } catch (error) {
        this.#options.onWarning(`The edge proxy could not be started: ${String(error)}`);
        await delay(pause);
      }
    }
  }

  get #file(): string {
    return edgeLocatorFilePath(this.#options.dataDirectory);
  }

  #start(launch?: (args: readonly string[]) => void): Promise<Socket> {
    const directory = this.#directory;
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    const log = openSync(join(directory, "edge.log"), "a", 0o600);
    return startDetachedProcess({
      module: PROGRAM,
      args: [this.#version],
      file: this.#file,
      lingerMs: this.#options.lingerMs ?? DETACHED_LINGER_MS,
      directory,
      environment: { [PROCESS_OWNER_ENV_VAR]: directory },
      stdio: ["ignore", log, log],
      ...(launch === undefined ? {} : { launch }),
    }).finally(() => closeSync(log));
  }

  /**
   * Replaces a process that runs another version. The old process starts the new one and hands over its ports. If that
   * fails, the old process is closed.
   */
  async #replace(old: Socket): Promise<void> {
    try {
      const next = await this.#start((args) => sendEdgeMessage(old, { kind: "replace", args }));
      next.destroy();
      old.destroy();
    } catch (error) {
      this.#options.onWarning(String(error));
      const ended = new Promise((resolve) => old.once("close", resolve));
      sendEdgeMessage(old, { kind: "close" });
      await ended;
    }
  }

  #onReport(report: EdgeReport): void {
    switch (report.kind) {
      case "wanted":
        return this.#onWanted(report.host, report.deployment);
      case "drained":
        return this.#draining.get(report.id)?.tell();
      case "problem":
        return this.#options.onWarning(report.message);
      case "traffic":
        this.#traffic = report.hosts;
        for (const { host, lastVisit } of report.hosts) this.#lastVisits.set(host, lastVisit);
        return;
      case "samples":
        return void this.#samples.push(...report.samples);
      default:
    }
  }

  #send(order: EdgeCommand): void {
    if (this.#connection !== undefined) sendEdgeMessage(this.#connection, order);
  }
}

export function edgeLocatorFilePath(dataDirectory: string): string {
  return join(dataDirectory, "edge", "socket");
}

/** Returns a digest of the edge proxy's source code, the Node version, and the settings that are fixed at startup. */
function versionOfProgram(lingerMs: number): string {
  const digest = createHash("sha256").update(`${process.version} ${lingerMs}`);
  const folder = fileURLToPath(new URL(".", import.meta.url));
  for (const name of readdirSync(folder).toSorted()) {
    if (name.endsWith(extname(PROGRAM)) && !name.endsWith(".test.ts"))
      digest.update(readFileSync(join(folder, name)));
  }
  return digest.digest("hex");
}
