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

const MYSQLD = process.env["SLIPWAY_TEST_MYSQLD"];
const PROGRAM = MYSQLD ?? "mariadbd";
/** Debian installs the server in a directory that is only on root's PATH. */
const env = { ...process.env, PATH: `${process.env["PATH"]}:/usr/sbin` };
/** Exactly the privileges that docs/slipway/mysql.md lists. */
const RIGHTS = "SELECT, INSERT, UPDATE, DELETE, CREATE, ALTER, INDEX, REFERENCES";

/** Returns the reason why the server cannot run on this machine, or undefined if it can. */
export function lacksMariadb(): string | undefined {
  const isThere = spawnSync(PROGRAM, ["--version"], { env }).status === 0;
  return isThere ? undefined : "needs mariadbd: apt-get install mariadb-server";
}

export class MariadbServer implements AsyncDisposable {
  readonly port: number;
  readonly #folder: string;
  readonly #options: readonly string[];
  #process: ChildProcess | undefined = undefined;
  #databases = 0;
  readonly #killAtExit = (): void => this.signal("SIGKILL");

  private constructor(folder: string, port: number, options: readonly string[]) {
    this.#folder = folder;
    this.port = port;
    this.#options = options;
  }

  /** Initializes a server in `folder` and starts it. `more` contains additional server options. */
  static async start(folder: string, more: readonly string[] = []): Promise<MariadbServer> {
    mkdirSync(folder, { recursive: true });
    const own = ["--no-defaults", `--datadir=${join(folder, "data")}`, `--user=${userInfo().username}`];
    const small = MYSQLD === undefined ? "--innodb-log-file-size=8M" : "--innodb-redo-log-capacity=8M";
    // Use a private temporary directory. At startup, a server deletes the temporary tables of all other servers that share
    // its directory.
    own.push(`--tmpdir=${folder}`);
    const [installer, ...install] =
      MYSQLD === undefined
        ? ["mariadb-install-db", "--auth-root-authentication-method=normal", "--skip-test-db"]
        : [MYSQLD, "--initialize-insecure"];
    await promisify(execFile)(installer, [...own, small, ...install], { env });
    const port = await freePort();
    const place = [`--socket=${join(folder, "socket")}`, "--bind-address=127.0.0.1", `--port=${port}`];
    const alone = MYSQLD === undefined ? [] : ["--mysqlx=OFF"];
    const server = new MariadbServer(folder, port, [...own, small, ...place, ...alone, ...more]);
    await server.restart();
    return server;
  }

  /** Restarts the server with the same files and port. Resolves when it accepts connections. */
  async restart(): Promise<void> {
    await this.kill();
    const child = (this.#process = spawn(PROGRAM, this.#options, {
      env,
      stdio: ["ignore", "ignore", "pipe"],
    }));
    process.once("exit", this.#killAtExit);
    let log = "";
    await new Promise<void>((resolve, reject) => {
      child.once("error", reject).once("close", () => reject(new Error(`${PROGRAM} exited:\n${log}`)));
      child.stderr.setEncoding("utf8").on("data", (text: string) => {
        if ((log = `${log}${text}`.slice(-10_000)).includes("ready for connections")) resolve();
      });
    });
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
    const connection = await createConnection({ socketPath: join(this.#folder, "socket"), user: "root" });
    try {
      return (await connection.query(text, [...values]))[0];
    } finally {
      await connection.end();
    }
  }

  /** Sends a signal to the server. Use SIGSTOP to make it hang. */
  signal(signal: NodeJS.Signals): void {
    this.#process?.kill(signal);
  }

  /** Kills the server to simulate a crash. */
  async kill(): Promise<void> {
    const child = this.#process;
    process.off("exit", this.#killAtExit);
    if (child?.kill("SIGKILL") === true) await once(child, "exit");
    this.#process = undefined;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.kill();
  }
}
