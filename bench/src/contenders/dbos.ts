/**
 * The DBOS contender: the library in our own Node program with an HTTP server, plus the PostgreSQL server that stores its
 * state.
 */
import { mkdirSync } from "node:fs";
import { join } from "node:path";

import { Child, freePort, postgresPrograms, PostgresServer } from "@holdfast/testkit";

import type { Address } from "../http/connection.ts";
import {
  readControl,
  type Contender,
  type ControlView,
  type Role,
  type RunningContender,
} from "./contender.ts";
import { installPeers, PEERS, peerVersion } from "./peers.ts";

const HANDLERS = join(PEERS, "dbos-handlers.mjs");
const EMBEDDED = join(PEERS, "dbos-embedded.mjs");
const HOST = "127.0.0.1";
const NO_OBJECTS = "DBOS has no keyed objects with state";

export function createDbosContender(postgresUrl: string | undefined): Contender {
  return {
    name: "dbos",
    version: () =>
      `${peerVersion("@dbos-inc/dbos-sdk")} on ${postgresUrl === undefined ? "a dedicated PostgreSQL server" : "the specified PostgreSQL server"}`,
    settings: [],
    lacks: new Map([
      ["object-hot", NO_OBJECTS],
      ["object-many", NO_OBJECTS],
      ["sleepers-delayed", "DBOS supports delays only through queues, which it polls once per second"],
    ]),
    absence: async () =>
      installPeers() ??
      (postgresUrl !== undefined || postgresPrograms() !== undefined
        ? undefined
        : "PostgreSQL not found: pass --postgres, or add initdb and postgres to PATH"),
    embedded: async () => {
      const own = postgresUrl === undefined ? await PostgresServer.start() : undefined;
      return {
        command: process.execPath,
        args: [EMBEDDED, newDatabase(own?.url() ?? postgresUrl ?? "")],
        stop: async () => own?.stop(),
      };
    },
    start: (directory) => RunningDbos.start(directory, postgresUrl),
  };
}

class RunningDbos implements RunningContender {
  readonly name = "dbos";
  readonly ingress: Address;
  readonly admin = undefined;
  readonly dataDirectory: string;
  readonly #directory: string;
  readonly #database: string;
  /** Undefined for an existing PostgreSQL server, whose processes are unknown. */
  readonly #postgres: PostgresServer | undefined;
  #readyMs = 0;
  #program: Child | undefined;
  #controlPort = 0;

  private constructor(
    directory: string,
    port: number,
    database: string,
    postgres: PostgresServer | undefined,
  ) {
    this.#directory = directory;
    this.#database = database;
    this.#postgres = postgres;
    this.dataDirectory = postgres?.folder ?? join(directory, "data");
    this.ingress = { host: HOST, port };
  }

  static async start(directory: string, postgresUrl: string | undefined): Promise<RunningDbos> {
    mkdirSync(directory, { recursive: true });
    const postgres = postgresUrl === undefined ? await PostgresServer.start() : undefined;
    const database = newDatabase(postgres?.url() ?? postgresUrl ?? "");
    const running = new RunningDbos(directory, await freePort(), database, postgres);
    try {
      await running.#startProgram("new");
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
    if (role === "handlers") return this.#program === undefined ? [] : [this.#program.pid];
    return this.#postgres === undefined ? [] : [this.#postgres.pid];
  }

  control(): Promise<ControlView> {
    return readControl(this.#controlPort);
  }

  /** Kills the program, because that is what runs the workflows. The database survives. */
  async killServer(): Promise<void> {
    await this.#program?.kill();
  }

  async restartServer(): Promise<void> {
    await this.#startProgram("again");
  }

  /** A waiting DBOS workflow stays in memory, so only a new process replays it. */
  async forceReplay(): Promise<void> {
    await this.killServer();
    await this.restartServer();
  }

  async stop(): Promise<void> {
    await this.#program?.kill();
    await this.#postgres?.stop();
  }

  async #startProgram(start: "new" | "again"): Promise<void> {
    const startedAt = performance.now();
    this.#program = new Child({
      command: process.execPath,
      args: [HANDLERS, HOST, String(this.ingress.port), this.#database, start],
      logFile: join(this.#directory, "handlers.log"),
      hasChannel: true,
    });
    const { controlPort } = await this.#program.message<{ readonly controlPort: number }>();
    this.#controlPort = controlPort;
    this.#readyMs = performance.now() - startedAt;
  }
}

/** Returns the URL of a database that does not exist yet. DBOS creates it. */
function newDatabase(server: string): string {
  const url = new URL(server);
  url.pathname = `/holdfast_bench_${Date.now()}`;
  return url.href;
}
