/**
 * Stores the entries of a shared log as rows. The primary key resolves conflicts between writers. An insert requires the
 * previous row to exist, so no position can be skipped.
 *
 * A visible row is not necessarily durable. PostgreSQL can expose rows that the synchronous standby does not have. This
 * happens after a crash, or when a session is cancelled or terminated while it is waiting for the standby. A failover would
 * lose those rows. Each confirmed read therefore also locks a row. The lock counts as a write, so the statement
 * returns only once the standby has every row that the statement saw. A separate statement could not prove this, because it
 * might reach a different database.
 */

import {
  scanForGaps,
  type LogPositionRange,
  type SharedLogStore,
  type BeforeLogOpenHook,
  type DatabasePasswordProvider,
  type LogPutOutcome,
  type SharedFiles,
  type StoredLogEntry,
} from "@holdfast/storage/shared";

import {
  sqlStateCode,
  PgConnection,
  POSTGRES_REQUEST_TIMEOUT_MS,
  UNIQUE_VIOLATION,
  type PostgresDriver,
  type PostgresRow,
} from "./connection.ts";
import { parsePostgresLogin, parsePostgresUrl } from "./database-address.ts";
import { createPostgresSharedFiles } from "./shared-files.ts";

/** SQLSTATE codes. */
const FULL = new Set(["53100", "53200", "54000"]);

/** The name of the value that holds the position of the first entry. */
const FIRST = "first position";
/** The name of the row that readers lock to prove durability. These locks do not block anything. */
const PROOF = "proof";
const TABLES = ["entry", "value", "file_part", "file"];

/** The maximum number of entries and bytes in one response. A single entry can exceed the byte limit. */
const READ_MAX = 32;
const READ_BYTES = 16 * 1024 * 1024;

/** The read timeout in milliseconds. It allows for entries of the maximum size. */
const READ_MS = 15_000;
/** The minimum throughput that a write requires of the network and disks, in bytes per millisecond. */
const PUT_BYTES_PER_MS = 1_000;

/**
 * Connects to the database, and creates the tables if they do not exist. See `parsePostgresUrl` for the format of `address`.
 * Rejects with the code ERR_MODULE_NOT_FOUND if the driver is not installed. `suffix` extends the schema's name.
 */
export async function openPostgresLogStore(
  address: string,
  suffix = "",
  inspect?: BeforeLogOpenHook,
  password?: DatabasePasswordProvider,
): Promise<SharedLogStore> {
  const where = parsePostgresUrl(address, suffix);
  const login = parsePostgresLogin(address, password);
  const driver = await loadDriver();
  const [writer, reader] = [new PgConnection(driver, where, login), new PgConnection(driver, where, login)];
  try {
    // Quoted, because the name may be an SQL keyword such as "user".
    const schema = `"${where.schema}"`;
    if (inspect !== undefined) inspect(await listLogSuffixes(writer, where.schema));
    await createTables(writer, where.schema, schema);
    const [[database] = []] = await reader.query("SELECT current_database()");
    const warnings = [
      await durabilityWarning(reader),
      await sharedSchemaWarning(reader, where.schema.slice(0, where.schema.length - suffix.length)),
    ];
    const caution = warnings.filter(Boolean).join(". ") || undefined;
    return new PostgresEntryStore(writer, reader, String(database), schema, caution, where.appendTimeoutMs);
  } catch (error) {
    await Promise.all([writer.close(), reader.close()]);
    throw error;
  }
}

/**
 * Returns a connection for tables other than the log's, with the same address format and timeouts. It connects on its first
 * statement.
 */
export async function openPostgresConnection(
  address: string,
  password?: DatabasePasswordProvider,
): Promise<Pick<PgConnection, "query" | "close">> {
  const where = parsePostgresUrl(address);
  return new PgConnection(await loadDriver(), where, parsePostgresLogin(address, password));
}

async function loadDriver(): Promise<PostgresDriver> {
  // The import must be inside a `try`. Otherwise bundlers fail on every program that uses `Holdfast.open` without the driver
  // installed.
  try {
    return (await import("pg")).default;
  } catch (cause) {
    throw Object.assign(new Error("Cannot load the pg package", { cause }), { code: "ERR_MODULE_NOT_FOUND" });
  }
}

/**
 * Returns a warning if `fsync` or `full_page_writes` is off. Without them, a crash of the database machine can lose
 * committed writes.
 */
async function durabilityWarning(connection: PgConnection): Promise<string | undefined> {
  const off = await connection.query(
    "SELECT name FROM pg_settings WHERE name IN ('fsync', 'full_page_writes') AND setting = 'off' ORDER BY name",
  );
  if (off.length === 0) return undefined;
  return `PostgreSQL is running with ${off.map(([name]) => `${String(name)} = off`).join(" and ")}, so it can lose committed writes`;
}

/**
 * Returns a warning if the log shares its schema with an application, as it does with Prisma's usual `?schema=public`. Even a
 * new log must use that schema, because servers of release 0.5 with the same URL would otherwise create a second log.
 */
async function sharedSchemaWarning(connection: PgConnection, name: string): Promise<string | undefined> {
  const others = await connection.query(
    `SELECT relname FROM pg_class WHERE relnamespace = to_regnamespace('"${name}"') AND relkind IN ('r', 'p')
     AND relname NOT IN ('${TABLES.join("', '")}') LIMIT 1`,
  );
  if (name !== "public" && others.length === 0) return undefined;
  return (
    `The log's tables (${TABLES.join(", ")}) share the schema "${name}" with your application, so a migration tool such as Prisma may drop them. ` +
    "Give the log its own schema with ?schema=NAME. If the log has data, move it first: see docs/reference/log-backends.md"
  );
}

/** Lists logs for `BeforeLogOpenHook`. It reads only `pg_class`, because some administrators revoke access to other catalogs. */
async function listLogSuffixes(connection: PgConnection, name: string): Promise<readonly string[]> {
  const rows = await connection.query(
    `SELECT btrim(relnamespace::regnamespace::text, '"') FROM pg_class WHERE relname = 'entry'`,
  );
  const schemas = rows.map(([schema]) => String(schema));
  return schemas.filter((schema) => schema.startsWith(name)).map((schema) => schema.slice(name.length));
}

/**
 * Creates the tables if needed. The byte columns use EXTERNAL instead of EXTENDED storage, so PostgreSQL does not compress
 * them. Most batches are small.
 */
async function createTables(connection: PgConnection, name: string, schema: string): Promise<void> {
  // Check all tables in one query, because another server may be creating them.
  const found = await connection.query(
    `SELECT relname FROM pg_class WHERE relnamespace = to_regnamespace('${schema}')
     AND relname IN ('${TABLES.join("', '")}') ORDER BY relname`,
  );
  if (found.length === TABLES.length) return;
  // The log's tables are always created together, so a partial set belongs to another program. Reject the schema, because
  // the log would delete rows from those tables.
  if (found.length > 0) {
    throw new Error(
      `The schema ${schema} already contains tables whose names conflict with the log's tables (${found.join(", ")}). ` +
        "Choose a different schema with ?schema=NAME",
    );
  }
  // Without the lock, two servers that start concurrently would create the same table, and one would fail. `CREATE SCHEMA IF
  // NOT EXISTS` is avoided because it requires the privilege to create schemas even if the schema exists.
  await connection.query(`DO $$ BEGIN
    PERFORM pg_advisory_xact_lock(hashtext('holdfast ${name}'));
    IF NOT EXISTS (SELECT FROM pg_namespace WHERE nspname = '${name}') THEN CREATE SCHEMA ${schema}; END IF;
    CREATE TABLE IF NOT EXISTS ${schema}.entry (position bigint PRIMARY KEY, bytes bytea NOT NULL)
      WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 20000);
    ALTER TABLE ${schema}.entry ALTER COLUMN bytes SET STORAGE EXTERNAL;
    CREATE TABLE IF NOT EXISTS ${schema}.value (name text PRIMARY KEY, value bytea NOT NULL);
    CREATE TABLE IF NOT EXISTS ${schema}.file_part (
      name text, part int, bytes bytea NOT NULL, PRIMARY KEY (name, part));
    ALTER TABLE ${schema}.file_part ALTER COLUMN bytes SET STORAGE EXTERNAL;
    CREATE TABLE IF NOT EXISTS ${schema}.file (name text PRIMARY KEY, parts int NOT NULL);
  END $$`);
}

class PostgresEntryStore implements SharedLogStore {
  readonly files: SharedFiles;
  readonly location: string;
  readonly caution: string | undefined;
  readonly #writer: PgConnection;
  readonly #reader: PgConnection;
  readonly #schema: string;
  readonly #appendTimeoutMs: number;
  /**
   * An SQL expression that locks the proof row. Statements passed to `#proven` must select it as their last column. The
   * database evaluates it only if the statement returns a row.
   */
  readonly #proof: string;

  constructor(
    writer: PgConnection,
    reader: PgConnection,
    database: string,
    schema: string,
    caution: string | undefined,
    appendTimeoutMs: number = POSTGRES_REQUEST_TIMEOUT_MS,
  ) {
    this.#appendTimeoutMs = appendTimeoutMs;
    this.location = `${database}.${schema}`;
    this.caution = caution;
    this.#writer = writer;
    this.#reader = reader;
    this.#schema = schema;
    this.#proof = `(SELECT true FROM ${schema}.value WHERE name = '${PROOF}' FOR KEY SHARE)`;
    this.files = createPostgresSharedFiles(reader, schema);
  }

  get localAddress(): string {
    return this.#writer.localAddress;
  }

  /** Runs a query, and returns rows that are guaranteed to survive a failover. */
  async #proven(...statement: Parameters<PgConnection["query"]>): Promise<readonly PostgresRow[]> {
    for (;;) {
      const rows = await this.#reader.query(...statement);
      if (rows[0]?.at(-1) !== null) return rows;
      // The proof row does not exist until the first reader creates it.
      await this.#insert(PROOF, new Uint8Array(0));
    }
  }

  async #insert(name: string, value: Uint8Array): Promise<void> {
    const insert = `INSERT INTO ${this.#schema}.value VALUES ($1, $2) ON CONFLICT DO NOTHING`;
    await this.#reader.query(insert, [name, value]);
  }

  async range(): Promise<LogPositionRange> {
    const [row] = await this.#proven(
      `SELECT min(position)::float8, max(position)::float8, ${this.#proof} FROM ${this.#schema}.entry`,
    );
    const [first, last] = row ?? [];
    if (first !== null && first !== undefined) return { first: Number(first), last: Number(last) };
    const beginning = Number((await this.recall(FIRST)) ?? 1);
    return { first: beginning, last: beginning - 1 };
  }

  hasGaps(): Promise<boolean> {
    return scanForGaps(async (from, limit) => {
      const next = `SELECT position FROM ${this.#schema}.entry WHERE position >= $1::bigint ORDER BY position LIMIT ${limit}`;
      const query = `SELECT count(*)::float8, min(position)::float8, max(position)::float8 FROM (${next}) AS next`;
      return (await this.#reader.query(query, [from], READ_MS))[0];
    });
  }

  async beginAt(position: number): Promise<void> {
    const schema = this.#schema;
    await this.#reader.query(
      `INSERT INTO ${schema}.value SELECT $1, $2 WHERE NOT EXISTS (SELECT FROM ${schema}.entry)
       ON CONFLICT (name) DO UPDATE SET value = excluded.value`,
      [FIRST, Buffer.from(String(position))],
    );
  }

  async put(position: number, bytes: Uint8Array): Promise<LogPutOutcome> {
    const schema = this.#schema;
    // The very first entry has no predecessor. The newest entry is never trimmed, so the table never becomes empty again.
    const beginning = `SELECT coalesce((SELECT convert_from(value, 'UTF8') FROM ${schema}.value WHERE name = '${FIRST}')::bigint, 1)`;
    const condition = `EXISTS (SELECT FROM ${schema}.entry WHERE position = $1::bigint - 1)
      OR (NOT EXISTS (SELECT FROM ${schema}.entry) AND $1::bigint = (${beginning}))`;
    try {
      const rows = await this.#writer.query(
        `INSERT INTO ${schema}.entry SELECT $1::bigint, $2::bytea WHERE ${condition} RETURNING true`,
        [position, bytes],
        this.#appendTimeoutMs + Math.floor(bytes.length / PUT_BYTES_PER_MS),
      );
      return rows.length === 1 ? "stored" : "refused";
    } catch (error) {
      const code = sqlStateCode(error);
      if (code === UNIQUE_VIOLATION) return "refused";
      if (code !== undefined && FULL.has(code)) return "full";
      throw error;
    }
  }

  read(from: number): Promise<readonly StoredLogEntry[]> {
    return this.#read(from, this.#proof);
  }

  readUnconfirmed(from: number): Promise<readonly StoredLogEntry[]> {
    return this.#read(from, "true");
  }

  async #read(from: number, proof: string): Promise<readonly StoredLogEntry[]> {
    const next = `SELECT position, bytes FROM ${this.#schema}.entry WHERE position >= $1::bigint ORDER BY position LIMIT ${READ_MAX}`;
    const sized = `SELECT *, sum(length(bytes)) OVER (ORDER BY position) - length(bytes) AS before FROM (${next}) AS next`;
    const rows = await this.#proven(
      `SELECT position::float8, bytes, ${proof} FROM (${sized}) AS sized WHERE before < ${READ_BYTES} ORDER BY position`,
      [from],
      READ_MS,
    );
    return rows.map(([position, bytes]) => ({ position: Number(position), bytes: bytes as Uint8Array }));
  }

  async trim(upTo: number): Promise<void> {
    const schema = this.#schema;
    await this.#reader.query(
      `DELETE FROM ${schema}.entry WHERE position <= $1::bigint AND position < (SELECT max(position) FROM ${schema}.entry)`,
      [upTo],
      READ_MS,
    );
  }

  async agree(name: string, value: Uint8Array): Promise<Uint8Array> {
    for (;;) {
      await this.#insert(name, value);
      // Read the value back, and retry if it is missing. A failover between the two statements may have lost the row that
      // the insert conflicted with.
      const agreed = await this.recall(name);
      if (agreed !== undefined) return agreed;
    }
  }

  async recall(name: string): Promise<Uint8Array | undefined> {
    const [row] = await this.#proven(
      `SELECT value, ${this.#proof} FROM ${this.#schema}.value WHERE name = $1`,
      [name],
    );
    return row?.[0] as Uint8Array | undefined;
  }

  async close(): Promise<void> {
    await Promise.all([this.#writer.close(), this.#reader.close()]);
  }
}
