/** A real engine in this process, and handlers of Restate's SDK that it reaches over a socket. */
import assert from "node:assert/strict";
import type { KeyObject } from "node:crypto";
import { afterEach } from "node:test";

import { defaultFoldSettings, type FoldSettings, type Invocation, type RecordBody } from "@holdfast/engine";
import { messageTypeName, type HandlerKind, type HandlerRef } from "@holdfast/protocol";
import { LocalClient } from "@holdfast/server";
import {
  Engine,
  LogMemory,
  MemoryLog,
  MemoryStore,
  StoreMemory,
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

/** As `ref`, of an object or workflow. */
export function keyedRef<Input, Output>(
  name: string,
  kind: HandlerKind = "exclusive",
): HandlerRef<[key: string, input?: Input], Output> {
  return ref(name, kind) as unknown as HandlerRef<[key: string, input?: Input], Output>;
}

export type WorldOptions = {
  readonly settings?: Partial<FoldSettings>;
  readonly identity?: KeyObject;
  readonly drainMs?: number;
  readonly isLambda?: boolean;
  /** Sets the engine's timers, instead of the system. */
  readonly after?: typeof systemClock.after;
};

/** Tries again at once: what is tested is how often, not how long. */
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
  /** Time that the timeouts of the engine take as passed. */
  skippedMs = 0;
  readonly troubles: string[] = [];
  readonly #options: WorldOptions;
  readonly #endpoints: Closable[];
  readonly #logMemory = new LogMemory();
  readonly #storeMemory = new StoreMemory();

  private constructor(endpoints: readonly Closable[], options: WorldOptions) {
    this.#endpoints = [...endpoints];
    this.#options = options;
  }

  /** Registers what the endpoints serve. Is closed, with them, after the test. */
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
        ...defaultFoldSettings,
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

  /** Closes the engine as planned, and starts the next one. */
  async restart(): Promise<void> {
    await this.engine.close();
    await this.#start();
  }

  /** Ends the engine as a crash would, and starts the next one on what is durable. */
  async crash(): Promise<void> {
    this.engine.abandon();
    await this.#start();
  }

  row(id: string): Readonly<Invocation> {
    const row = this.engine.tables.invocations.get(id);
    assert.ok(row, `${id} is gone`);
    return row;
  }

  rows(): Readonly<Invocation>[] {
    return [...this.engine.tables.invocations.all()].map(([, row]) => row);
  }

  status(id: string): string {
    return this.row(id).status;
  }

  /** Names of the messages in a journal, in order. */
  journal(id: string): string[] {
    return this.engine.tables.journal(this.row(id)).map(({ type }) => messageTypeName(type));
  }

  countOf(id: string, name: string): number {
    return this.journal(id).filter((entry) => entry === name).length;
  }

  /** Why it was paused, or why its last attempt failed: "code: message". */
  reason(id: string): string {
    const event = this.row(id).events.at(-1);
    return `${event?.code}: ${event?.message}`;
  }

  /** Why each of its attempts failed, as far as that is kept. */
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
/** What a handler counts under must be no other test's. */
export function fresh(what: string): string {
  names += 1;
  return `${what}-${names}`;
}
