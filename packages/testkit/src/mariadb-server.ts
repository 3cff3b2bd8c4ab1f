/** A real server of MariaDB on a free port of loopback, for tests and demonstrations. SLIPWAY_TEST_MYSQLD names one of MySQL 8 instead. */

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
/** Debian puts the server where only root looks. */
const env = { ...process.env, PATH: `${process.env["PATH"]}:/usr/sbin` };
/** Those that docs/slipway/mysql.md names, and no others. */
const RIGHTS = "SELECT, INSERT, UPDATE, DELETE, CREATE, ALTER, INDEX, REFERENCES";

/** Why there can be no server here. Undefined if there can. */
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

  /** Makes its files in `folder`, and starts it. `more` are further options of the server. */
  static async start(folder: string, more: readonly string[] = []): Promise<MariadbServer> {
    mkdirSync(folder, { recursive: true });
    const own = ["--no-defaults", `--datadir=${join(folder, "data")}`, `--user=${userInfo().username}`];
    const small = MYSQLD === undefined ? "--innodb-log-file-size=8M" : "--innodb-redo-log-capacity=8M";
    // At its start, a server deletes the temporary tables of all others that use the same folder.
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

  /** Starts it on the same files and port, and resolves when it takes connections. */
  async restart(): Promise<void> {
    await this.kill();
    const child = (this.#process = spawn(PROGRAM, this.#options, {
      env,
      stdio: ["ignore", "ignore", "pipe"],
    }));
    process.once("exit", this.#killAtExit);
    let log = "";
    await new Promise<void>((resolve, reject) => {
      child.once("error", reject).once("close", () => reject(new Error(`${PROGRAM} has ended:\n${log}`)));
      child.stderr.setEncoding("utf8").on("data", (text: string) => {
        if ((log = `${log}${text}`.slice(-10_000)).includes("ready for connections")) resolve();
      });
    });
  }

  /** Makes an empty database with a user of its own, and returns its URL. Its defaults are the worst for Slipway. */
  async createDatabase(
    password = "secret-of-the-test",
    name = `slipway${++this.#databases}`,
  ): Promise<string> {
    await this.query(`CREATE DATABASE ${name} CHARACTER SET latin1`);
    await this.query(`CREATE USER ${name}@'127.0.0.1' IDENTIFIED BY ?`, [password]);
    await this.query(`GRANT ${RIGHTS} ON ${name}.* TO ${name}@'127.0.0.1'`);
    return `mysql://${name}:${encodeURIComponent(password)}@127.0.0.1:${this.port}/${name}`;
  }

  /** As its administrator. */
  async query(text: string, values: readonly string[] = []): Promise<unknown> {
    const connection = await createConnection({ socketPath: join(this.#folder, "socket"), user: "root" });
    try {
      return (await connection.query(text, [...values]))[0];
    } finally {
      await connection.end();
    }
  }

  /** SIGSTOP makes it hang. */
  signal(signal: NodeJS.Signals): void {
    this.#process?.kill(signal);
  }

  /** As a crash. */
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
