import { connect, type Socket } from "node:net";

import { createConnection, type Connection, type ResultSetHeader } from "mysql2";

import { dbRejectedError } from "../database-error.ts";
import {
  currentMysqlCa,
  currentMysqlKeyPair,
  currentMysqlPassword,
  isLocalMysql,
  type MysqlAddress,
} from "./address.ts";
import {
  dbUnavailableError,
  DB_LOST_REASON,
  DB_READ_ONLY_REASON,
  isCertificateUntrusted,
  isLoginRejected,
} from "./server-errors.ts";

/** A server that does not respond within this time is considered hung. */
export const MYSQL_TIMEOUT_MS = 10_000;
/** The idle time after which the server closes a session and releases its locks, in seconds. */
export const MYSQL_IDLE_S = 30;

/**
 * Session settings that override the server's defaults. They ensure that values are never truncated and that backslashes are
 * escape characters, as the client library assumes. They also make lock waits time out before Slipway considers the server
 * hung.
 */
const SETTINGS = `set session sql_mode = 'STRICT_ALL_TABLES,NO_ENGINE_SUBSTITUTION', autocommit = 1, completion_type = 0,
  foreign_key_checks = 1, sql_safe_updates = 0, sql_select_limit = 18446744073709551615,
  wait_timeout = ${MYSQL_IDLE_S}, innodb_lock_wait_timeout = 5, lock_wait_timeout = 5`;

/** How long a start retries a password file that the server rejects. */
const ROTATION_WAIT_MS = 10_000;

/** The addresses whose files have worked. A later failure of the login is a rotation in progress, not a wrong setting. */
const provenAddresses = new WeakSet<MysqlAddress>();
/** The time at which the server first rejected the password file of an address that has never worked. */
const firstDenials = new WeakMap<MysqlAddress, number>();

/** Returns true if a start should be retried, because the password file and the server may disagree only briefly. */
export function awaitsPasswordRotation(address: MysqlAddress): boolean {
  return performance.now() - (firstDenials.get(address) ?? -Infinity) < ROTATION_WAIT_MS;
}

export type MysqlRow = Readonly<Record<string, unknown>>;

export interface MysqlResult {
  readonly rows: readonly MysqlRow[];
  /** The number of rows that a write matched, whether or not they changed. */
  readonly affected?: number;
}

/** One connection to the server. Every statement has a timeout. A lost session never reconnects. */
export class MysqlSession {
  readonly #address: MysqlAddress;
  readonly #socket: Socket;
  readonly #connection: Connection;
  readonly #idleMs: number;
  readonly #loginMs: number;
  readonly #isCaStale: boolean;
  #loss: Error | undefined = undefined;
  #onLoss: ((error: Error) => void) | undefined = undefined;
  #bytesMax = Number.POSITIVE_INFINITY;
  #version = "";

  constructor(address: MysqlAddress, idleMs = MYSQL_TIMEOUT_MS) {
    const { host, port, user, database, tls, socket, connectTimeoutS } = address;
    const { ca, isStale } = currentMysqlCa(address);
    this.#isCaStale = isStale;
    const [password, isLocal] = [currentMysqlPassword(address), isLocalMysql(address)];
    this.#address = address;
    this.#idleMs = idleMs;
    this.#loginMs = connectTimeoutS === undefined ? idleMs : connectTimeoutS * 1_000;
    const target = socket === undefined ? { host, port, noDelay: true } : { path: socket };
    // Node checks the certificate against `_host`. If the host is an IP address, Node would otherwise check it against
    // "localhost".
    this.#socket = Object.assign(connect(target), { _host: host });
    const isVerified = tls === "verified";
    const ssl = {
      rejectUnauthorized: isVerified || tls === "verify-ca",
      verifyIdentity: isVerified,
      ...(ca === undefined ? {} : { ca }),
      ...currentMysqlKeyPair(address),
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
      // Without TLS, MySQL 8 sends a key for encrypting the password, and a man-in-the-middle could substitute another key.
      allowPublicKeyRetrieval: address.allowPublicKeyRetrieval ?? isLocal,
      // A server that verifies an IAM token asks for the token itself instead of a hash.
      enableCleartextPlugin: isLocal || tls !== "off",
      ...(socket === undefined ? {} : { socketPath: socket }),
      flags: ["-LOCAL_FILES"],
      ...(tls === "off" ? {} : { ssl }),
    });
    this.#connection.on("error", (error: Error) => this.#lose(error));
  }

  /** The server's version string, such as "8.4.2" or "10.11.19-MariaDB". Known after `begin`. */
  get version(): string {
    return this.#version;
  }

  get isLost(): boolean {
    return this.#loss !== undefined;
  }

  /** Resolves when the user is authenticated and the server accepts writes. */
  async begin(): Promise<void> {
    await this.run(SETTINGS, [], this.#loginMs).catch((error: unknown) => this.#failLogin(error));
    provenAddresses.add(this.#address);
    firstDenials.delete(this.#address);
    const { version, bytes } = await this.row("select version() as version, @@max_allowed_packet as bytes");
    this.#version = String(version);
    this.#bytesMax = Number(bytes);
    if (/^(5\.|8\.0\.(\d|1[0-6])\b|10\.[0-5]\.)/.test(this.#version))
      throw dbRejectedError(
        `The database server's version, ${this.#version}, is not supported.`,
        "Slipway requires at least MySQL 8.0.17 or MariaDB 10.6.",
      );
    await this.requireWritable();
  }

  /**
   * Throws if the server's read-only flags are set. A test write would not detect this, because administrators can still
   * write to a demoted server.
   */
  async requireWritable(): Promise<void> {
    const flags = await this.row("select @@read_only as server, @@innodb_read_only as tables");
    if (Object.values(flags).some((flag) => flag !== 0 && flag !== "OFF"))
      throw dbUnavailableError(DB_READ_ONLY_REASON);
  }

  async row(text: string, values: readonly unknown[] = []): Promise<MysqlRow> {
    return (await this.run(text, values)).rows[0] ?? {};
  }

  /** Runs a statement. Must not be called concurrently. */
  run(text: string, values: readonly unknown[] = [], idleMs = this.#idleMs): Promise<MysqlResult> {
    return new Promise<MysqlResult>((resolve, reject) => {
      if (this.#loss !== undefined) throw this.#loss;
      const statement = this.#connection.format(text, [...values]);
      // Fail here, because the server would close the connection on every attempt to send an oversized statement.
      if (Buffer.byteLength(statement) + 1 >= this.#bytesMax)
        throw new Error(`A row is larger than the database's max_allowed_packet, ${this.#bytesMax} bytes.`);
      const timer = setTimeout(() => this.#lose(dbUnavailableError("it did not respond")), idleMs);
      this.#onLoss = (error) => {
        clearTimeout(timer);
        reject(error);
      };
      this.#connection.query(statement, (error, result) => {
        clearTimeout(timer);
        if (error !== null) reject(error);
        else if (Array.isArray(result)) resolve({ rows: result as MysqlRow[] });
        else resolve({ rows: [], affected: (result as ResultSetHeader).affectedRows });
      });
    });
  }

  /**
   * Closes the connection gracefully, which avoids a warning in the server's log. Resolves when the server has closed it, or
   * after one second.
   */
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
    this.#lose(dbUnavailableError(DB_LOST_REASON));
  }

  #failLogin(error: unknown): never {
    const address = this.#address;
    const isProven = provenAddresses.has(address);
    if (address.passwordFile !== undefined && isLoginRejected(error)) {
      if (isProven) throw dbUnavailableError("it denied access with the password in the password file");
      if (!firstDenials.has(address)) firstDenials.set(address, performance.now());
    }
    if (address.caFile !== undefined && isProven && isCertificateUntrusted(error)) {
      const reason = this.#isCaStale
        ? 'the "ca" file is missing or incomplete'
        : 'the "ca" file does not verify it';
      throw dbUnavailableError(`its certificate is not trusted, because ${reason}`);
    }
    throw error;
  }

  #lose(error: Error): void {
    this.#loss ??= Object.assign(error, { fatal: true });
    this.#onLoss?.(this.#loss);
    this.#connection.destroy();
    this.#socket.destroy();
  }
}
