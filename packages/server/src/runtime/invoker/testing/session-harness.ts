/** An engine harness for tests that must pass with every transport. */

import assert from "node:assert/strict";
import { generateKeyPairSync, type KeyObject } from "node:crypto";
import { createServer } from "node:http";
import { createServer as createHttp2Server } from "node:http2";

import type { ApplySettings, Invocation, ApplyOutcomeDetail, RecordBody } from "@holdfast/engine";
import { defaultApplySettings } from "@holdfast/engine";
import {
  decodeMessage,
  type EndpointManifest,
  type ProtocolMessage,
  type Servable,
} from "@holdfast/protocol";
import { fetchHandler, serve, toNodeHandler, type NodeRequest, type NodeResponse } from "@holdfast/sdk";
import { MemoryLogData, MemoryStore, MemoryStoreData } from "@holdfast/storage";

import { systemClock, type Clock } from "../../../base/clock.ts";
import { listen } from "../../../base/http/testing/loopback.ts";
import { LocalClient } from "../../../hosts/embedded/local-client.ts";
import type { EngineLimits } from "../../engine/engine-options.ts";
import { Engine } from "../../engine/engine.ts";
import { registration, StagedLog, waitTicks } from "../../processor/testing/partition-harness.ts";
import type { SpanSink } from "../../tracing/invocation-tracer.ts";
import { invokerNetworkRules } from "../egress-rules.ts";
import { EndpointResolver } from "../endpoint-address.ts";
import { createInProcessEndpoints } from "../in-process-endpoints.ts";
import { RequestSigner } from "../request-signer.ts";

/** Returns the default address rules, with no allowed or denied networks configured. */
export function anyAddress(): EndpointResolver {
  return new EndpointResolver(invokerNetworkRules({ allowed: [], denied: [] }));
}

/** Describes how the engine reaches a set of handlers. */
export interface HandlerConnection {
  /** Handlers in the engine's process. */
  readonly endpoints?: ReturnType<typeof createInProcessEndpoints>;
  /** The URL of a deployment. */
  readonly url?: string;
  /** The key that the engine uses to sign its requests. */
  readonly identity?: KeyObject;
  close?(): Promise<void>;
}

export type ConnectHandlers = (services: readonly Servable[]) => Promise<HandlerConnection>;

/** Runs the handlers in the engine's own process. */
export const inProcess: ConnectHandlers = (services) =>
  Promise.resolve({ endpoints: createInProcessEndpoints(services) });

/** Serves the handlers on a local socket. */
export const overSocket: ConnectHandlers = async (services) => {
  const served = await serve({ services, port: 0, drainTimeout: "1s" });
  return { url: served.url, close: () => served.close() };
};

/** Like `overSocket`, with an endpoint that only accepts requests signed by this engine. */
export function overSignedSocket(identity: KeyObject): ConnectHandlers {
  const { publicKey } = new RequestSigner(identity, Date.now);
  return async (services) => {
    const served = await serve({ services, port: 0, drainTimeout: "1s", identityKeys: [publicKey] });
    return { url: served.url, identity, close: () => served.close() };
  };
}

/** Mounts the handlers under a path of an app that accepts only requests signed by this engine. */
export function overRequests(http: "1.1" | "2"): ConnectHandlers {
  const identity = generateKeyPairSync("ed25519").privateKey;
  const { publicKey } = new RequestSigner(identity, Date.now);
  return async (services) => {
    const handle = toNodeHandler(fetchHandler(services, { identityKeys: [publicKey] }));
    const listener = (request: NodeRequest, response: NodeResponse): void => void handle(request, response);
    const { url, close } = await listen(http === "2" ? createHttp2Server(listener) : createServer(listener));
    return { url: `${url}/api/holdfast`, identity, close };
  };
}

export type WorldOptions = {
  readonly settings?: Partial<ApplySettings>;
  readonly limits?: Partial<EngineLimits>;
  readonly spans?: SpanSink;
  readonly clock?: Clock;
  readonly drainMs?: number;
};

/** A sequence of engines that share one log and store, together with their handlers. */
export class SessionWorld {
  engine!: Engine;
  client!: LocalClient;
  log!: StagedLog;
  readonly failures: Error[] = [];
  readonly #reach: HandlerConnection;
  readonly #options: WorldOptions;
  readonly #logMemory = new MemoryLogData();
  readonly #storeMemory = new MemoryStoreData();

  private constructor(reach: HandlerConnection, options: WorldOptions) {
    this.#reach = reach;
    this.#options = options;
  }

  static async open(reach: HandlerConnection, options: WorldOptions = {}): Promise<SessionWorld> {
    const world = new SessionWorld(reach, options);
    await world.#start();
    if (reach.url !== undefined) await world.register(reach.url);
    return world;
  }

  async #start(): Promise<void> {
    this.log = await StagedLog.open(this.#logMemory);
    this.engine = await Engine.open({
      clock: this.#options.clock ?? systemClock,
      drainMs: this.#options.drainMs ?? 0,
      log: this.log,
      store: await MemoryStore.open({ memory: this.#storeMemory }),
      endpoints: this.#reach.endpoints ?? new Map(),
      settings: { ...defaultApplySettings, ...this.#options.settings },
      ...(this.#options.limits === undefined ? {} : { limits: this.#options.limits }),
      ...(this.#options.spans === undefined ? {} : { spans: this.#options.spans }),
      ...(this.#reach.identity === undefined ? {} : { identity: this.#reach.identity }),
      onFailed: (reason) => this.failures.push(reason),
      onWarning: (message) => this.failures.push(new Error(message)),
    });
    this.client = new LocalClient(this.engine);
  }

  async register(url: string, manifest?: EndpointManifest, force = false): Promise<ApplyOutcomeDetail> {
    const found = manifest ?? (await this.engine.discover(url, {}));
    return this.request({ ...registration(this.engine.deploymentId(), url, found), breaking: true, force });
  }

  /** Sends a signal. `to` is the name of a signal or the index of an awakeable. */
  signal(id: string, to: string | number, json: unknown): Promise<ApplyOutcomeDetail> {
    const [name, index] = typeof to === "string" ? [to, undefined] : [undefined, to];
    const value = new TextEncoder().encode(JSON.stringify(json));
    return this.request({ kind: "signal", id, index, name, result: { kind: "value", value }, cause: "test" });
  }

  async request(body: RecordBody): Promise<ApplyOutcomeDetail> {
    const outcome = await this.engine.propose(body);
    assert.ok(outcome.ok, JSON.stringify(outcome));
    return outcome.detail ?? {};
  }

  /** Simulates a crash and starts a new engine from the durable state. */
  async crash(): Promise<void> {
    this.engine.abandon();
    await this.#start();
  }

  /** The total size of the rows in the latest checkpoint. */
  get storedBytes(): number {
    const rows = [...this.#storeMemory.tables.values()].flatMap((table) => [...table.values()]);
    return rows.reduce((sum, { value }) => sum + value.length, 0);
  }

  row(id: string): Readonly<Invocation> {
    const row = this.engine.tables.invocations.get(id);
    assert.ok(row, `${id} is gone`);
    return row;
  }

  status(id: string): string {
    return this.engine.tables.invocations.get(id)?.status ?? "gone";
  }

  journal(id: string): ProtocolMessage[] {
    return this.engine.tables.journal(this.row(id)).map((entry) => decodeMessage(entry.type, entry.body));
  }

  /** Returns the reason for the invocation's pause or last failed attempt, as "code: message". */
  reason(id: string): string {
    const event = this.row(id).events.at(-1);
    return `${event?.code}: ${event?.message}`;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async close(): Promise<void> {
    // Release anything that the test left blocked.
    this.log.resume();
    await this.engine.close();
    await this.#reach.close?.();
  }
}

/**
 * Waits long enough for any unwanted event to occur. The engine and the handlers share this process, so a message between
 * them takes only a few event-loop ticks, however busy the machine is.
 */
export function settle(): Promise<void> {
  return waitTicks(50);
}

/** Returns settings that retry a failed attempt immediately. */
export function quickRetries(maxAttempts: number): Pick<ApplySettings, "retryPolicy"> {
  return {
    retryPolicy: { initialIntervalMs: 1, factor: 1, maxIntervalMs: 1, maxAttempts, onMaxAttempts: "pause" },
  };
}

export type Open = (
  services: Parameters<ConnectHandlers>[0],
  options?: WorldOptions,
) => Promise<SessionWorld>;

/** Declares a test of the session contract. */
export type CheckSession = (title: string, body: (open: Open) => Promise<void>) => void;
