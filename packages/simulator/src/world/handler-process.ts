/** A handler process that runs the product's SDK on simulated sockets and a simulated clock. */

import { ABORT_REASON_CONNECTION_LOST, type EndpointManifest, type Servable } from "@holdfast/protocol";
import {
  trackMicrotaskDrain,
  toRuntimeDefinitions,
  endpointManifest,
  SdkNativeConnection,
  pickDeferFunction,
  OrphanedExecutions,
  defaultSessionEnvironment,
  LeaderEpochTracker,
} from "@holdfast/sdk/internals";

import type { Lifetime } from "./lifetime.ts";
import type { Network } from "./network.ts";
import { processClock, type WallClock } from "./process-clock.ts";
import { ObservedRegistry, type ReplayCheckSetup } from "./replay-checks.ts";
import type { Scheduler } from "./scheduler.ts";
import type { SimSocket } from "./sim-socket.ts";
import { DRAIN_MS } from "./tuning.ts";

/** The inactivity period after which an engine is considered gone, as in the SDK's `serve`. */
const SILENCE_MS_MAX = 60_000;
const FRAME_BYTES_MAX = 4 * 1024 * 1024;

export type HandlerMachine = {
  readonly scheduler: Scheduler;
  readonly network: Network;
  readonly wall: WallClock;
  readonly address: string;
  /** Distinguishes this process from its replicas and predecessors at the same address. */
  readonly number: number;
  readonly services: readonly Servable[];
  readonly replayChecks: ReplayCheckSetup;
  readonly sessionsMax: number;
  readonly creditBytes: number;
  readonly takesPassed: boolean;
  /** True if other processes serve the same address. */
  readonly hasReplicas: boolean;
  readonly lifetime: Lifetime;
};

/**
 * A `OrphanedExecutions` variant for a process without replicas. Its shutdown does not need to wait for leftover executions,
 * because its successor starts only after it has exited. Not waiting also keeps the runs of existing seeds unchanged.
 */
class NonBlockingExecutions extends OrphanedExecutions {
  override blocking(): [] {
    return [];
  }
}

/** `engine` is the process at the other end of the connection. */
type Peer = { readonly engine: Lifetime; readonly term: string; readonly socket: SimSocket };

export class HandlerProcess {
  readonly lifetime: Lifetime;
  readonly number: number;
  readonly manifest: EndpointManifest;
  readonly #machine: HandlerMachine;
  readonly #programs: ObservedRegistry;
  readonly #connections = new Map<SdkNativeConnection, Peer>();
  #isStopping = false;
  readonly #terms = new LeaderEpochTracker();
  readonly #environment: ReturnType<typeof defaultSessionEnvironment>;

  constructor(machine: HandlerMachine) {
    const { scheduler, network, wall, address, number, services } = machine;
    this.number = number;
    this.#machine = machine;
    this.lifetime = machine.lifetime;
    const definitions = toRuntimeDefinitions(services);
    // Enable `takesPassed` only on request. A longer Start message would be split at different offsets, which would change
    // the runs of seeds that do not use `ctx.since`. No simulated handler needs `takesFailures`.
    const { takesPassed: _, takesFailures: _unused, ...manifest } = endpointManifest(definitions, ["native"]);
    this.manifest = machine.takesPassed ? { ...manifest, takesPassed: true } : manifest;
    this.#programs = new ObservedRegistry(definitions, machine.replayChecks);
    const clock = processClock(scheduler, wall, this.lifetime);
    this.#environment = defaultSessionEnvironment(
      { log: () => {} },
      {
        now: () => clock.now(),
        elapsed: () => Math.floor(clock.elapsed()),
        // Like `setTimeout`, these timers are unaffected by the wall clock.
        timers: { set: (ms, callback) => this.lifetime.after(ms, callback) },
        turns: trackMicrotaskDrain(pickDeferFunction()),
        left: machine.hasReplicas ? new OrphanedExecutions() : new NonBlockingExecutions(),
      },
    );
    network.listen(
      address,
      this.lifetime,
      (socket, from, term) => this.#accept(socket, from, term),
      `process-${number}`,
      () => !this.#isStopping,
    );
  }

  /** The number of attempts that the process holds in memory. */
  get sessionCount(): number {
    let count = 0;
    for (const connection of this.#connections.keys()) count += connection.sessionCount;
    return count;
  }

  /** Shuts down gracefully, like the `close` method of `serve`. Calls `ended` when the process may exit. */
  stop(ended: () => void): void {
    this.#isStopping = true;
    const connections = [...this.#connections.keys()];
    const close = (): void => {
      cancel();
      for (const connection of connections) connection.close("shutting down");
      ended();
    };
    const cancel = this.lifetime.after(DRAIN_MS, close);
    const drained = Promise.all(connections.map((connection) => connection.drain("shutting down")));
    void drained.then(() => this.lifetime.after(0, close));
  }

  /** Accepts a connection in the same way as the SDK's `serve`. */
  #accept(socket: SimSocket, engine: Lifetime, term: string): void {
    if (this.#isStopping || this.#terms.isOver(term)) {
      socket.destroy();
      return;
    }
    const connection = new SdkNativeConnection({
      pipe: {
        write: (bytes) => socket.write(bytes),
        end: () => void socket.end(),
        destroy: () => void socket.destroy(),
      },
      programs: this.#programs,
      environment: this.#environment,
      frameBytesMax: FRAME_BYTES_MAX,
      sessionsMax: this.#machine.sessionsMax,
      creditBytes: this.#machine.creditBytes,
      saysAtWork: true,
      openElsewhere: [...this.#connections].flatMap(([other, peer]) =>
        peer.engine === engine ? [] : other.invocationIds,
      ),
      waitForTick: () => new Promise((resolve) => void this.lifetime.after(0, resolve)),
      onProblem: () => {},
    });
    this.#connections.set(connection, { engine, term, socket });
    this.#terms.begin(term);
    for (const peer of this.#connections.values()) if (this.#terms.isOver(peer.term)) peer.socket.destroy();
    let lastHeard = this.#machine.scheduler.now;
    const watch = (): void => {
      const silence = this.#machine.scheduler.now - lastHeard;
      if (socket.destroyed) return;
      if (silence >= SILENCE_MS_MAX) socket.destroy();
      else this.lifetime.after(Math.ceil(SILENCE_MS_MAX - silence), watch);
    };
    this.lifetime.after(SILENCE_MS_MAX, watch);
    socket.on("data", (chunk: Buffer) => {
      lastHeard = this.#machine.scheduler.now;
      connection.receive(chunk);
    });
    socket.on("drain", () => connection.resume());
    socket.on("end", () => void socket.destroy());
    socket.on("close", () => {
      this.#connections.delete(connection);
      connection.lost(ABORT_REASON_CONNECTION_LOST);
    });
  }
}
