/** A test fixture with a real in-process engine that invokes handlers of Restate's SDK over a socket. */
import assert from "node:assert/strict";
import type { KeyObject } from "node:crypto";
import { afterEach } from "node:test";

import { defaultApplySettings, type ApplySettings, type Invocation, type RecordBody } from "@holdfast/engine";
import { messageTypeName, type HandlerKind, type HandlerRef } from "@holdfast/protocol";
import { LocalClient } from "@holdfast/server";
import {
  Engine,
  MemoryLogData,
  MemoryLog,
  MemoryStore,
  MemoryStoreData,
  systemClock,
} from "@holdfast/server/internals";

/** Refers to a handler by its name, without its definition. */
export function ref<Input, Output>(
  name: string,
  kind: HandlerKind = "plain",
): HandlerRef<[input?: Input], Output> {
  const [service = "", handler = ""] = name.split("/");
  return { service, handler, kind } as HandlerRef<[input?: Input], Output>;
}

/** Like `ref`, but for a handler of an object or workflow. */
export function keyedRef<Input, Output>(
  name: string,
  kind: HandlerKind = "exclusive",
): HandlerRef<[key: string, input?: Input], Output> {
  return ref(name, kind) as unknown as HandlerRef<[key: string, input?: Input], Output>;
}

export type WorldOptions = {
  readonly settings?: Partial<ApplySettings>;
  readonly identity?: KeyObject;
  readonly drainMs?: number;
  readonly isLambda?: boolean;
  /** Replaces the system clock's function for setting the engine's timers. */
  readonly after?: typeof systemClock.after;
};

/** Retries almost immediately, because the tests check the number of attempts and not the delays. */
const quickRetries = {
  initialIntervalMs: 5,
  factor: 1,
  maxIntervalMs: 5,
  maxAttempts: 5,
  onMaxAttempts: "pause",
} as const;

const open = new Set<World>();
afterEach(async () => {
  for (const world of open) await world.close();
});

type Closable = { readonly url: string; close(): Promise<void> };

export class World {
  engine!: Engine;
  client!: LocalClient;
  /** Milliseconds added to the elapsed time that the engine's timeouts see. */
  skippedMs = 0;
  readonly troubles: string[] = [];
  readonly #options: WorldOptions;
  readonly #endpoints: Closable[];
  readonly #logMemory = new MemoryLogData();
  readonly #storeMemory = new MemoryStoreData();

  private constructor(endpoints: readonly Closable[], options: WorldOptions) {
    this.#endpoints = [...endpoints];
    this.#options = options;
  }

  /** Starts an engine and registers the endpoints. The engine and the endpoints are closed after the test. */
  static async open(endpoints: readonly Closable[], options: WorldOptions = {}): Promise<World> {
    const world = new World(endpoints, options);
    open.add(world);
    await world.#start();
    for (const { url } of endpoints) await world.register(url);
    return world;
  }

  async #start(): Promise<void> {
    const { settings, identity, drainMs = 0, after = systemClock.after } = this.#options;
    this.engine = await Engine.open({
      clock: { ...systemClock, after, elapsed: () => systemClock.elapsed() + this.skippedMs },
      log: await MemoryLog.open({ memory: this.#logMemory }),
      store: await MemoryStore.open({ memory: this.#storeMemory }),
      settings: {
        ...defaultApplySettings,
        retryPolicy: quickRetries,
        ...settings,
      },
      ...(identity === undefined ? {} : { identity }),
      drainMs,
      onFailed: (reason) => this.troubles.push(String(reason)),
      onWarning: (message) => this.troubles.push(message),
    });
    this.client = new LocalClient(this.engine);
  }

  async register(url: string): Promise<void> {
    const { isLambda = false } = this.#options;
    await this.propose({
      kind: "register-deployment",
      id: this.engine.deploymentId(),
      url,
      manifest: await this.engine.discover(url, {}, { isLambda }),
      metadata: {},
      headers: {},
      force: false,
      breaking: true,
      dryRun: false,
    });
  }

  async propose(body: RecordBody): Promise<void> {
    const outcome = await this.engine.propose(body);
    assert.ok(outcome.ok, JSON.stringify(outcome));
  }

  /** Shuts the engine down gracefully and starts a new one. */
  async restart(): Promise<void> {
    await this.engine.close();
    await this.#start();
  }

  /** Simulates a crash of the engine and starts a new one from the durable data. */
  async crash(): Promise<void> {
    this.engine.abandon();
    await this.#start();
  }

  row(id: string): Readonly<Invocation> {
    const row = this.engine.tables.invocations.get(id);
    assert.ok(row, `invocation ${id} does not exist`);
    return row;
  }

  rows(): Readonly<Invocation>[] {
    return [...this.engine.tables.invocations.all()].map(([, row]) => row);
  }

  status(id: string): string {
    return this.row(id).status;
  }

  /** Returns the names of the messages in an invocation's journal, in order. */
  journal(id: string): string[] {
    return this.engine.tables.journal(this.row(id)).map(({ type }) => messageTypeName(type));
  }

  countOf(id: string, name: string): number {
    return this.journal(id).filter((entry) => entry === name).length;
  }

  /** Returns why the invocation was paused or why its last attempt failed, as "code: message". */
  reason(id: string): string {
    const event = this.row(id).events.at(-1);
    return `${event?.code}: ${event?.message}`;
  }

  /** Returns the reason for each failed attempt that is still in the invocation's event history. */
  failures(id: string): string[] {
    return this.row(id)
      .events.filter(({ kind }) => kind === "attempt-failed")
      .map(({ code, message }) => `${code}: ${message}`);
  }

  async close(): Promise<void> {
    open.delete(this);
    await this.engine.close();
    for (const endpoint of this.#endpoints) await endpoint.close();
  }
}

let names = 0;
/** Returns a unique name, so that a handler's counters do not collide with those of other tests. */
export function fresh(what: string): string {
  names += 1;
  return `${what}-${names}`;
}
