/**
 * Runs a real MariaDB server on a free loopback port, for tests and demos. Set SLIPWAY_TEST_MYSQLD to the path of a MySQL 8
 * server to use that instead.
 */

import { execFile, spawn, spawnSync, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdirSync } from "node:fs";
import { userInfo } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";

import { createConnection } from "mysql2/promise";

import { freePort } from "./free-port.ts";
import { waitForStoppedThreads } from "./stopped-threads.ts";
import { logOutput } from "./test-logs.ts";

const MYSQLD = process.env["SLIPWAY_TEST_MYSQLD"];
const MARIADBD = "mariadbd";
/** Debian installs the server in a directory that is only on root's PATH. */
const env = { ...process.env, PATH: `${process.env["PATH"]}:/usr/sbin` };
/** Exactly the privileges that docs/slipway/mysql.md lists. */
const RIGHTS = "SELECT, INSERT, UPDATE, DELETE, CREATE, ALTER, INDEX, REFERENCES";

export type MariadbOptions = {
  /** "mariadbd", or the path of a MySQL server. */
  readonly program?: string;
  /** The address to listen on. Defaults to 127.0.0.1. */
  readonly host?: string;
  readonly port?: number;
  /** A command prefix for the server, such as one that enters a network namespace. */
  readonly wrapper?: readonly string[];
};

/** Returns the reason why the server cannot run on this machine, or undefined if it can. */
export function lacksMariadb(program: string = MYSQLD ?? MARIADBD): string | undefined {
  const isThere = spawnSync(program, ["--version"], { env }).status === 0;
  return isThere ? undefined : "needs mariadbd: apt-get install mariadb-server";
}

export class MariadbServer implements AsyncDisposable {
  readonly host: string;
  readonly port: number;
  /** The data directory. */
  readonly data: string;
  readonly socket: string;
  /** The options that the server and the program that initializes its files have in common. */
  readonly #files: readonly string[];
  readonly #program: string;
  readonly #command: readonly string[];
  #process: ChildProcess | undefined = undefined;
  #databases = 0;
  readonly #killAtExit = (): void => this.signal("SIGKILL");

  private constructor(
    folder: string,
    more: readonly string[],
    options: MariadbOptions & { readonly port: number },
  ) {
    const { program = MYSQLD ?? MARIADBD, host = "127.0.0.1", port, wrapper = [] } = options;
    mkdirSync(folder, { recursive: true });
    [this.host, this.port, this.#program] = [host, port, program];
    [this.data, this.socket] = [join(folder, "data"), join(folder, "socket")];
    const small = program === MARIADBD ? "--innodb-log-file-size=8M" : "--innodb-redo-log-capacity=8M";
    // Use a private temporary directory. At startup, a server deletes the temporary tables of all other servers that share
    // its directory.
    this.#files = [
      "--no-defaults",
      `--datadir=${this.data}`,
      `--user=${userInfo().username}`,
      `--tmpdir=${folder}`,
      small,
    ];
    const place = [`--socket=${this.socket}`, `--bind-address=${host}`, `--port=${port}`];
    const alone = program === MARIADBD ? [] : ["--mysqlx=OFF"];
    this.#command = [...wrapper, program, ...this.#files, ...place, ...alone, ...more];
  }

  /** Returns a server that has no files yet. `more` contains additional server options. */
  static async define(
    folder: string,
    more: readonly string[],
    options: MariadbOptions,
  ): Promise<MariadbServer> {
    return new MariadbServer(folder, more, { ...options, port: options.port ?? (await freePort()) });
  }

  /** Initializes a server in `folder` and starts it. */
  static async start(
    folder: string,
    more: readonly string[] = [],
    options: MariadbOptions = {},
  ): Promise<MariadbServer> {
    const server = await MariadbServer.define(folder, more, options);
    const [installer, ...install] =
      server.#program === MARIADBD
        ? ["mariadb-install-db", "--auth-root-authentication-method=normal", "--skip-test-db"]
        : [server.#program, "--initialize-insecure"];
    await promisify(execFile)(installer, [...server.#files, ...install], { env });
    await server.restart();
    return server;
  }

  get pid(): number {
    return this.#process?.pid ?? 0;
  }

  /** Restarts the server with the same files and port. Resolves when it has responded to a query. */
  async restart(more: readonly string[] = []): Promise<void> {
    await this.kill();
    const [command = "", ...args] = [...this.#command, ...more];
    const child = (this.#process = spawn(command, args, { env, stdio: ["ignore", "ignore", "pipe"] }));
    process.once("exit", this.#killAtExit);
    logOutput(this.#program, child);
    let log = "";
    await new Promise<void>((resolve, reject) => {
      child.once("error", reject).once("close", () => reject(new Error(`${this.#program} exited:\n${log}`)));
      child.stderr.setEncoding("utf8").on("data", (text: string) => {
        if ((log = `${log}${text}`.slice(-10_000)).includes("ready for connections")) resolve();
      });
    });
    await this.query("SELECT 1");
  }

  /**
   * Creates an empty database with its own user and returns its URL. The database's default settings are deliberately the
   * worst case for Slipway.
   */
  async createDatabase(
    password = "secret-of-the-test",
    name = `slipway${++this.#databases}`,
  ): Promise<string> {
    await this.query(`CREATE DATABASE ${name} CHARACTER SET latin1`);
    await this.query(`CREATE USER ${name}@'127.0.0.1' IDENTIFIED BY ?`, [password]);
    await this.query(`GRANT ${RIGHTS} ON ${name}.* TO ${name}@'127.0.0.1'`);
    return `mysql://${name}:${encodeURIComponent(password)}@127.0.0.1:${this.port}/${name}`;
  }

  /** Runs a query as the administrator. */
  async query(text: string, values: readonly string[] = []): Promise<unknown> {
    const connection = await createConnection({ socketPath: this.socket, user: "root" });
    try {
      await connection.query("SET autocommit = 1");
      return (await connection.query(text, [...values]))[0];
    } finally {
      await connection.end();
    }
  }

  /** Sends a signal to the server. Use SIGSTOP to make it hang. */
  signal(signal: NodeJS.Signals): void {
    const child = this.#process;
    if (child?.kill(signal) === true && signal === "SIGSTOP" && child.pid !== undefined)
      waitForStoppedThreads(child.pid);
  }

  /** Kills the server to simulate a crash, or shuts it down with SIGTERM. */
  async kill(signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
    const child = this.#process;
    process.off("exit", this.#killAtExit);
    if (child?.kill(signal) === true) await once(child, "exit");
    this.#process = undefined;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.kill();
  }
}
