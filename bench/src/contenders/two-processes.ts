/** A contender with two processes, such as Holdfast or Restate: a server, and handlers that are registered with it. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";

import { Child, freePort } from "@holdfast/testkit";

import type { Address } from "../http/connection.ts";
import {
  readControl,
  type ContenderName,
  type ControlView,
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

export interface TwoProcesses extends HandlersProgram {
  readonly server: (places: ServerLocation) => ServerProgram;
  /** See `RunningContender.settle`. */
  readonly settle?: (adminUrl: string) => Promise<void>;
}

export class RunningTwoProcesses implements RunningContender {
  readonly name: ContenderName;
  readonly forceReplay = undefined;
  readonly ingress: Address;
  readonly admin: Address;
  readonly dataDirectory: string;
  readonly #directory: string;
  readonly #kind: TwoProcesses;
  readonly #places: ServerLocation;
  #readyMs = 0;
  #server: Child;
  #handlers: RunningHandlers | undefined;

  private constructor(kind: TwoProcesses, directory: string, places: ServerLocation) {
    this.name = kind.name;
    this.#kind = kind;
    this.#directory = directory;
    this.#places = places;
    this.dataDirectory = places.dataDirectory;
    this.ingress = { host: HOST, port: places.ingressPort };
    this.admin = { host: HOST, port: places.adminPort };
    this.#server = this.#spawnServer();
  }

  static async start(kind: TwoProcesses, directory: string): Promise<RunningTwoProcesses> {
    mkdirSync(directory, { recursive: true });
    const running = new RunningTwoProcesses(kind, directory, {
      dataDirectory: join(directory, "data"),
      ingressPort: await freePort(),
      adminPort: await freePort(),
      otherPort: await freePort(),
    });
    try {
      await running.#untilReady();
      running.#handlers = await startHandlers(kind, running.#places, join(directory, "handlers.log"));
    } catch (error) {
      await running.stop();
      throw error;
    }
    return running;
  }

  get readyMs(): number {
    return this.#readyMs;
  }

  pids(role: Role): readonly number[] {
    return role === "server" ? [this.#server.pid] : [this.#handlers?.child.pid ?? 0];
  }

  control(): Promise<ControlView> {
    return readControl(this.#handlers?.controlPort ?? 0);
  }

  async settle(): Promise<void> {
    await this.#kind.settle?.(`http://${this.admin.host}:${this.admin.port}`);
  }

  killServer(): Promise<void> {
    return this.#server.kill();
  }

  async restartServer(): Promise<void> {
    this.#server = this.#spawnServer();
    await this.#untilReady();
  }

  async stop(): Promise<void> {
    await this.#server.stop();
    await this.#handlers?.child.stop();
  }

  #spawnServer(): Child {
    const program = this.#kind.server(this.#places);
    return new Child({ ...program, logFile: join(this.#directory, "server.log") });
  }

  /** Call immediately after spawning the server. */
  async #untilReady(): Promise<void> {
    this.#readyMs = await untilHealthy(this.name, this.#server, this.ingress);
  }
}
