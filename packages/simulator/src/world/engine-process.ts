/**
 * The engine's process. It composes the product's log, store, engine, ingress and admin API as the real server does, on the
 * simulated disk, network and clock of its machine.
 */

import type { Tables } from "@holdfast/engine";
import { Engine, type EngineOptions, type HttpHandler } from "@holdfast/server/internals";
import { type CheckpointStore, MemoryStore } from "@holdfast/storage";
import { EmbeddedLog } from "@holdfast/storage/internals";

import type { WorldEvent } from "../invariants/world-event.ts";
import { EngineEnvironment } from "./engine-environment.ts";
import type { EngineMachine } from "./engine-machine.ts";
import { DelayQueue, Lifetime } from "./lifetime.ts";
import { batchesOf, ObservedLog } from "./observed-log.ts";
import { processClock } from "./process-clock.ts";
import type { SimSocket } from "./sim-socket.ts";
import { DRAIN_MS } from "./tuning.ts";

export const INGRESS = "engine:8080";
export const ADMIN = "engine:9070";
const LOG_DIRECTORY = "/data/log";
const NONCE_BYTES = 8;
/** The idle time before the log is sealed. It matches the value in the log's thread. */
const SEAL_AFTER_MS = 20;

export type EngineProcessEvents = {
  readonly emit: (event: WorldEvent) => void;
  /** Called when the process exits on its own, because it could not start or could not continue. */
  readonly ended: (process: EngineProcess, reason: Error) => void;
  /** Called when the log has been opened. */
  readonly opened: (report: EmbeddedLog["report"]) => void;
  /** Called when recovery has finished reading the log. */
  readonly recovered: () => void;
  /** Reports an error that indicates a bug. */
  readonly defect: (error: unknown) => void;
};

export class EngineProcess {
  readonly life: number;
  readonly lifetime: Lifetime;
  readonly #machine: EngineMachine;
  readonly #events: EngineProcessEvents;
  readonly #environment: EngineEnvironment;
  #engine: Engine | undefined;
  #tables: Tables | undefined;
  #isSealing = false;
  #commits = 0;
  /** The position of the last batch that is covered by a seal. */
  #sealed: number | undefined;
  #log: EmbeddedLog | undefined;

  constructor(machine: EngineMachine, life: number, events: EngineProcessEvents) {
    this.#machine = machine;
    this.life = life;
    this.#events = events;
    this.lifetime = new Lifetime(machine.scheduler);
    const { emit, defect } = events;
    const { lifetime } = this;
    const clock = processClock(machine.scheduler, machine.wall, lifetime);
    this.#environment = new EngineEnvironment({ machine, lifetime, clock, emit, defect });
  }

  get engine(): Engine | undefined {
    return this.#engine;
  }

  /** True while a checkpoint is being stored. */
  get isCommitting(): boolean {
    return this.#commits > 0;
  }

  start(): void {
    this.#open().catch((error: unknown) => {
      if (this.lifetime.isAlive)
        this.#events.ended(this, error instanceof Error ? error : new Error(String(error)));
    });
  }

  async #open(): Promise<void> {
    const { disk, random, tuning, latency } = this.#machine;
    const commits = new DelayQueue(this.lifetime, () => latency.commitMs());
    const store = await MemoryStore.open({ memory: this.#machine.storeMemory, defer: commits.run });
    const nonces = random.fork(`nonce ${this.life}`);
    const turns = new DelayQueue(this.lifetime, () => latency.diskMs());
    const log = await EmbeddedLog.open({
      dir: LOG_DIRECTORY,
      disk,
      segmentBytes: tuning.segmentBytes,
      minimumTail: store.appliedPosition(),
      nonce: () => nonces.bytes(NONCE_BYTES),
      defer: turns.run,
    });
    this.#log = log;
    this.#events.opened(log.report);
    const observed = new ObservedLog(log, this.life, (event) => {
      this.#events.emit(event);
      if (event.kind === "durable") this.#sealWhenIdle();
    });
    const batches = await batchesOf(log);
    const engine = await Engine.open(this.#options(observed, store, batches));
    this.#engine = engine;
    this.#events.recovered();
    this.#listen(engine);
  }

  #options(
    log: ObservedLog,
    store: CheckpointStore,
    batches: Awaited<ReturnType<typeof batchesOf>>,
  ): EngineOptions {
    return {
      ...this.#environment.engineOptions(
        this.life,
        () => this.life,
        () => this.#tables,
      ),
      log,
      drainMs: DRAIN_MS,
      placement: this.#machine.partition?.placement,
      store: this.#observedStore(store),
      onRecovered: (tables) => {
        this.#tables = tables;
        this.#events.emit({
          kind: "recovered",
          life: this.life,
          epoch: log.epoch,
          checkpointPosition: store.appliedPosition(),
          batches,
          tables,
        });
      },
      onFailed: (reason) => {
        if (this.lifetime.isAlive) this.lifetime.after(0, () => this.#events.ended(this, reason));
      },
    };
  }

  #observedStore(store: CheckpointStore): CheckpointStore {
    const { life } = this;
    const { emit } = this.#events;
    const { failCommit } = this.#machine;
    return new Proxy(store, {
      get: (target, name) => {
        const value: unknown = Reflect.get(target, name);
        if (name !== "commit")
          return typeof value === "function" ? (value as () => unknown).bind(target) : value;
        return async (...args: Parameters<CheckpointStore["commit"]>) => {
          this.#commits += 1;
          using _ended = { [Symbol.dispose]: () => void (this.#commits -= 1) };
          if (failCommit()) throw Object.assign(new Error("ENOSPC: injected, the store"), { code: "ENOSPC" });
          await target.commit(...args);
          emit({ kind: "checkpointed", life, position: args[1] });
        };
      },
    });
  }

  #listen(engine: Engine): void {
    const { network, partition } = this.#machine;
    const serve = (handle: HttpHandler) => (socket: SimSocket) => this.#environment.serve(socket, handle);
    const own = this.#environment.handlersOf(engine, partition?.forwarders);
    const { ingress, admin } = partition?.join({ engine, lifetime: this.lifetime, ...own }) ?? own;
    network.listen(INGRESS, this.lifetime, serve(ingress));
    network.listen(ADMIN, this.lifetime, serve(admin));
  }

  /** Seals an idle log, as the log's own thread does. The seal lets recovery distinguish a torn write from lost batches. */
  #sealWhenIdle(): void {
    if (this.#isSealing) return;
    this.#isSealing = true;
    const tail = this.#log?.tail();
    this.lifetime.after(SEAL_AFTER_MS, () => {
      this.#isSealing = false;
      if (this.#log?.tail() !== tail) this.#sealWhenIdle();
      else this.#seal(tail);
    });
  }

  #seal(tail: number | undefined): void {
    // Sealing fails only if the log fails, which the log itself reports.
    this.#log?.seal().then(
      () => (this.#sealed = tail),
      () => undefined,
    );
  }

  /** True if the log was sealed while idle and nothing has been appended since. */
  get isLogSealed(): boolean {
    return this.#sealed !== undefined && this.#sealed === this.#log?.tail() && this.isQuiet;
  }

  /** True if no work is in flight. */
  get isQuiet(): boolean {
    return this.#engine?.isQuiet === true;
  }
}
