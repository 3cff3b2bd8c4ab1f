/**
 * The process of a cluster server. It composes the product's cluster member, engine, store, ingress and admin API as the
 * real server does. Requests are not forwarded to the leader. Instead, clients connect to any server that believes it is the
 * leader.
 */

import { deserialize, serialize } from "node:v8";

import type { Tables } from "@holdfast/engine";
import {
  type Clock,
  ClusterMember,
  CompletionWaiters,
  createStandby,
  Engine,
  type HttpHandler,
  InvocationIdSecret,
  LeaderEligibility,
  openEngineLog,
  openStoreReplica,
  type StoreReplicaLocation,
  SharedCheckpoints,
  type StandbyEngine,
  toLogWriterId,
} from "@holdfast/server/internals";
import { type CheckpointStore, MemoryStore, type MemoryStoreData } from "@holdfast/storage";
import type { SharedLog } from "@holdfast/storage/shared";

import { MemoryEntryStore } from "../../../../storage/src/testing/memory-entry-store.ts";
import type { Effect } from "../../invariants/world-event.ts";
import { EngineEnvironment } from "../engine-environment.ts";
import type { EngineMachine } from "../engine-machine.ts";
import { ADMIN, INGRESS } from "../engine-process.ts";
import { DelayQueue, Lifetime } from "../lifetime.ts";
import { processClock } from "../process-clock.ts";
import type { ClusterTuning } from "../tuning.ts";
import type { LogSystem } from "./log-system.ts";

const NONCE_BYTES = 8;

export type ServerMachine = Omit<EngineMachine, "disk" | "latency" | "failCommit"> & {
  readonly number: number;
  /** The name of the data directory, which is the same for every process that uses it. */
  readonly name: string;
  readonly system: LogSystem;
  readonly cluster: ClusterTuning;
  readonly commitMs: () => number;
  /** Returns the factor by which the heartbeat interval is lengthened. */
  readonly pace: () => number;
  readonly idSecret: string;
  readonly disk: () => "roomy" | "full" | "failing";
  /** Returns true if another server could take over. This stands in for the other servers' reports. */
  readonly hasSuccessor: () => boolean;
};

export type ServerEvents = {
  readonly emit: (event: Effect) => void;
  readonly dialing: () => void;
  readonly sending: (life: number, invocation: string) => void;
  /** Called when the server hands over leadership because it is unhealthy. */
  readonly gaveWay: () => void;
  /** Called when the server has become leader, before it has acted. */
  readonly led: (epoch: number, tables: Tables) => void;
  /** Called when the server starts from a shared checkpoint because its own directory has no usable state. */
  readonly foundElsewhere: () => void;
  /** Called when the server can continue neither as leader nor as follower. */
  readonly ended: (reason: Error) => void;
  /** Reports an error that indicates a bug. */
  readonly defect: (error: unknown) => void;
};

export class ServerProcess {
  readonly lifetime: Lifetime;
  readonly #machine: ServerMachine;
  readonly #events: ServerEvents;
  readonly #id: string;
  /** The clock for all periodic tasks. */
  readonly #slowClock: Clock;
  readonly #environment: EngineEnvironment;
  readonly #entries: MemoryEntryStore;
  readonly #checkpoints: SharedCheckpoints;
  readonly #completions = new CompletionWaiters();
  readonly #fitness: LeaderEligibility;
  readonly #member: ClusterMember;
  #standbys = 0;
  #engine: Engine | undefined;
  /** Set while the server believes that it is the leader. */
  #serving:
    | { readonly engine: Engine; readonly ingress: HttpHandler; readonly admin: HttpHandler }
    | undefined;

  /** `id` must be unique among all processes. */
  constructor(machine: ServerMachine, id: string, events: ServerEvents) {
    this.#machine = machine;
    this.#id = id;
    this.#events = events;
    const { scheduler, wall, number, system, cluster, name, random, pace } = machine;
    this.lifetime = new Lifetime(scheduler);
    const { lifetime } = this;
    const aheadMs = cluster.aheadMs[number] ?? 0;
    const clock = processClock(scheduler, { now: () => wall.now() + aheadMs }, lifetime);
    this.#slowClock = { ...clock, after: (ms, run) => clock.after(ms * pace(), run) };
    const { emit, defect, dialing, sending } = events;
    this.#environment = new EngineEnvironment({ machine, lifetime, clock, emit, defect, dialing, sending });
    this.#entries = new MemoryEntryStore(system.memory, system.carryFor(number, lifetime));
    this.#checkpoints = new SharedCheckpoints({
      clock: this.#slowClock,
      storage: { backend: this.#entries.files },
      verify: async (contents) => void deserialize(await concatChunks(contents)),
      limits: { logBytes: Number.POSITIVE_INFINITY, entries: cluster.checkpointEntries },
      onWarning: () => {},
    });
    const node = { name, host: `10.0.0.${number + 1}`, port: 7_000 };
    const nonces = random.fork(`nonce ${id}`);
    this.#fitness = new LeaderEligibility({
      clock: this.#slowClock,
      takeOverMs: cluster.takeOverMs,
      usedMs: () => 0,
      freeBytes: () => (machine.disk() === "full" ? 0 : undefined),
      engine: () => this.#engine,
    });
    this.#member = new ClusterMember({
      clock: this.#slowClock,
      node,
      openLog: () =>
        openEngineLog({
          store: this.#entries,
          writer: toLogWriterId(node),
          trimMax: () => this.#checkpoints.trimMax,
          nonce: () => nonces.bytes(NONCE_BYTES),
          now: () => clock.elapsed(),
          wait: (ms) => new Promise((resolve) => void lifetime.after(ms, resolve)),
        }),
      openStandby: (log) => this.#openStandby(log),
      takeOverMs: cluster.takeOverMs,
      whyIneligible: () => this.#fitness.whyIneligible(),
      hasSuccessor: machine.hasSuccessor,
      onRole: () => {},
      onWarning: (message) => message.includes("handing over leadership") && events.gaveWay(),
      onFailed: (reason) => events.ended(reason),
    });
  }

  start(): void {
    const { network } = this.#machine;
    for (const [address, source] of [
      [INGRESS, "ingress"],
      [ADMIN, "admin"],
    ] as const) {
      network.listen(
        address,
        this.lifetime,
        (socket) =>
          this.#environment.serve(socket, (req, res) => {
            if (this.#serving === undefined) socket.destroy();
            else this.#serving[source](req, res);
          }),
        this.#id,
        () => this.#serving !== undefined,
      );
    }
    this.#member.start().catch((reason: Error) => this.#events.ended(reason));
  }

  /** Undefined unless the server believes that it is the leader. */
  get engine(): Engine | undefined {
    return this.#serving?.engine;
  }

  get epoch(): number {
    return this.#member.log?.epoch ?? 0;
  }

  /** The position up to which the server has read or written the log. */
  get position(): number {
    return this.#member.state.position;
  }

  /** Whether the server could take over, as it would report to the leader. */
  get couldLead(): boolean {
    const { role, trouble } = this.#member.state;
    return role === "following" && trouble === undefined && this.#fitness.whyIneligible() === undefined;
  }

  get isQuiet(): boolean {
    return this.engine?.isQuiet === true;
  }

  handOver(): void {
    void this.#member.handOver();
  }

  async #openStandby(log: SharedLog): Promise<StandbyEngine> {
    await using opened = new AsyncDisposableStack();
    const storage = { backend: this.#entries.files };
    const store = await openStoreReplica({ place: this.#replicaStorage(), log, storage, onNotice: () => {} });
    opened.defer(() => store.close());
    const { promise: failed, resolve: fail } = Promise.withResolvers<Error>();
    this.#standbys += 1;
    const holder: { engine?: Engine } = {};
    const engine = await Engine.recover({
      ...this.#environment.engineOptions(
        `${this.#id} ${this.#standbys}`,
        () => log.epoch,
        () => holder.engine?.tables,
      ),
      log,
      store,
      completions: this.#completions,
      idSecret: new InvocationIdSecret(this.#machine.idSecret),
      onFailed: fail,
    });
    holder.engine = engine;
    this.#engine = engine;
    const end = opened.move();
    const standby = createStandby({
      engine,
      failed,
      opened: end,
      serve: () => {
        end.defer(this.#keepCheckpoints(engine, log));
        this.#serving = { engine, ...this.#environment.handlersOf(engine) };
      },
      stopServing: () => (this.#serving = undefined),
    });
    return {
      ...standby,
      lead: (hasCrashed) => {
        this.#events.led(log.epoch, engine.tables);
        return standby.lead(hasCrashed);
      },
    };
  }

  #replicaStorage(): StoreReplicaLocation<CheckpointStore> {
    const { storeMemory: memory, commitMs, disk } = this.#machine;
    const commits = new DelayQueue(this.lifetime, commitMs);
    const fill = ({ appliedPosition, tables }: MemoryStoreData): void => {
      memory.appliedPosition = appliedPosition;
      memory.tables.clear();
      for (const [name, rows] of tables) memory.tables.set(name, rows);
    };
    return {
      name: "its directory",
      open: async () => {
        const store = await MemoryStore.open({ memory, defer: commits.run });
        const commit = store.commit.bind(store);
        const noSpace = Object.assign(new Error("ENOSPC: injected, the store"), { code: "ENOSPC" });
        store.commit = (writes, position) =>
          disk() === "roomy" ? commit(writes, position) : Promise.reject(noSpace);
        return store;
      },
      replace: async (checkpoint) => {
        fill(deserialize(await concatChunks(checkpoint)) as MemoryStoreData);
        this.#events.foundElsewhere();
      },
      remove: () => fill({ appliedPosition: 0, tables: new Map() }),
    };
  }

  #keepCheckpoints(engine: Engine, log: SharedLog): () => void {
    const { storeMemory } = this.#machine;
    return this.#checkpoints.keep({
      log,
      get progress() {
        return engine.progress;
      },
      loggedBytes: 0,
      backUp: async () => {
        await engine.checkpoint();
        const { appliedPosition: position, tables } = storeMemory;
        const bytes = serialize({ appliedPosition: position, tables });
        return {
          position,
          bytes: bytes.length,
          contents: toChunks(bytes),
          [Symbol.asyncDispose]: () => Promise.resolve(),
        };
      },
    });
  }
}

async function concatChunks(chunks: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const all: Uint8Array[] = [];
  for await (const chunk of chunks) all.push(chunk);
  return Buffer.concat(all);
}

async function* toChunks(bytes: Uint8Array): AsyncGenerator<Uint8Array, void, undefined> {
  yield await Promise.resolve(bytes);
}
