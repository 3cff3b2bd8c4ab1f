import { connect, type Socket } from "node:net";

import { createConnection, type Connection, type ResultSetHeader } from "mysql2";

import { refused } from "../database-error.ts";
import { isLoopback, type MysqlAddress } from "./address.ts";
import { away, LOST, READ_ONLY } from "./troubles.ts";

/** A server that says nothing for so long hangs, ms. */
export const SILENCE_MS = 10_000;
/** The server ends a session that says nothing for so long, and lets go of its locks, s. */
export const IDLE_S = 30;

/**
 * Whatever the server's own settings are: values are never cut off, and backslashes escape, as the client library assumes. A wait for
 * another connection's lock times out before Slipway takes the server for hung.
 */
const SETTINGS = `set session sql_mode = 'STRICT_ALL_TABLES,NO_ENGINE_SUBSTITUTION', autocommit = 1, completion_type = 0,
  foreign_key_checks = 1, sql_safe_updates = 0, sql_select_limit = 18446744073709551615,
  wait_timeout = ${IDLE_S}, innodb_lock_wait_timeout = 5, lock_wait_timeout = 5`;

export type Row = Readonly<Record<string, unknown>>;

export interface Answer {
  readonly rows: readonly Row[];
  /** Rows that a write has found, changed or not. */
  readonly affected?: number;
}

/** One connection to the server. No statement waits without end, and once it is lost, it stays lost. */
export class Session {
  readonly #socket: Socket;
  readonly #connection: Connection;
  readonly #silenceMs: number;
  #loss: Error | undefined = undefined;
  #onLoss: ((error: Error) => void) | undefined = undefined;
  #bytesMax = Number.POSITIVE_INFINITY;
  #version = "";

  constructor({ host, port, user, password, database, tls, ca }: MysqlAddress, silenceMs = SILENCE_MS) {
    this.#silenceMs = silenceMs;
    // Node compares the certificate with `_host`, and with "localhost" if the host is given as an IP address.
    this.#socket = Object.assign(connect({ host, port, noDelay: true }), { _host: host });
    const isVerified = tls === "verified";
    const ssl = {
      rejectUnauthorized: isVerified,
      verifyIdentity: isVerified,
      ...(ca === undefined ? {} : { ca }),
    };
    this.#connection = createConnection({
      stream: this.#socket,
      host,
      port,
      user,
      password,
      database,
      charset: "UTF8MB4_BIN",
      decimalNumbers: true,
      connectTimeout: 0,
      // Without TLS, MySQL 8 has the password encrypted with a key that it sends. Anybody on the way could send another.
      allowPublicKeyRetrieval: isLoopback(host),
      flags: ["-LOCAL_FILES"],
      ...(tls === "off" ? {} : { ssl }),
    });
    this.#connection.on("error", (error: Error) => this.#lose(error));
  }

  /** As the server says it: "8.4.2", "10.11.19-MariaDB". Known after `begin`. */
  get version(): string {
    return this.#version;
  }

  /** Resolves when the server has let the user in, and takes writes. */
  async begin(): Promise<void> {
    await this.run(SETTINGS);
    const { version, bytes } = await this.row("select version() as version, @@max_allowed_packet as bytes");
    this.#version = String(version);
    this.#bytesMax = Number(bytes);
    if (/^(5\.|8\.0\.(\d|1[0-6])\b|10\.[0-5]\.)/.test(this.#version))
      throw refused(
        `The server's version is ${this.#version}.`,
        "Slipway needs MySQL 8.0.17 or MariaDB 10.6.",
      );
    await this.requireWritable();
  }

  /** An administrator may write to a server that has been demoted, so a write that succeeds says nothing. */
  async requireWritable(): Promise<void> {
    const flags = await this.row("select @@read_only as server, @@innodb_read_only as tables");
    if (Object.values(flags).some((flag) => flag !== 0 && flag !== "OFF")) throw away(READ_ONLY);
  }

  async row(text: string, values: readonly unknown[] = []): Promise<Row> {
    return (await this.run(text, values)).rows[0] ?? {};
  }

  /** One at a time. */
  run(text: string, values: readonly unknown[] = [], silenceMs = this.#silenceMs): Promise<Answer> {
    return new Promise<Answer>((resolve, reject) => {
      if (this.#loss !== undefined) throw this.#loss;
      const statement = this.#connection.format(text, [...values]);
      // The server would end the connection, at every attempt.
      if (Buffer.byteLength(statement) + 1 >= this.#bytesMax)
        throw new Error(`A row is larger than the database's max_allowed_packet, ${this.#bytesMax} bytes.`);
      const timer = setTimeout(() => this.#lose(away("it does not answer")), silenceMs);
      this.#onLoss = (error) => {
        clearTimeout(timer);
        reject(error);
      };
      this.#connection.query(statement, (error, result) => {
        clearTimeout(timer);
        if (error !== null) reject(error);
        else if (Array.isArray(result)) resolve({ rows: result as Row[] });
        else resolve({ rows: [], affected: (result as ResultSetHeader).affectedRows });
      });
    });
  }

  /** Says goodbye, which keeps a warning out of the server's log. Resolves when the server has let go, or after a second. */
  async end(): Promise<void> {
    if (this.#loss === undefined && !this.#socket.destroyed) {
      const closed = new Promise((resolve) => this.#socket.once("close", resolve));
      const timer = setTimeout(() => this.drop(), 1_000);
      this.#connection.end(() => undefined);
      await closed;
      clearTimeout(timer);
    }
    this.drop();
  }

  drop(): void {
    this.#lose(away(LOST));
  }

  #lose(error: Error): void {
    this.#loss ??= Object.assign(error, { fatal: true });
    this.#onLoss?.(this.#loss);
    this.#connection.destroy();
    this.#socket.destroy();
  }
}
