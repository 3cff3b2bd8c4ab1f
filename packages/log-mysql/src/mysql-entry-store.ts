/**
 * Stores the entries of a shared log as rows. The primary key resolves conflicts between writers. An insert requires the
 * previous row to exist, so no position can be skipped.
 *
 * An entry can exceed the server's packet limit. Such an entry is first stored in parts, under its position and its digest.
 * Its row then has the digest instead of the bytes. Competing writers therefore never mix their parts, and storing the row
 * still decides which entry counts.
 *
 * A visible row is not necessarily on a replica, for example after a crash of the primary. Every read that returns rows is
 * therefore followed by a proof in the same session, except for `readUnconfirmed`.
 */

import { hash } from "node:crypto";

import { mysqlTlsWarning } from "@holdfast/primitives/mysql-url";
import {
  APPEND_TIMEOUT_OPTIONS,
  parseAppendTimeout,
  scanForGaps,
  type LogPositionRange,
  type SharedLogStore,
  type BeforeLogOpenHook,
  type DatabasePasswordProvider,
  type LogPutOutcome,
  type SharedFiles,
  type StoredLogEntry,
} from "@holdfast/storage/shared";

import { parseMysqlUrl } from "./address.ts";
import { MysqlLogConnection, MYSQL_LARGE_TIMEOUT_MS } from "./connection.ts";
import { DISK_FULL, DUPLICATE_KEY, NULL_VALUE, mysqlErrno, SetupError, TABLE_FULL } from "./errors.ts";
import { IS_WRITABLE_SQL, type MysqlPrimary, type MysqlResultRow } from "./primary-session.ts";
import { MYSQL_PROXY_HINT } from "./proxy-detection.ts";
import { ReadOnlyError, REPLICATION_POLICIES } from "./replication.ts";
import { loadMysqlDriver } from "./session.ts";
import { mysqlSharedFiles } from "./shared-files.ts";
import {
  createLogTables,
  BLOB_PART_BYTES,
  listMysqlLogNames,
  logTableNames,
  type LogTableNames,
} from "./tables.ts";

const OPTIONS = [
  "prefix=NAME",
  ...REPLICATION_POLICIES.map((policy) => `replication=${policy}`),
  ...APPEND_TIMEOUT_OPTIONS.map((name) => `${name}=SECONDS`),
];
/** The name of the value that holds the position of the first entry. */
const FIRST = "first position";
/** The maximum number of entries and bytes in one response. Its last entry can exceed the byte limit. Vitess allows 16 MiB. */
const [READ_MAX, READ_BYTES] = [32, 12 * 1024 * 1024];
/** The maximum number of entries and of parts that one transaction deletes. */
const [DELETED_ENTRIES_MAX, DELETED_PARTS_MAX] = [200, 2];

/**
 * Connects to the database, and creates the tables if they do not exist. Rejects with the code ERR_MODULE_NOT_FOUND if the
 * driver is not installed. `suffix` extends the prefix of the tables.
 */
export async function openMysqlLogStore(
  address: string,
  suffix = "",
  inspect?: BeforeLogOpenHook,
  password?: DatabasePasswordProvider,
): Promise<SharedLogStore> {
  const { servers, options } = parseMysqlUrl(address, OPTIONS, password);
  const prefix = (options.get("prefix") ?? "holdfast") + suffix;
  const tables = logTableNames(prefix);
  // Several hosts mean that a failover is expected.
  const replication = options.get("replication") ?? (servers.length > 1 ? "required" : "optional");
  const policy = REPLICATION_POLICIES.find((each) => each === replication);
  if (policy === undefined)
    throw new Error('the option "replication" must be "unconfirmed", "required" or "optional"');
  const appendTimeoutMs = parseAppendTimeout(options);
  const driver = await loadMysqlDriver();
  const proof = `INSERT INTO ${tables.proof} SELECT 1, 1 FROM DUAL WHERE ${IS_WRITABLE_SQL} ON DUPLICATE KEY UPDATE count = count + 1`;
  const store = new MysqlEntryStore(
    `${servers[0]?.database}.${prefix}`,
    tables,
    mysqlTlsWarning(options),
    appendTimeoutMs,
    (onCaution) => new MysqlLogConnection({ driver, policy, proof, onCaution }, servers),
  );
  await store.open(prefix, suffix === "", inspect).catch(async (error: unknown) => {
    await store.close();
    throw error;
  });
  return store;
}

class MysqlEntryStore implements SharedLogStore {
  readonly files: SharedFiles;
  readonly location: string;
  readonly #warnings: Partial<Record<"tls" | "login" | "proxy" | "server", string | undefined>>;
  readonly #tables: LogTableNames;
  /** The timeout for each part of an entry. Undefined selects that of other requests. */
  readonly #appendTimeoutMs: number | undefined;
  readonly #writer: MysqlLogConnection;
  readonly #reader: MysqlLogConnection;
  /** An SQL expression for the position of the very first entry. */
  readonly #beginning: string;

  constructor(
    location: string,
    tables: LogTableNames,
    tls: string | undefined,
    appendTimeoutMs: number | undefined,
    connect: (onCaution: (caution: string | undefined) => void) => MysqlLogConnection,
  ) {
    const onCaution = (caution: string | undefined): void => void (this.#warnings.server = caution);
    this.#warnings = { tls };
    this.location = location;
    this.#tables = tables;
    this.#appendTimeoutMs = appendTimeoutMs;
    this.#writer = connect(onCaution);
    this.#reader = connect(onCaution);
    this.#beginning = `COALESCE((SELECT CAST(value AS SIGNED) FROM ${tables.value} WHERE name = '${FIRST}'), 1)`;
    this.files = mysqlSharedFiles(this.#reader, tables);
  }

  get caution(): string | undefined {
    return Object.values(this.#warnings).filter(Boolean).join(". ") || undefined;
  }

  get localAddress(): string {
    return this.#writer.localAddress;
  }

  open(prefix: string, isMainLog: boolean, inspect: BeforeLogOpenHook | undefined): Promise<void> {
    return this.#writer.run(async (session) => {
      if (inspect !== undefined) inspect(await listMysqlLogNames(session, prefix));
      const warning = await session.routeWarning();
      if (warning !== undefined) {
        if (isMainLog && (await listMysqlLogNames(session, prefix)).length === 0)
          throw new SetupError(warning, `${MYSQL_PROXY_HINT}.`);
        this.#warnings.proxy = `${warning}. ${MYSQL_PROXY_HINT}`;
      }
      this.#warnings.login = await session.loginWarning();
      await createLogTables(session, this.#tables);
      // Fail now instead of at the first trim if the user cannot delete. A write that changes nothing also makes a proof.
      await session.write(`DELETE FROM ${this.#tables.entry} WHERE position < 0`, []);
    }, MYSQL_LARGE_TIMEOUT_MS);
  }

  async range(): Promise<LogPositionRange> {
    const [[first, last, beginning] = []] = await this.#reader.select(
      `SELECT MIN(position), MAX(position), ${this.#beginning} FROM ${this.#tables.entry}`,
    );
    if (first === null) return { first: Number(beginning), last: Number(beginning) - 1 };
    return { first: Number(first), last: Number(last) };
  }

  hasGaps(): Promise<boolean> {
    return scanForGaps(async (from, limit) => {
      const next = `SELECT position FROM ${this.#tables.entry} WHERE position >= CAST(? AS SIGNED) ORDER BY position LIMIT ${limit}`;
      const query = `SELECT COUNT(*), MIN(position), MAX(position) FROM (${next}) AS counted`;
      return (await this.#reader.run((session) => session.select(query, [from]), MYSQL_LARGE_TIMEOUT_MS))[0];
    });
  }

  async beginAt(position: number): Promise<void> {
    const { entry, value } = this.#tables;
    await this.#reader.write(
      `REPLACE INTO ${value} SELECT ?, ? FROM DUAL WHERE NOT EXISTS (SELECT 1 FROM ${entry})`,
      [FIRST, String(position)],
    );
  }

  async put(position: number, bytes: Uint8Array): Promise<LogPutOutcome> {
    const { entry, entry_part } = this.#tables;
    const parts = bytes.length > BLOB_PART_BYTES ? Math.ceil(bytes.length / BLOB_PART_BYTES) : 0;
    const content = parts === 0 ? bytes : hash("sha256", bytes, "buffer");
    // The lock keeps the previous entry from being trimmed, after which this position could be one that was trimmed too.
    const previous = `SELECT position FROM ${entry} WHERE position = CAST(? AS SIGNED) - 1 LIMIT 1 LOCK IN SHARE MODE`;
    // The very first entry has no predecessor. The newest entry is never trimmed, so the table never becomes empty again.
    const oldest = `SELECT position FROM ${entry} LIMIT 1`;
    const isNext = `EXISTS (SELECT 1 FROM (${previous}) AS previous)
      OR (NOT EXISTS (SELECT 1 FROM (${oldest}) AS oldest) AND ? = ${this.#beginning})`;
    try {
      for (let part = 0; part < parts; part++)
        await this.#writer.write(
          `INSERT INTO ${entry_part} VALUES (?, ?, ?, ?) ON DUPLICATE KEY UPDATE part = part`,
          [position, content, part, bytes.subarray(part * BLOB_PART_BYTES, (part + 1) * BLOB_PART_BYTES)],
          this.#appendTimeoutMs,
        );
      // The database rejects a null position. `INSERT … SELECT` would copy the bytes to a temporary table.
      const insert = `INSERT INTO ${entry} VALUES (IF((${isNext}) AND ${IS_WRITABLE_SQL}, ?, NULL), ?, ?)`;
      return await this.#writer.run(async (session) => {
        try {
          await session.write(insert, [position, position, position, bytes.length, content]);
          return "stored";
        } catch (error) {
          if (mysqlErrno(error) !== DUPLICATE_KEY && mysqlErrno(error) !== NULL_VALUE) throw error;
          // A former primary would reject this position forever.
          await session.prove();
          return "refused";
        }
      }, this.#appendTimeoutMs);
    } catch (error) {
      const number = mysqlErrno(error);
      if (number === DISK_FULL || number === TABLE_FULL) return "full";
      throw error;
    }
  }

  read(from: number): Promise<readonly StoredLogEntry[]> {
    return this.#reader.run(async (session) => {
      const entries = await this.#selectEntries(session, from);
      if (entries.length > 0) await session.prove();
      return entries;
    }, MYSQL_LARGE_TIMEOUT_MS);
  }

  readUnconfirmed(from: number): Promise<readonly StoredLogEntry[]> {
    return this.#reader.run((session) => this.#selectEntries(session, from), MYSQL_LARGE_TIMEOUT_MS);
  }

  async #selectEntries(session: MysqlPrimary, from: number): Promise<readonly StoredLogEntry[]> {
    const next = `FROM ${this.#tables.entry} WHERE position >= CAST(? AS SIGNED) ORDER BY position`;
    const lengths = await session.select(`SELECT length ${next} LIMIT ${READ_MAX}`, [from]);
    let [count, total] = [0, 0];
    while (count < lengths.length && total < READ_BYTES) total += Number(lengths[count++]?.[0]);
    if (count === 0) return [];
    const rows = await session.select(
      `SELECT position, length, bytes, ${IS_WRITABLE_SQL} ${next} LIMIT ${count}`,
      [from],
    );
    // A demoted primary keeps its sessions, and receives entries with any delay.
    if (Number(rows[0]?.[3]) === 0) throw new ReadOnlyError();
    const entries: StoredLogEntry[] = [];
    for (const row of rows) entries.push(await this.#entryOf(session, row));
    return entries;
  }

  /** If parts are missing, the entry fails its checksum. The caller then finds that it was trimmed, or reports the damage. */
  async #entryOf(session: MysqlPrimary, [at, length, content]: MysqlResultRow): Promise<StoredLogEntry> {
    const [position, bytes] = [Number(at), content as Buffer];
    if (bytes.length === Number(length)) return { position, bytes };
    const select = `SELECT bytes FROM ${this.#tables.entry_part} WHERE position = CAST(? AS SIGNED) AND digest = ? AND part = ?`;
    const parts: Buffer[] = [];
    while (parts.length * BLOB_PART_BYTES < Number(length)) {
      const [row] = await session.select(select, [position, bytes, parts.length]);
      if (row === undefined) break;
      parts.push(row[0] as Buffer);
    }
    return { position, bytes: Buffer.concat(parts) };
  }

  async trim(upTo: number): Promise<void> {
    const { entry, entry_part } = this.#tables;
    const last = Math.min(upTo, (await this.range()).last - 1);
    const older = "WHERE position <= CAST(? AS SIGNED) ORDER BY position";
    await this.#reader.deleteAll(`${entry} ${older}`, [last], DELETED_ENTRIES_MAX);
    await this.#reader.deleteAll(`${entry_part} ${older}`, [last], DELETED_PARTS_MAX);
  }

  agree(name: string, value: Uint8Array): Promise<Uint8Array> {
    const table = this.#tables.value;
    return this.#reader.run(async (session) => {
      await session.write(`INSERT INTO ${table} VALUES (?, ?) ON DUPLICATE KEY UPDATE name = name`, [
        name,
        value,
      ]);
      const [row] = await session.select(`SELECT value FROM ${table} WHERE name = ?`, [name]);
      await session.prove();
      return row?.[0] as Uint8Array;
    });
  }

  async recall(name: string): Promise<Uint8Array | undefined> {
    const [row] = await this.#reader.select(`SELECT value FROM ${this.#tables.value} WHERE name = ?`, [name]);
    return row?.[0] as Uint8Array | undefined;
  }

  async close(): Promise<void> {
    this.#writer.close();
    this.#reader.close();
  }
}
