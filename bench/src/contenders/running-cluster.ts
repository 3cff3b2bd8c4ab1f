/** A contender with several servers that fail over to each other, plus their external log system if they have one. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";

import { Child, freePort, until } from "@holdfast/testkit";

import type { Address } from "../http/connection.ts";
import {
  readControl,
  type ContenderName,
  type ControlView,
  type Members,
  type Role,
  type RunningContender,
} from "./contender.ts";
import {
  HOST,
  startHandlers,
  untilHealthy,
  type HandlersProgram,
  type ServerLocation,
  type RunningHandlers,
  type ServerProgram,
} from "./processes.ts";

const SERVERS = 3;

/** The external system that stores the servers' log. */
export interface LogSystem {
  readonly url: string;
  readonly pids: readonly number[];
  stop(): Promise<void>;
}

export interface ClusterKind extends HandlersProgram {
  /** Undefined if the servers store the log themselves. */
  readonly startLog: (() => Promise<LogSystem>) | undefined;
  readonly server: (own: ServerLocation, all: readonly ServerLocation[], logUrl: string) => ServerProgram;
  /** Matches the line that a server prints once it can take over. If undefined, a server is ready as soon as it responds. */
  readonly readyLine: RegExp | undefined;
  /**
   * Returns the leader according to the server `asked`, or undefined while there is none. If every server leads part of the
   * work, returns any of them.
   */
  readonly leader: (
    all: readonly ServerLocation[],
    asked: ServerLocation,
  ) => Promise<ServerLocation | undefined>;
}

interface Server {
  readonly places: ServerLocation;
  child: Child;
}

export class RunningCluster implements RunningContender, Members {
  readonly name: ContenderName;
  readonly forceReplay = undefined;
  readonly dataDirectory: string;
  readonly #kind: ClusterKind;
  readonly #log: LogSystem | undefined;
  readonly #servers: Server[] = [];
  #leader: Server | undefined;
  #handlers: RunningHandlers | undefined;
  #readyMs = 0;
  #spawned = 0;

  private constructor(kind: ClusterKind, directory: string, log: LogSystem | undefined) {
    this.name = kind.name;
    this.#kind = kind;
    this.dataDirectory = directory;
    this.#log = log;
  }

  static async start(kind: ClusterKind, directory: string): Promise<RunningCluster> {
    mkdirSync(directory, { recursive: true });
    const running = new RunningCluster(kind, directory, await kind.startLog?.());
    try {
      await running.#start();
    } catch (error) {
      await running.stop();
      throw error;
    }
    return running;
  }

  get members(): Members {
    return this;
  }

  /** The address of the last known leader. */
  get ingress(): Address {
    return { host: HOST, port: this.#leader?.places.ingressPort ?? 0 };
  }

  get admin(): Address {
    return { host: HOST, port: this.#leader?.places.adminPort ?? 0 };
  }

  get readyMs(): number {
    return this.#readyMs;
  }

  pids(role: Role): readonly number[] {
    if (role === "handlers") return [this.#handlers?.child.pid ?? 0];
    return [...this.#servers.map(({ child }) => child.pid), ...(this.#log?.pids ?? [])];
  }

  control(): Promise<ControlView> {
    return readControl(this.#handlers?.controlPort ?? 0);
  }

  async findLeader(): Promise<void> {
    const asked = this.#another.places;
    const leader = await until(
      () => this.#kind.leader(this.#places, asked),
      `${this.name} to elect a leader`,
    );
    this.#leader = this.#servers.find(({ places }) => places === leader);
  }

  get another(): Address {
    return { host: HOST, port: this.#another.places.ingressPort };
  }

  async killServer(): Promise<void> {
    await this.#leader?.child.kill();
  }

  async restartServer(): Promise<void> {
    for (const server of this.#servers) {
      if (server.child.exit === undefined) continue;
      server.child = this.#spawn(server.places);
      this.#readyMs = await this.#untilReady(server);
    }
  }

  async join(): Promise<number> {
    const own = await this.#newLocation(this.#servers.length + 1);
    const server = { places: own, child: this.#spawn(own, [...this.#places, own]) };
    this.#servers.push(server);
    return this.#untilReady(server);
  }

  async stop(): Promise<void> {
    await Promise.all(this.#servers.map(({ child }) => child.stop()));
    await this.#handlers?.child.stop();
    await this.#log?.stop();
  }

  async #start(): Promise<void> {
    const places: ServerLocation[] = [];
    for (let number = 1; number <= SERVERS; number++) places.push(await this.#newLocation(number));
    const times: Array<Promise<number>> = [];
    for (const own of places) {
      // Each server is given the addresses of the others.
      const server = { places: own, child: this.#spawn(own, places) };
      this.#servers.push(server);
      times.push(this.#untilReady(server));
      // The first server creates an external log, so wait for it. Servers that store the log themselves must start together.
      if (this.#log !== undefined) await times.at(-1);
    }
    this.#readyMs = Math.max(...(await Promise.all(times)));
    await this.findLeader();
    const leader = this.#leader?.places;
    if (leader === undefined) throw new Error(`${this.name} has no leader`);
    this.#handlers = await startHandlers(this.#kind, leader, join(this.dataDirectory, "handlers.log"));
  }

  get #places(): readonly ServerLocation[] {
    return this.#servers.map(({ places }) => places);
  }

  /** A running server that is not the leader. */
  get #another(): Server {
    const found = this.#servers.findLast(
      (server) => server !== this.#leader && server.child.exit === undefined,
    );
    if (found === undefined) throw new Error(`${this.name} has no other server`);
    return found;
  }

  async #newLocation(number: number): Promise<ServerLocation> {
    return {
      dataDirectory: join(this.dataDirectory, `data-${number}`),
      ingressPort: await freePort(),
      adminPort: await freePort(),
      otherPort: await freePort(),
    };
  }

  #spawn(own: ServerLocation, all = this.#places): Child {
    this.#spawned += 1;
    const logFile = join(this.dataDirectory, `server-${this.#spawned}.log`);
    return new Child({ ...this.#kind.server(own, all, this.#log?.url ?? ""), logFile });
  }

  /** Call immediately after spawning the server. */
  async #untilReady({ child, places }: Server): Promise<number> {
    const spawnedAt = performance.now();
    await untilHealthy(this.name, child, { host: HOST, port: places.ingressPort });
    const { readyLine } = this.#kind;
    if (readyLine === undefined) return performance.now() - spawnedAt;
    await until(() => readyLine.test(child.output), `a server of ${this.name} to become ready`);
    return performance.now() - spawnedAt;
  }
}
