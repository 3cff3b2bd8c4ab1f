/**
 * A simulated world: the engines, the handler processes, the clients, and all faults. Only the clock, disk, network and
 * randomness are simulated. Everything else is the product's own code, and the whole run is determined by one seed.
 */

import type { PartitionLayout } from "@holdfast/engine";
import { HoldfastError, type EndpointManifest } from "@holdfast/protocol";
import { TimeoutError, type Servable } from "@holdfast/sdk";
import { parseEndpointManifest } from "@holdfast/server/internals";

import type { WorldEvent } from "../invariants/world-event.ts";
import { DrawnDefaults } from "../programs/drawn-defaults.ts";
import type { ProgramHost } from "../programs/host.ts";
import { REJECTED } from "../programs/interpret-waits.ts";
import type { ServicesVersion } from "../programs/services.ts";
import type { Random } from "../random.ts";
import { Clients } from "./clients.ts";
import { Cluster } from "./cluster/cluster.ts";
import { EngineHost } from "./engine-host.ts";
import type { EngineMachine } from "./engine-machine.ts";
import type { EngineProcess } from "./engine-process.ts";
import { HandlerProcess } from "./handler-process.ts";
import { Lifetime } from "./lifetime.ts";
import { Network } from "./network.ts";
import { patchState, setLimit, setRule } from "./operator.ts";
import { layoutOf, PartitionNetwork } from "./partitions/partition-network.ts";
import { WallClock } from "./process-clock.ts";
import { replayCheckHost } from "./replay-checks.ts";
import { Scheduler } from "./scheduler.ts";
import { StreamClients } from "./stream-clients.ts";
import type { ClusterTuning, PartitionTuning, Tuning } from "./tuning.ts";
import type { WorldMarker } from "./world-markers.ts";

export type WorldOptions = {
  readonly random: Random;
  readonly tuning: Tuning;
  readonly services: (host: ProgramHost, version: ServicesVersion) => readonly Servable[];
  /** Receives every event, in order. If it throws, the run ends. `partition` is set for an engine that is one of several. */
  readonly observe: (event: WorldEvent, at: number, partition: number | undefined) => void;
  readonly onVerb: (invocation: string, attempt: number, verb: string) => void;
  /** Distinguishes invocations that share an id. After a purge, an idempotency key produces the same id again. */
  readonly accountOf?: (invocation: string) => object | undefined;
};

type ActiveProcess = Pick<EngineProcess, "engine" | "isQuiet" | "lifetime">;

export class World {
  readonly scheduler: Scheduler;
  readonly network: Network;
  readonly wall: WallClock;
  /** The host of each partition. A cluster has its own machines instead. */
  hosts: readonly EngineHost[] = [];
  /** Undefined if there is one partition. */
  partitions: PartitionNetwork | undefined;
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
  /** True once a client's request has succeeded. The log then has a time, which the engine never goes back from. */
  hasAcknowledged = false;
  readonly #options: WorldOptions;
  readonly #streams: StreamClients;
  /** The live handler processes, behind one address per version, in the order in which they started. */
  readonly #handlers: Readonly<Record<ServicesVersion, HandlerProcess[]>> = { 1: [], 2: [] };
  readonly #defaults = new DrawnDefaults();
  readonly #failures = new Map<string, number>();
  /** The number of handler processes started so far. */
  #handlerProcesses = 0;
  /** The number of step executions so far. */
  #executions = 0;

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
    if (tuning.partitions === undefined) this.hosts = [this.#makeHost(random, this.wall)];
    else this.createPartitions(layoutOf(tuning.partitions), tuning.partitions);
    this.clientsLifetime = new Lifetime(this.scheduler);
    this.#streams = new StreamClients({
      lifetime: this.clientsLifetime,
      server: () => this.engine,
      emit: (event) => this.emit(event),
    });
    this.clients = new Clients({
      streams: this.#streams,
      // PAR-6 predicts the message, and cannot know whether a client or a handler rejects a promise first.
      rejection: tuning.partitions === undefined ? "no" : REJECTED,
      network: this.network,
      lifetime: this.clientsLifetime,
      emit: (event) => this.emit(event),
      patchState: (key) => {
        for (const process of this.engines) patchState(process?.engine, key);
      },
      limit: (pattern, concurrency) => setLimit(this.engine?.engine, pattern, concurrency),
      rule: (pattern, options) => setRule(this.engine?.engine, pattern, options),
    });
    this.cluster = tuning.cluster === undefined ? undefined : this.#makeCluster(tuning.cluster);
  }

  #makeCluster(cluster: ClusterTuning): Cluster {
    const machine = this.host().machine();
    return new Cluster({
      machine,
      tuning: cluster,
      commitMs: machine.latency.commitMs,
      emit: (event) => this.emit(event),
      fail: (error) => this.fail(error),
      seen: (marker) => this.seen.add(marker),
    });
  }

  get tuning(): Tuning {
    return this.#options.tuning;
  }

  /** Replaces the hosts with empty ones, which have not started yet. */
  createPartitions(layout: PartitionLayout, { aheadMs, linkMs }: PartitionTuning): void {
    const { random } = this.#options;
    // The hosts after a growth must not repeat the IDs of the earlier ones.
    const own = this.hosts.length === 0 ? random : random.fork("grown");
    this.partitions = layout.count === 1 ? undefined : new PartitionNetwork(this, layout, linkMs, own);
    this.hosts = aheadMs
      .slice(0, layout.count)
      .map((ms, partition) =>
        this.#makeHost(own.fork(`partition ${partition}`), { now: () => this.wall.now() + ms }, partition),
      );
  }

  #makeHost(random: Random, wall: EngineMachine["wall"], partition?: number): EngineHost {
    const { tuning } = this.#options;
    return new EngineHost({
      scheduler: this.scheduler,
      network: this.network,
      wall,
      random,
      tuning,
      partition: partition === undefined ? undefined : this.partitions?.memberAt(partition),
      latency: (life) => {
        const latencies = random.fork(`latencies ${life}`);
        const draw = (max: number): number => (max * (1 + latencies.below(1_000)) * this.slowness) / 1_000;
        return { diskMs: () => this.#slowed(draw(tuning.diskMs)), commitMs: () => draw(tuning.commitMs) };
      },
      failCommit: () => {
        if (this.commitsFail) this.failedCommits += 1;
        return this.commitsFail;
      },
      discover: (url) => this.#discover(url),
      emit: (event) => this.emit(event, partition),
      fail: (error) => this.fail(error),
      seen: (marker) => this.seen.add(marker),
    });
  }

  #slowed(ms: number): number {
    if (this.slowness > 1) this.slowed += 1;
    return ms;
  }

  host(partition = 0): EngineHost {
    const host = this.hosts[partition];
    if (host === undefined) throw new RangeError(`There is no partition ${partition}`);
    return host;
  }

  /** The process that runs the active engine of each partition. */
  get engines(): ReadonlyArray<ActiveProcess | undefined> {
    return this.cluster === undefined ? this.hosts.map(({ process }) => process) : [this.cluster.leading];
  }

  /** The process that runs the active engine of the only partition, or of partition 0. */
  get engine(): ActiveProcess | undefined {
    return this.engines[0];
  }

  emit(event: WorldEvent, partition?: number): void {
    // Stop reporting events once the shared log has lost acknowledged entries, because the guarantees no longer hold.
    if (this.failure !== undefined || this.cluster?.hasForgotten === true) return;
    if (event.kind === "client-told" && event.outcome === "ok") this.hasAcknowledged = true;
    if (event.kind === "recovered") this.#streams.reconnect();
    try {
      this.#options.observe(event, this.wall.now(), partition);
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
    if (this.cluster === undefined) for (const host of this.hosts) host.start();
    else this.cluster.start();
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
    const host = this.#host(lifetime, number);
    const process = new HandlerProcess({
      scheduler: this.scheduler,
      network: this.network,
      wall: this.wall,
      address: `handlers-${version}:9080`,
      number,
      services: services(host, version),
      replayChecks: {
        services: services(replayCheckHost(host), version),
        violated: (id, invocation, problem) => host.violated(id, invocation, problem),
        onVerdict: () => this.seen.add("handler: a replay check returned a verdict"),
      },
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
      : Promise.resolve(parseEndpointManifest(url, JSON.stringify(process.manifest)));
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
      firstReported: (invocation, place, told) =>
        this.#defaults.firstReported(this.#options.accountOf?.(invocation) ?? invocation, place, told),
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
