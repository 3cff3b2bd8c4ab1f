/**
 * One connection to the database that can be written to. It is opened when it is needed, and again after a failure. Every request ends
 * within a few seconds, because a frozen server closes no connection.
 *
 * A statement that writes is answered when the synchronous standby has it, and everything before it. If somebody cancels that wait,
 * PostgreSQL reports success with a warning. Such a statement rejects here, like one without an answer.
 *
 * Through a pooler, other programs get the same session between two transactions. Nothing may outlive a transaction there, so each
 * statement carries its own settings, and none is prepared.
 */

import { hash } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";

import type { Client } from "pg";

import type { DatabaseAddress } from "./database-address.ts";

const CONNECT_MS = 2_000;
const REQUEST_MS = 5_000;
/** PostgreSQL takes names of up to 63 characters. */
const NAME_LENGTH = 32;
/** Set after the login, because PgBouncer leaves a name from the login in its sessions. */
const APPLICATION = "holdfast";
/** The primary key decides between writers. Higher levels add failures, and locks that make transactions of others fail. */
const ISOLATION = "read committed";
/** What a statement needs, whatever the defaults of the database, the user and the address are. */
const SETTINGS = [
  // An answer means that the entry is durable, unless it comes with a warning.
  "synchronous_commit = on",
  "client_min_messages = warning",
  // A statement keeps the plan that it got while its table was small.
  "enable_seqscan = off",
  // The database ends a wait for a lock before the request times out.
  "lock_timeout = '4s'",
];
/** The database ends the sessions of a machine that has died. A pooler does that for its own clients. */
const KEEPALIVE = [
  "tcp_keepalives_idle = 10",
  "tcp_keepalives_interval = 5",
  "tcp_keepalives_count = 3",
  "tcp_user_timeout = 25000",
];
const SESSION_SETTINGS = [...SETTINGS, ...KEEPALIVE, `default_transaction_isolation = '${ISOLATION}'`]
  .map((setting) => `SET ${setting}`)
  // The address may have given another name.
  .concat(
    `SELECT set_config('application_name', '${APPLICATION}', false) WHERE current_setting('application_name') = ''`,
  )
  .join("; ");
/** The statements of one simple query form one transaction, which commits or rolls back without another round trip. */
const TRANSACTION_SETTINGS = [
  `transaction_isolation = '${ISOLATION}'`,
  `application_name = '${APPLICATION}'`,
  ...SETTINGS,
]
  .map((setting) => `SET LOCAL ${setting}; `)
  .join("");
/** Clients that have a session to themselves. All others are treated as pooled. */
const directClients = new WeakSet<Client>();
/** An empty transaction. It ends only on a database that can make entries durable: one whose standby was promoted cannot. */
const CONFIRM = "SELECT pg_logical_emit_message(true, 'holdfast', '')";
/**
 * Whether sessions of any of our servers hang. One that waits for the standby or the disk stays when its connection is closed, so each
 * further attempt would take another one of the database's connections, until no program can log in.
 */
const IS_STUCK = `SELECT count(*) FILTER (WHERE wait_event = 'SyncRep') > 0
    OR count(*) FILTER (WHERE state = 'active' AND query_start < now() - interval '5s') > 3
  FROM pg_stat_activity
  WHERE usename = session_user AND application_name = current_setting('application_name')
    AND wait_event_type IS DISTINCT FROM 'Client' AND coalesce(query_start < now() - interval '1s', true)`;
/** Pause between two such questions, ms. */
const STUCK_MS = 100;
const WRITES_NOTHING = "PostgreSQL writes nothing: its synchronous standby does not answer, or its disk";
const TAKES_NO_WRITES = "This PostgreSQL takes no writes: it is a standby, or set to read-only";
/** Where PostgreSQL warns that it needs a vacuum. It does so in every transaction, and that says nothing about the commit. */
const VACUUM_WARNERS = new Set(["GetNewTransactionId", "GetNewMultiXactId"]);

/** SQLSTATE codes. */
export const UNIQUE_VIOLATION = "23505";
/** Refusals after which another host may be the right one: a lock that is not released, and a database that has become read-only. */
const ELSEWHERE = new Set(["55P03", "25006"]);

export type Driver = Pick<typeof import("pg"), "Client">;
type Value = string | number | boolean | Uint8Array;
type Notice = { readonly message?: string | undefined; readonly routine?: string | undefined };

/** Values of columns by their place: texts, numbers, or bytes. */
export type Row = readonly unknown[];

export class Connection {
  readonly #driver: Driver;
  readonly #address: DatabaseAddress;
  /** The host that answered last. */
  #host = 0;
  #client: Promise<Client> | undefined;
  /** Settles when the newest statement has. The driver takes no second one meanwhile. */
  #asked: Promise<unknown> = Promise.resolve();
  localAddress = "127.0.0.1";
  #isClosed = false;

  constructor(driver: Driver, address: DatabaseAddress) {
    this.#driver = driver;
    this.#address = address;
  }

  /** One statement after the other. Rejects if the outcome is unknown, and if the database refuses the statement. */
  query(text: string, values: readonly Value[] = [], timeoutMs = REQUEST_MS): Promise<readonly Row[]> {
    const asked = this.#asked.then(() => this.#query(text, values, timeoutMs));
    this.#asked = asked.catch(() => undefined);
    return asked;
  }

  async #query(text: string, values: readonly Value[], timeoutMs: number): Promise<readonly Row[]> {
    if (this.#isClosed) throw new Error("The connection to PostgreSQL is closed");
    this.#client ??= this.#open();
    const opening = this.#client;
    try {
      const client = await opening;
      return await within(timeoutMs, ask(client, text, values));
    } catch (error) {
      // A statement that the database refused leaves the connection usable.
      const code = codeOf(error);
      if (code === undefined || ELSEWHERE.has(code)) this.#drop(opening);
      throw error;
    }
  }

  #open(): Promise<Client> {
    const opening = this.#connect();
    // If it breaks between two statements, the next one opens another, and says why if that fails.
    opening.then(
      (client) => client.on("error", () => this.#drop(opening)),
      () => undefined,
    );
    return opening;
  }

  async #connect(): Promise<Client> {
    const { urls } = this.#address;
    let reason: unknown;
    for (let tried = 0; tried < urls.length; tried++) {
      const host = (this.#host + tried) % urls.length;
      try {
        const client = await this.#connectTo(urls[host] ?? "");
        this.#host = host;
        return client;
      } catch (error) {
        // That a standby is one says nothing about why the others have failed.
        if (reason === undefined || (error as Error).message !== TAKES_NO_WRITES) reason = error;
      }
    }
    throw reason;
  }

  async #connectTo(connectionString: string): Promise<Client> {
    const client = new this.#driver.Client({
      connectionString,
      ...(this.#address.tls === undefined ? {} : { ssl: this.#address.tls }),
      connectionTimeoutMillis: CONNECT_MS,
      keepAlive: true,
    });
    client.on("error", () => undefined);
    try {
      await client.connect();
      if (await within(CONNECT_MS, isDirect(client))) {
        await within(CONNECT_MS, client.query(SESSION_SETTINGS));
        directClients.add(client);
      }
      await requireWrites(client);
    } catch (error) {
      endAtOnce(client);
      throw error;
    }
    this.localAddress = socketOf(client)?.localAddress ?? this.localAddress;
    return client;
  }

  #drop(opening: Promise<Client>): void {
    if (this.#client === opening) this.#client = undefined;
    opening.then(endAtOnce, () => undefined);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    const client = await this.#client?.catch(() => undefined);
    if (client !== undefined) await within(CONNECT_MS, client.end()).catch(() => endAtOnce(client));
  }
}

/** The code that the database gives for a refusal. Undefined if it has not answered. */
export function codeOf(error: unknown): string | undefined {
  const { code, severity } = error as { readonly code?: unknown; readonly severity?: unknown };
  // A server that stops, or that ends the connection, has not refused the statement.
  // The severity is in the database's language.
  const isRefusal = typeof code === "string" && (severity === "ERROR" || code === UNIQUE_VIOLATION);
  return isRefusal ? code : undefined;
}

async function ask(client: Client, text: string, values: readonly Value[]): Promise<readonly Row[]> {
  let warning: string | undefined;
  const onNotice = ({ message = "", routine = "" }: Notice): void => {
    if (!VACUUM_WARNERS.has(routine)) warning = message;
  };
  client.on("notice", onNotice);
  try {
    const rows = await (directClients.has(client) ? queryDirect : queryPooled)(client, text, values);
    if (warning !== undefined) throw new Error(`PostgreSQL's standby may lack what was written: ${warning}`);
    return rows;
  } finally {
    client.off("notice", onNotice);
  }
}

async function queryDirect(client: Client, text: string, values: readonly Value[]): Promise<readonly Row[]> {
  const sent = values.map((value) => (value instanceof Uint8Array ? bufferOf(value) : value));
  // With a name, the database reads and plans it once for each connection. That takes longer than storing an entry.
  const name = values.length === 0 ? "" : hash("sha256", text).slice(0, NAME_LENGTH);
  return (await client.query<unknown[]>({ name, text, values: sent, rowMode: "array" })).rows;
}

/**
 * A simple query takes no parameters, so the values become literals. With BEGIN and COMMIT around a parameterized statement, a client
 * that freezes in between would hold its locks.
 */
async function queryPooled(client: Client, text: string, values: readonly Value[]): Promise<readonly Row[]> {
  const literals = values.map((value) =>
    value instanceof Uint8Array
      ? `decode('${bufferOf(value).toString("base64")}', 'base64')`
      : client.escapeLiteral(String(value)),
  );
  const statement = text.replaceAll(/\$(\d+)/g, (name, place: string) => literals[Number(place) - 1] ?? name);
  const results: unknown = await client.query({ text: TRANSACTION_SETTINGS + statement, rowMode: "array" });
  return (results as ReadonlyArray<{ readonly rows: readonly Row[] }>).at(-1)?.rows ?? [];
}

/** A pooler cannot know which server process a client will get, so it announces a process id of its own at login. */
async function isDirect(client: Client): Promise<boolean> {
  const [row] = await queryPooled(client, "SELECT pg_backend_pid()", []);
  return row?.[0] === (client as unknown as { readonly processID: number }).processID;
}

/** Rejects if this database cannot make anything durable now. */
async function requireWrites(client: Client): Promise<void> {
  const [mode] = await within(CONNECT_MS, ask(client, "SHOW transaction_read_only", []));
  if (mode?.[0] === "on") throw new Error(TAKES_NO_WRITES);
  for (let waitedMs = 0; ; waitedMs += STUCK_MS) {
    const [isStuck] = await within(CONNECT_MS, ask(client, IS_STUCK, [])).catch((error: unknown) => {
      // Some administrators let nobody see sessions.
      if (codeOf(error) === undefined) throw error;
      return [];
    });
    if (isStuck?.[0] !== true) break;
    if (waitedMs >= CONNECT_MS) throw new Error(WRITES_NOTHING);
    await sleep(STUCK_MS);
  }
  await within(CONNECT_MS, ask(client, CONFIRM, [])).catch((cause: unknown) => {
    throw new Error(WRITES_NOTHING, { cause });
  });
}

/** The driver sends other arrays as texts. */
function bufferOf({ buffer, byteOffset, byteLength }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, byteLength);
}

function socketOf(client: Client): import("node:net").Socket | undefined {
  return (client as unknown as { readonly connection?: { readonly stream?: import("node:net").Socket } })
    .connection?.stream;
}

function endAtOnce(client: Client): void {
  socketOf(client)?.destroy();
}

async function within<T>(ms: number, work: Promise<T>): Promise<T> {
  const { promise, reject } = Promise.withResolvers<never>();
  const timer = setTimeout(() => reject(new Error(`PostgreSQL has not answered for ${ms} ms`)), ms);
  try {
    return await Promise.race([work, promise]);
  } finally {
    clearTimeout(timer);
    work.catch(() => undefined);
  }
}
