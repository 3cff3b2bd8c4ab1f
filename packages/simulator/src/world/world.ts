/**
 * A simulated world: one engine, the handler processes, the clients, and all faults. Only the clock, disk, network and
 * randomness are simulated. Everything else is the product's own code, and the whole run is determined by one seed.
 */

import { HoldfastError, type EndpointManifest } from "@holdfast/protocol";
import { TimeoutError, type Servable } from "@holdfast/sdk";
import { LogCorruptError, parseManifest, StoreMemory } from "@holdfast/server/internals";

import { FaultDisk, type InjectedFault } from "../../../storage/src/log/testing/fault-disk.ts";
import type { WorldEvent } from "../invariants/world-event.ts";
import { DrawnDefaults } from "../programs/drawn-defaults.ts";
import type { ProgramHost } from "../programs/host.ts";
import type { ServicesVersion } from "../programs/services.ts";
import type { Random } from "../random.ts";
import { Clients } from "./clients.ts";
import { Cluster } from "./cluster/cluster.ts";
import type { EngineMachine } from "./engine-machine.ts";
import { EngineProcess } from "./engine-process.ts";
import { HandlerProcess } from "./handler-process.ts";
import { Lifetime } from "./lifetime.ts";
import { Network } from "./network.ts";
import { patchState, setLimit, setRule } from "./operator.ts";
import type { Fault } from "./plan.ts";
import { WallClock } from "./process-clock.ts";
import { Scheduler } from "./scheduler.ts";
import { StreamClients } from "./stream-clients.ts";
import { DRAIN_MS, type ClusterTuning, type Tuning } from "./tuning.ts";
import type { WorldMarker } from "./world-markers.ts";

/** The minimum delay before a process that failed to start is started again, in milliseconds. */
const START_AGAIN_MS = 5_000;
/** The frame alignment in bytes. It must match the log's. */
const FRAME_ALIGNMENT = 512;
/** The probability that a sector being written during a power cut contains neither its old nor its new data. */
const GARBAGE = 0.1;
const LOG_DIRECTORY = "/data/log";

/** The errors with which a process may exit after a disk fault, and the faults that cause each one. */
const ENDS: ReadonlyArray<{ readonly text: RegExp; readonly faults: readonly InjectedFault[] }> = [
  { text: /STOPPED/, faults: ["stop"] },
  { text: /EIO/, faults: ["sync", "read"] },
  { text: /EMFILE/, faults: ["open"] },
  { text: /ENOSPC|disk is full/, faults: ["full"] },
];

export type WorldOptions = {
  readonly random: Random;
  readonly tuning: Tuning;
  readonly services: (host: ProgramHost, version: ServicesVersion) => readonly Servable[];
  /** Receives every event, in order. If it throws, the run ends. */
  readonly observe: (event: WorldEvent, at: number) => void;
  readonly onVerb: (invocation: string, attempt: number, verb: string) => void;
  /** Distinguishes invocations that share an id. After a purge, an idempotency key produces the same id again. */
  readonly accountOf?: (invocation: string) => object | undefined;
};

/** Bit rot in a file: the bits that differ from what was written. */
type Rot = { readonly path: string; readonly offset: number; readonly masks: readonly number[] };

export class World {
  readonly scheduler: Scheduler;
  readonly network: Network;
  readonly wall: WallClock;
  readonly disk: FaultDisk;
  readonly clients: Clients;
  readonly clientsLifetime: Lifetime;
  readonly seen = new Set<WorldMarker>();
  /** The first failure of the run. */
  failure: Error | undefined;
  /** The cluster of servers. Undefined if there is a single engine with its own log. */
  readonly cluster: Cluster | undefined;
  /** The factor by which the disk is slower than usual. */
  slowness = 1;
  commitsFail = false;
  /** The number of slowed disk operations, and the number of failed commits. */
  slowed = 0;
  failedCommits = 0;
  /** The kind of crash that a disk fault triggers, and the downtime that follows, in milliseconds. */
  crashHow: "kill" | "power" = "kill";
  downMs = 1;
  readonly #options: WorldOptions;
  readonly #streams: StreamClients;
  readonly #storeMemory = new StoreMemory();
  /** The live handler processes, behind one address per version, in the order in which they started. */
  readonly #handlers: Readonly<Record<ServicesVersion, HandlerProcess[]>> = { 1: [], 2: [] };
  readonly #defaults = new DrawnDefaults();
  readonly #failures = new Map<string, number>();
  readonly #rot: Rot[] = [];
  #process: EngineProcess | undefined;
  #lives = 0;
  /** The number of handler processes started so far. */
  #handlerProcesses = 0;
  /** The number of step executions so far. */
  #executions = 0;
  /** The counts of disk faults that were injected before the current process started. */
  #injectedBefore: ReadonlyMap<InjectedFault, number> = new Map();

  constructor(options: WorldOptions) {
    const { random, tuning } = options;
    this.#options = options;
    this.scheduler = new Scheduler(random.fork("scheduler"));
    this.wall = new WallClock(this.scheduler);
    this.network = new Network(this.scheduler, random.fork("network"), {
      delayMinMs: 0.01,
      delayMaxMs: tuning.networkMs,
      cutChance: tuning.cutChance,
    });
    const disk = random.fork("disk");
    this.disk = new FaultDisk({
      random: () => disk.below(2 ** 32) / 2 ** 32,
      sectorBytes: tuning.sectorBytes,
    });
    this.disk.writeBytesMax = tuning.writeBytesMax;
    this.clientsLifetime = new Lifetime(this.scheduler);
    this.#streams = new StreamClients({
      lifetime: this.clientsLifetime,
      server: () => this.engine,
      emit: (event) => this.emit(event),
    });
    this.clients = new Clients({
      streams: this.#streams,
      network: this.network,
      lifetime: this.clientsLifetime,
      emit: (event) => this.emit(event),
      patchState: (key) => patchState(this.engine?.engine, key),
      limit: (pattern, concurrency) => setLimit(this.engine?.engine, pattern, concurrency),
      rule: (pattern, options) => setRule(this.engine?.engine, pattern, options),
    });
    this.cluster = tuning.cluster === undefined ? undefined : this.#makeCluster(tuning.cluster);
  }

  #makeCluster(cluster: ClusterTuning): Cluster {
    const machine = this.#machine();
    return new Cluster({
      machine,
      tuning: cluster,
      commitMs: machine.latency.commitMs,
      emit: (event) => this.emit(event),
      fail: (error) => this.fail(error),
      seen: (marker) => this.seen.add(marker),
    });
  }

  /** The process that runs the active engine. */
  get engine(): Pick<EngineProcess, "engine" | "isQuiet" | "lifetime"> | undefined {
    return this.cluster === undefined ? this.#process : this.cluster.leading;
  }

  emit(event: WorldEvent): void {
    // Stop reporting events once the shared log has lost acknowledged entries, because the guarantees no longer hold.
    if (this.failure !== undefined || this.cluster?.hasForgotten === true) return;
    if (event.kind === "recovered") this.#streams.reconnect();
    try {
      this.#options.observe(event, this.wall.now());
    } catch (error) {
      this.fail(error);
    }
  }

  /** Ends the run. Only the first failure is recorded. */
  fail(error: unknown): void {
    this.failure ??= error instanceof Error ? error : new Error(String(error));
    this.scheduler.stop();
  }

  start(): void {
    for (const version of [1, 2] as const)
      for (let replica = 0; replica < (this.#options.tuning.replicas ?? 1); replica++)
        this.#startHandlers(version);
    if (this.cluster === undefined) this.#startEngine();
    else this.cluster.start();
  }

  // -- the engine ----------------------------------------------------------------------------------------------------

  #startEngine(): void {
    this.#lives += 1;
    this.#injectedBefore = new Map(this.disk.injected);
    const process = new EngineProcess(this.#machine(), this.#lives, {
      emit: (event) => this.emit(event),
      opened: (report) => {
        if (report.tornTail !== undefined) this.seen.add("log: a torn tail was truncated");
        if (report.rewrittenBatches > 0) this.seen.add("log: batches not proven durable were rewritten");
      },
      recovered: () => this.#repairQuietRot(),
      ended: (ended, reason) => this.#engineEnded(ended, reason),
      defect: (error) => this.fail(error),
    });
    this.#process = process;
    process.start();
  }

  #machine(): EngineMachine {
    const { random, tuning } = this.#options;
    const latencies = random.fork(`latencies ${this.#lives}`);
    const draw = (max: number): number => (max * (1 + latencies.below(1_000)) * this.slowness) / 1_000;
    return {
      scheduler: this.scheduler,
      network: this.network,
      wall: this.wall,
      disk: this.disk,
      storeMemory: this.#storeMemory,
      random,
      tuning,
      latency: { diskMs: () => this.#slowed(draw(tuning.diskMs)), commitMs: () => draw(tuning.commitMs) },
      failCommit: () => {
        if (this.commitsFail) this.failedCommits += 1;
        return this.commitsFail;
      },
      discover: (url) => this.#discover(url),
    };
  }

  #slowed(ms: number): number {
    if (this.slowness > 1) this.slowed += 1;
    return ms;
  }

  /**
   * Handles an engine process that failed on its own. A real server would exit with the error, and its supervisor would
   * restart it.
   */
  #engineEnded(process: EngineProcess, reason: Error): void {
    // The log reports a read error as corruption, but the data is intact and can be read after a restart.
    if (reason instanceof LogCorruptError && reason.message.includes("the disk cannot read it")) {
      this.crashEngine("kill", START_AGAIN_MS);
    } else if (reason instanceof LogCorruptError) {
      if (this.#rot.length === 0) {
        this.fail(new Error(`LOG-8: the log reported corruption, but none was injected: ${reason.message}`));
        return;
      }
      this.seen.add("log: corruption was detected and prevented startup");
      this.#restoreRotten();
      this.crashEngine("kill", START_AGAIN_MS);
    } else if (this.#isExpected(reason)) {
      this.#noteEnd(reason, process);
      const how = reason.message.includes("STOPPED") ? this.crashHow : "kill";
      const couldStart = process.engine !== undefined;
      this.crashEngine(how, couldStart ? this.downMs : Math.max(START_AGAIN_MS, this.downMs));
    } else {
      this.fail(
        new Error(`Engine incarnation ${process.life} exited unexpectedly: ${reason.message}`, {
          cause: reason,
        }),
      );
    }
  }

  /** Returns true if the error is explained by a fault that was injected into this particular process. */
  #isExpected({ message }: Error): boolean {
    const { injected } = this.disk;
    return ENDS.some(
      ({ text, faults }) =>
        text.test(message) &&
        faults.some((fault) => (injected.get(fault) ?? 0) > (this.#injectedBefore.get(fault) ?? 0)),
    );
  }

  #noteEnd({ message }: Error, process: EngineProcess): void {
    if (message.includes("STOPPED")) this.seen.add("log: the machine stopped during a disk operation");
    if (message.includes("EIO") && process.engine !== undefined)
      this.seen.add("log: a failed sync terminated the process");
    if (/ENOSPC|disk is full/.test(message) && process.engine === undefined)
      this.seen.add("log: not enough disk space to start");
  }

  /** Crashes the engine process, if there is one, and starts a new one after `downMs`. */
  crashEngine(how: "kill" | "power", downMs: number): void {
    const process = this.#process;
    if (process === undefined) return;
    this.#process = undefined;
    if (process.isCommitting) this.seen.add("store: a checkpoint was lost in a crash");
    process.lifetime.end();
    this.network.processEnded(process.lifetime, how === "power");
    // Produce garbage only with 512-byte sectors. Frames start at multiples of 512, so a larger sector can also hold
    // acknowledged frames, and the log assumes that such a sector is written atomically.
    const garbage = this.#options.tuning.sectorBytes === FRAME_ALIGNMENT ? GARBAGE : 0;
    if (how === "power") this.disk.cutPower({ garbage });
    else this.disk.killProcess();
    this.emit({ kind: "crashed", life: process.life, how });
    this.scheduler.after(downMs, () => {
      this.#startEngine();
    });
  }

  /** Closes the engine as on SIGTERM. A supervisor kills the process if that takes too long. */
  stopEngine(downMs: number): boolean {
    const process = this.#process;
    if (process?.engine === undefined || process.lifetime.isFrozen) return false;
    const end = (): void => {
      if (this.#process === process) this.crashEngine("kill", downMs);
    };
    this.scheduler.after(2 * DRAIN_MS, end);
    void process.engine.close().then(() => process.lifetime.after(0, end));
    return true;
  }

  /**
   * Corrupts part of a log segment that is provably durable, because it is followed by another segment or is sealed. Returns
   * false if there is no such segment.
   */
  rot(where: number, what: (Fault & { readonly kind: "rot" })["what"]): boolean {
    if (this.#process === undefined || this.#rot.length > 0) return false;
    const segments = this.disk
      .list(LOG_DIRECTORY)
      .filter((name) => name.endsWith(".segment"))
      .sort();
    const vouched = this.#process.isLogSealed ? segments : segments.slice(0, -1);
    const name = vouched[where % Math.max(1, vouched.length)];
    if (name === undefined) return false;
    const path = `${LOG_DIRECTORY}/${name}`;
    // Corrupt only the written part. Segments are filled with zeros in advance, and most of the file has not been written
    // yet.
    const contents = this.disk.contents(path);
    const written = contents.subarray(0, contents.findLastIndex((byte) => byte !== 0) + 1);
    if (written.length === 0) return false;
    const rot = { path, ...rotIn(written, where, what) };
    if (rot.masks.every((mask) => mask === 0)) return false;
    this.#rot.push(rot);
    this.#flip(rot);
    this.crashEngine("kill", 1);
    return true;
  }

  /** Flips the bits. Applying it twice restores the original data. */
  #flip({ path, offset, masks }: Rot): void {
    for (const [index, mask] of masks.entries()) this.disk.corrupt(path, offset + index, mask);
  }

  /** Restores the corrupted bytes, as an operator would from a copy. */
  #restoreRotten(): void {
    for (const rot of this.#rot.splice(0)) this.#flip(rot);
  }

  /**
   * Repairs injected corruption that recovery did not notice, because it is in a part of the log that recovery does not
   * read. The repair ensures that this corruption is not mistaken for the cause of a later error.
   */
  #repairQuietRot(): void {
    for (const rot of this.#rot.splice(0)) {
      const stillThere = this.disk.list(LOG_DIRECTORY).some((name) => rot.path.endsWith(`/${name}`));
      if (stillThere) this.#flip(rot);
    }
  }

  // -- handlers ------------------------------------------------------------------------------------------------------

  handlers(version: ServicesVersion): readonly HandlerProcess[] {
    return this.#handlers[version];
  }

  #startHandlers(version: ServicesVersion): void {
    const { tuning, services } = this.#options;
    const lifetime = new Lifetime(this.scheduler);
    this.#handlerProcesses += 1;
    const number = this.#handlerProcesses;
    lifetime.onEnd(() => this.emit({ kind: "handlers-died", process: number }));
    const process = new HandlerProcess({
      scheduler: this.scheduler,
      network: this.network,
      wall: this.wall,
      address: `handlers-${version}:9080`,
      number,
      services: services(this.#host(lifetime, number), version),
      sessionsMax: tuning.sessionsMax,
      creditBytes: tuning.creditBytes,
      takesPassed: tuning.takesPassed === true,
      hasReplicas: (tuning.replicas ?? 1) > 1,
      lifetime,
    });
    this.#handlers[version].push(process);
  }

  /** Crashes the oldest handler process of this version. */
  crashHandlers(version: ServicesVersion, downMs: number): boolean {
    const process = this.#handlers[version].shift();
    if (process === undefined) return false;
    this.#endHandlers(process, version, downMs);
    return true;
  }

  stopHandlers(version: ServicesVersion, downMs: number): boolean {
    const [process] = this.#handlers[version];
    if (process === undefined || process.lifetime.isFrozen) return false;
    this.#handlers[version].shift();
    this.emit({ kind: "handlers-stopping", process: process.number });
    process.stop(() => this.#endHandlers(process, version, downMs));
    return true;
  }

  #endHandlers({ lifetime }: HandlerProcess, version: ServicesVersion, downMs: number): void {
    lifetime.end();
    this.network.processEnded(lifetime, false);
    this.scheduler.after(downMs, () => this.#startHandlers(version));
  }

  #discover(url: string): Promise<EndpointManifest> {
    const version = url.includes("handlers-1") ? 1 : 2;
    const [process] = this.#handlers[version];
    return process === undefined
      ? Promise.reject(new HoldfastError("deployment-unreachable", { url, reason: "ECONNREFUSED" }))
      : Promise.resolve(parseManifest(url, JSON.stringify(process.manifest)));
  }

  /** Returns the host interface for the handlers of one process. A dead process emits no events. */
  #host(lifetime: Lifetime, process: number): ProgramHost {
    const tell = (event: WorldEvent): void => {
      if (lifetime.isAlive) this.emit(event);
    };
    return {
      verb: (invocation, attempt, verb) => this.#options.onVerb(invocation, attempt, verb),
      stepBegan: (step) => {
        this.#executions += 1;
        const execution = this.#executions;
        const { invocation, attempt, name, key } = step;
        tell({ kind: "step-began", execution, process, elapsed: this.scheduler.now, ...step });
        return {
          stopped: (reason) => {
            const hasTimedOut = reason instanceof TimeoutError;
            const elapsed = this.scheduler.now;
            tell({ kind: "step-stopped", execution, elapsed, reason: String(reason), hasTimedOut });
          },
          ended: (ok) => tell({ kind: "step-ended", execution, invocation, attempt, name, key, ok }),
        };
      },
      sleepInStep: (ms, signal) =>
        new Promise((resolve, reject) => {
          const cancel = lifetime.after(ms, resolve);
          signal?.addEventListener("abort", () => {
            cancel();
            reject(signal.reason instanceof Error ? signal.reason : new Error("aborted"));
          });
        }),
      fails: (invocation, place, times) => {
        const key = `${invocation} ${place}`;
        const count = this.#failures.get(key) ?? 0;
        if (count >= times) return false;
        this.#failures.set(key, count + 1);
        return true;
      },
      saw: tell,
      draw: () => this.#defaults.draw(),
      firstTold: (invocation, place, told) =>
        this.#defaults.firstTold(this.#options.accountOf?.(invocation) ?? invocation, place, told),
      violated: (id, invocation, problem) => {
        // An operator's change to an object's state legitimately changes what its handlers read.
        if (id === "KEY-3" && this.clients.hasPatchedState) return;
        this.fail(new Error(`${id}: ${invocation}: ${problem}`));
      },
      handOver: (what) => {
        const { tuning, random } = this.#options;
        const soon = 1 + tuning.networkMs;
        this.clientsLifetime.after(soon, () => this.clients.settle(what));
        // Simulate a user who clicks twice.
        const isRepeated = random.fork(`again ${JSON.stringify(what)}`).chance(0.3);
        if (isRepeated) this.clientsLifetime.after(20 * soon, () => this.clients.settle(what));
      },
    };
  }
}

/** Returns the corruption to apply to a file, as an offset and one bit mask per byte. */
function rotIn(
  written: Uint8Array,
  where: number,
  what: (Fault & { readonly kind: "rot" })["what"],
): Omit<Rot, "path"> {
  if (typeof what !== "string") {
    const offset = where % written.length;
    return { offset, masks: what.slice(0, written.length - offset) };
  }
  const sectors = Math.ceil(written.length / FRAME_ALIGNMENT);
  const sector = where % sectors;
  const sectorOf = (number: number): Uint8Array =>
    written.subarray(number * FRAME_ALIGNMENT, (number + 1) * FRAME_ALIGNMENT);
  // A stale sector contains zeros, because segments are zero-filled. A misdirected write contains the data of a neighboring
  // sector.
  const instead = what === "stale" ? new Uint8Array(0) : sectorOf((sector + 1) % sectors);
  const masks = Array.from(sectorOf(sector), (byte, index) => byte ^ (instead[index] ?? 0));
  return { offset: sector * FRAME_ALIGNMENT, masks };
}
