/**
 * A connection to the writable database. It is opened on demand and reopened after a failure. Every request times out within
 * a few seconds, because a frozen server never closes its connections.
 *
 * A write statement returns once the synchronous standby has received it and all earlier writes. If that wait is cancelled,
 * PostgreSQL reports success with a warning. This class treats such a statement as failed, like one that gets no response.
 *
 * Behind a pooler, other programs use the same session between transactions, so session state must not outlive a
 * transaction. With a pooler, each statement therefore carries its own settings and is not prepared.
 */

import { hash } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";

import { connectToAnyHost, type DatabaseLogin } from "@holdfast/storage/shared";
import type { Client } from "pg";

import type { ParsedPostgresUrl } from "./database-address.ts";

/** How long a new connection waits for blocked writes, and how long `close` waits for the server. */
const [STUCK_WAIT_MS, CLOSE_MS] = [2_000, 2_000];
export const POSTGRES_REQUEST_TIMEOUT_MS = 5_000;
/** The length of prepared statement names. PostgreSQL allows up to 63 characters. */
const NAME_LENGTH = 32;
/** The application name. It is set after login, because PgBouncer would keep a name passed at login on its pooled sessions. */
const APPLICATION = "holdfast";
/**
 * The isolation level. The primary key already resolves conflicts between writers. Stricter levels would only add
 * serialization failures and locks that make other transactions fail.
 */
const ISOLATION = "read committed";
/** The settings that every statement needs, regardless of the defaults of the database, the user and the address. */
const SETTINGS = [
  // With these two settings, a successful response without a warning means that the entry is durable.
  "synchronous_commit = on",
  "client_min_messages = warning",
  // Otherwise a prepared statement would keep the plan that it got while its table was small.
  "enable_seqscan = off",
  // Makes a lock wait fail in the database before the request times out.
  "lock_timeout = '4s'",
];
/**
 * Settings that make the database close the sessions of a client machine that has died. A pooler does this for its own
 * clients.
 */
const KEEPALIVE = [
  "tcp_keepalives_idle = 10",
  "tcp_keepalives_interval = 5",
  "tcp_keepalives_count = 3",
  "tcp_user_timeout = 25000",
];
const SESSION_SETTINGS = [...SETTINGS, ...KEEPALIVE, `default_transaction_isolation = '${ISOLATION}'`]
  .map((setting) => `SET ${setting}`)
  // Keep any application name that the address specified.
  .concat(
    `SELECT set_config('application_name', '${APPLICATION}', false) WHERE current_setting('application_name') = ''`,
  )
  .join("; ");
/**
 * The settings prefix for pooled connections. The statements of a simple query form one transaction, which commits or rolls
 * back without another round trip.
 */
const TRANSACTION_SETTINGS = [
  `transaction_isolation = '${ISOLATION}'`,
  `application_name = '${APPLICATION}'`,
  ...SETTINGS,
]
  .map((setting) => `SET LOCAL ${setting}; `)
  .join("");
/** The clients that have a dedicated session. All others are treated as pooled. */
const directClients = new WeakSet<Client>();
/**
 * An empty write transaction. It commits only if the database can make entries durable, so it detects an old primary whose
 * standby has been promoted.
 */
const CONFIRM = "SELECT pg_logical_emit_message(true, 'holdfast', '')";
/**
 * Checks whether any Holdfast server has stuck sessions. A session that is waiting for the standby or the disk stays alive
 * after its connection closes. Without this check, each retry would use up another connection slot, until no program could
 * log in.
 */
const IS_STUCK = `SELECT count(*) FILTER (WHERE wait_event = 'SyncRep') > 0
    OR count(*) FILTER (WHERE state = 'active' AND query_start < now() - interval '5s') > 3
  FROM pg_stat_activity
  WHERE usename = session_user AND application_name = current_setting('application_name')
    AND wait_event_type IS DISTINCT FROM 'Client' AND coalesce(query_start < now() - interval '1s', true)`;
/** The interval between `IS_STUCK` checks, in milliseconds. */
const STUCK_MS = 100;
const WRITES_NOTHING = "PostgreSQL writes are blocked: its synchronous standby or its disk is not responding";
const TAKES_NO_WRITES =
  "The PostgreSQL server does not accept writes: it is a standby or is set to read-only";
/**
 * The PostgreSQL routines that warn that a vacuum is needed. Their warnings are ignored, because they occur in every
 * transaction and are unrelated to the commit.
 */
const VACUUM_WARNERS = new Set(["GetNewTransactionId", "GetNewMultiXactId"]);

/** SQLSTATE codes. */
export const UNIQUE_VIOLATION = "23505";
const INSUFFICIENT_PRIVILEGE = "42501";
/**
 * The codes with which a login is rejected. PostgreSQL uses the first for a password, and the second for a token that PAM or
 * LDAP has rejected. Poolers and proxies also use the others.
 */
const LOGIN_REJECTED = new Set(["28P01", "28000", "08P01", "58000", "XX000"]);
/** The PostgreSQL routine that rejects a connection because of pg_hba.conf, before it asks for a password. */
const HBA_ROUTINE = "ClientAuthentication";
/** The errors after which another host should be tried: a lock timeout, and a database that has become read-only. */
const ELSEWHERE = new Set(["55P03", "25006"]);

export type PostgresDriver = Pick<typeof import("pg"), "Client">;
type Value = string | number | boolean | Uint8Array;
type Notice = { readonly message?: string | undefined; readonly routine?: string | undefined };

/** Column values by position: strings, numbers or bytes. */
export type PostgresRow = readonly unknown[];

export class PgConnection {
  readonly #driver: PostgresDriver;
  readonly #address: ParsedPostgresUrl;
  readonly #login: DatabaseLogin;
  readonly #closed = new AbortController();
  /** The index of the host that last responded. */
  #host = 0;
  #client: Promise<Client> | undefined;
  /** Settles when the most recently queued statement has finished. The driver cannot run two statements concurrently. */
  #asked: Promise<unknown> = Promise.resolve();
  localAddress = "127.0.0.1";

  constructor(driver: PostgresDriver, address: ParsedPostgresUrl, login: DatabaseLogin) {
    this.#driver = driver;
    this.#address = address;
    this.#login = login;
  }

  /** Runs a statement after all earlier ones. Rejects if the database rejects the statement, or if its outcome is unknown. */
  query(
    text: string,
    values: readonly Value[] = [],
    timeoutMs = POSTGRES_REQUEST_TIMEOUT_MS,
  ): Promise<readonly PostgresRow[]> {
    const asked = this.#asked.then(() => this.#query(text, values, timeoutMs));
    this.#asked = asked.catch(() => undefined);
    return asked;
  }

  async #query(text: string, values: readonly Value[], timeoutMs: number): Promise<readonly PostgresRow[]> {
    this.#closed.signal.throwIfAborted();
    this.#client ??= this.#open();
    const opening = this.#client;
    try {
      const client = await opening;
      return await withTimeout(timeoutMs, runQuery(client, text, values)).catch((error: unknown) => {
        throw classifyError(client, error);
      });
    } catch (error) {
      // A statement that the database rejected leaves the connection usable.
      const code = sqlStateCode(error);
      if (code === undefined || ELSEWHERE.has(code)) this.#drop(opening);
      throw error;
    }
  }

  #open(): Promise<Client> {
    const opening = this.#connect();
    // If the connection breaks between statements, the next statement opens a new one and reports any error.
    opening.then(
      (client) => client.on("error", () => this.#drop(opening)),
      // A proxy can reject a login with the severity of a rejected statement, after which `#query` keeps the connection.
      () => this.#drop(opening),
    );
    return opening;
  }

  async #connect(): Promise<Client> {
    const { urls } = this.#address;
    const [host, client] = await connectToAnyHost(
      urls.map((_, offset) => (this.#host + offset) % urls.length),
      async (index, signal) => [index, await this.#connectTo(urls[index] ?? "", signal)] as const,
      this.#closed.signal,
    ).catch(({ errors }: AggregateError) => {
      // Report any other error in preference to the read-only error, which does not explain why the other hosts failed.
      throw errors.findLast((error) => !(error instanceof ReadOnlyError)) ?? errors[0];
    });
    this.#host = host;
    this.localAddress = clientSocket(client)?.localAddress ?? this.localAddress;
    return client;
  }

  async #connectTo(connectionString: string, signal: AbortSignal): Promise<Client> {
    const { timeoutMs, readPassword, readTlsFiles, annotateError } = this.#login;
    const { tls, sslnegotiation } = this.#address;
    const client = new this.#driver.Client({
      connectionString,
      ...(tls !== undefined && { ssl: tls && { ...tls, ...readTlsFiles() } }),
      ...(sslnegotiation !== undefined && { sslnegotiation: sslnegotiation as "postgres" | "direct" }),
      keepAlive: true,
    });
    client.on("error", () => undefined);
    // A password in the constructor's options would be replaced by that of the URL, even if the URL has none.
    if (readPassword !== undefined)
      client.password = await readPassword({ host: client.host, port: client.port, user: client.user ?? "" });
    signal.throwIfAborted();
    signal.addEventListener("abort", () => endImmediately(client));
    try {
      await withTimeout(
        timeoutMs,
        client.connect(),
        `The login to PostgreSQL timed out after ${timeoutMs} ms (connect_timeout)`,
      );
      if (await withTimeout(timeoutMs, isDirect(client))) {
        await withTimeout(timeoutMs, client.query(SESSION_SETTINGS));
        directClients.add(client);
      }
      await requireWrites(client, timeoutMs);
    } catch (error) {
      annotateError(error);
      const reason = classifyError(client, error);
      endImmediately(client);
      const { code = "", message, routine } = error as NodeJS.ErrnoException & Notice;
      // During a rotation, the password's source and the database briefly disagree.
      if (readPassword !== undefined && LOGIN_REJECTED.has(code) && routine !== HBA_ROUTINE)
        throw new UnavailableError(message, { cause: error });
      throw reason;
    }
    return client;
  }

  #drop(opening: Promise<Client>): void {
    if (this.#client === opening) this.#client = undefined;
    opening.then(endImmediately, () => undefined);
  }

  async close(): Promise<void> {
    this.#closed.abort(new UnavailableError("The connection to PostgreSQL is closed"));
    const client = await this.#client?.catch(() => undefined);
    if (client !== undefined) await withTimeout(CLOSE_MS, client.end()).catch(() => endImmediately(client));
  }
}

/** Returns the SQLSTATE code of a rejected statement, or undefined if the database did not respond. */
export function sqlStateCode(error: unknown): string | undefined {
  const { code, severity } = error as { readonly code?: unknown; readonly severity?: unknown };
  // An error caused by a server shutdown or a closed connection is not a rejection. Note that `severity` is localized.
  const isRefusal = typeof code === "string" && (severity === "ERROR" || code === UNIQUE_VIOLATION);
  return isRefusal ? code : undefined;
}

async function runQuery(
  client: Client,
  text: string,
  values: readonly Value[],
): Promise<readonly PostgresRow[]> {
  let warning: string | undefined;
  const onNotice = ({ message = "", routine = "" }: Notice): void => {
    if (!VACUUM_WARNERS.has(routine)) warning = message;
  };
  client.on("notice", onNotice);
  try {
    const rows = await (directClients.has(client) ? queryDirect : queryPooled)(client, text, values);
    if (warning !== undefined)
      throw new UnavailableError(`The write may not have reached the PostgreSQL standby: ${warning}`);
    return rows;
  } finally {
    client.off("notice", onNotice);
  }
}

async function queryDirect(
  client: Client,
  text: string,
  values: readonly Value[],
): Promise<readonly PostgresRow[]> {
  const sent = values.map((value) => (value instanceof Uint8Array ? toBuffer(value) : value));
  // A named statement is parsed and planned only once per connection. Parsing and planning take longer than storing an
  // entry.
  const name = values.length === 0 ? "" : hash("sha256", text).slice(0, NAME_LENGTH);
  return (await client.query<unknown[]>({ name, text, values: sent, rowMode: "array" })).rows;
}

/**
 * Runs a statement as a simple query. A simple query takes no parameters, so the values are inlined as literals. Wrapping a
 * parameterized statement in BEGIN and COMMIT would be unsafe, because a client that froze before COMMIT would keep its
 * locks.
 */
async function queryPooled(
  client: Client,
  text: string,
  values: readonly Value[],
): Promise<readonly PostgresRow[]> {
  const literals = values.map((value) =>
    value instanceof Uint8Array
      ? `decode('${toBuffer(value).toString("base64")}', 'base64')`
      : client.escapeLiteral(String(value)),
  );
  const statement = text.replaceAll(/\$(\d+)/g, (name, index: string) => literals[Number(index) - 1] ?? name);
  const results: unknown = await client.query({ text: TRANSACTION_SETTINGS + statement, rowMode: "array" });
  return (results as ReadonlyArray<{ readonly rows: readonly PostgresRow[] }>).at(-1)?.rows ?? [];
}

/**
 * Returns true if the client is connected without a pooler. At login, a pooler reports a process id that differs from the
 * backend's.
 */
async function isDirect(client: Client): Promise<boolean> {
  const [row] = await queryPooled(client, "SELECT pg_backend_pid()", []);
  return row?.[0] === (client as unknown as { readonly processID: number }).processID;
}

/** Rejects if this database cannot currently make writes durable. */
async function requireWrites(client: Client, timeoutMs: number): Promise<void> {
  const [mode] = await withTimeout(timeoutMs, runQuery(client, "SHOW transaction_read_only", [])).catch(
    (error: unknown) => {
      // PgBouncer uses this code for all errors. It has accepted the login, so the error concerns its connection to the database.
      if (sqlStateCode(error) !== "08P01") throw error;
      throw new UnavailableError((error as Error).message, { cause: error });
    },
  );
  if (mode?.[0] === "on") throw new ReadOnlyError(TAKES_NO_WRITES);
  for (let waitedMs = 0; ; waitedMs += STUCK_MS) {
    const [isStuck] = await withTimeout(timeoutMs, runQuery(client, IS_STUCK, [])).catch((error: unknown) => {
      // Some administrators revoke access to `pg_stat_activity`.
      if (sqlStateCode(error) === undefined) throw error;
      return [];
    });
    if (isStuck?.[0] !== true) break;
    if (waitedMs >= STUCK_WAIT_MS) throw new UnavailableError(WRITES_NOTHING);
    await sleep(STUCK_MS);
  }
  await withTimeout(Math.min(timeoutMs, POSTGRES_REQUEST_TIMEOUT_MS), runQuery(client, CONFIRM, [])).catch(
    (cause: unknown) => {
      const { code, message } = cause as NodeJS.ErrnoException;
      if (code === INSUFFICIENT_PRIVILEGE) throw new ConfirmationDeniedError(message, { cause });
      const isRejected = sqlStateCode(cause) !== undefined;
      throw new UnavailableError(
        isRejected ? `PostgreSQL rejected a test write: ${message}` : WRITES_NOTHING,
        { cause },
      );
    },
  );
}

/** A failure that may be temporary. The Holdfast server recognizes this error by its `name`, and retries. */
class UnavailableError extends Error {
  override readonly name = "LogUnavailableError";
}

/** The Holdfast server recognizes this error by its `name`, and shows the hint. */
class ConfirmationDeniedError extends Error {
  override readonly name = "LogSetupError";
  readonly hint =
    "Holdfast uses this function to check that writes are durable. Run: GRANT EXECUTE ON FUNCTION pg_logical_emit_message(boolean, text, text) TO user. " +
    "In PostgreSQL 17 and later, the arguments are (boolean, text, text, boolean).";
}

class ReadOnlyError extends UnavailableError {}

/** The driver's error for a lost connection has no code, so the socket's state identifies it. */
function classifyError(client: Client, error: unknown): unknown {
  const isLost = error instanceof Error && !("code" in error) && clientSocket(client)?.readable === false;
  return isLost ? new UnavailableError(error.message, { cause: error }) : error;
}

/** Wraps bytes in a Buffer, because the driver sends other arrays as text. */
function toBuffer({ buffer, byteOffset, byteLength }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, byteLength);
}

function clientSocket(client: Client): import("node:net").Socket | undefined {
  return (client as unknown as { readonly connection?: { readonly stream?: import("node:net").Socket } })
    .connection?.stream;
}

function endImmediately(client: Client): void {
  clientSocket(client)?.destroy();
}

async function withTimeout<T>(
  ms: number,
  work: Promise<T>,
  message = `The request to PostgreSQL timed out after ${ms} ms`,
): Promise<T> {
  const { promise, reject } = Promise.withResolvers<never>();
  const timer = setTimeout(() => reject(new UnavailableError(message)), ms);
  try {
    return await Promise.race([work, promise]);
  } finally {
    clearTimeout(timer);
    work.catch(() => undefined);
  }
}
