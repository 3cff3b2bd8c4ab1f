/**
 * The SQL statements for the `holdfast_history` table in the user's database. While the engine has a restore window, each transaction
 * inserts a row under the ID of its ticket. The row commits with the transaction, so it stays true when a restore removes the result
 * from the journal. Statements have no parameters, so free text is sent in hexadecimal.
 */
import {
  decodeBase64,
  encodeBase64,
  MANY_LINKS,
  QUESTION_COMMITS_MAX,
  toHex,
  type LostPeriod,
} from "@holdfast/protocol";

import { UsageError } from "../errors.ts";
import { digestHex, digestOf } from "../replay/digest.ts";
import type { ReceivedValues } from "../replay/received-values.ts";
import { deleteByIdsSql } from "./commit-ticket-table.ts";
import type { DatabaseAdapter } from "./database.ts";
import { ExpiringTable } from "./expiring-table.ts";

const BINARY_TYPES = { postgres: "bytea", mysql: "mediumblob", sqlite: "text" } as const;

const TABLE = new ExpiringTable("holdfast_history", (dialect) => {
  const [binary, text] = [BINARY_TYPES[dialect], dialect === "mysql" ? "longtext" : "text"];
  return (
    "id varchar(36) PRIMARY KEY, origin varchar(32) NOT NULL, link varchar(32), " +
    "fingerprint varchar(32) NOT NULL, timeline bigint NOT NULL, " +
    "committed_ms bigint NOT NULL, expires_ms bigint NOT NULL, state varchar(10) NOT NULL, invocation_id varchar(40) NOT NULL, " +
    `step ${binary}, scope ${binary}, object_key ${binary}, evidence ${binary}, result ${text}, ` +
    "UNIQUE (origin, timeline, committed_ms, id), UNIQUE (link, timeline, committed_ms, id), " +
    "UNIQUE (fingerprint, timeline, committed_ms, id), UNIQUE (expires_ms, id)"
  );
});

const ROW_ID = /^[0-9a-f-]{36}$/;
const OLDEST_FIRST = "ORDER BY committed_ms, id";
const IDS_PER_PAGE = 500;
const MANY_LINKS_DIGEST = digestOfName(MANY_LINKS);

type SqlRow = Readonly<Record<string, string | null>>;

/**
 * A "dismissed" row is a lost commit that an operator wants no more questions about. It can still be reused. A "moved" row has the
 * former ID of a reused commit, and the next ID in `invocation_id`. A commit's row has its first link. Each further one has a "link"
 * row without an origin, with the fingerprint "link", and the commit's ID in `invocation_id`.
 */
type RowState = "committed" | "dismissed" | "undone" | "moved" | "link";

export type HistoryRow = {
  readonly id: string;
  /** The digest of the origin that has written the row. */
  readonly origin: string;
  readonly invocationId: string;
  readonly timeline: number;
  readonly committedAt: number;
  readonly state: RowState;
  readonly step: string;
  readonly evidence: string;
  /** Undefined if it has been erased. */
  readonly result: Uint8Array | undefined;
};

export type NewHistoryRow = {
  readonly id: string;
  readonly fingerprint: string;
  readonly step: string;
  readonly evidence: string;
  readonly result: Uint8Array;
};

/** The commits in an attempt's journal. They are accounted for, although those of the last minutes before a backup appear to be lost. */
export type KnownCommits = {
  /** The IDs of the journal's tickets. */
  readonly ids: Set<string>;
  /** For each database, the condition that skips the oldest of these commits, so that an attempt reads them only once. */
  readonly skipped: Map<DatabaseAdapter<unknown>, string>;
};

type Writer = { readonly invocationId: string; readonly scope?: string; readonly key: string };

export class CommitHistoryTable {
  readonly name: string;
  /** The digest of the origin. */
  readonly origin: string;
  /** The digests of the links. */
  readonly #links: readonly string[];
  readonly #db: DatabaseAdapter<unknown>;
  readonly #writer: Writer;
  readonly #received: ReceivedValues;

  private constructor(name: string, db: DatabaseAdapter<unknown>, writer: Writer, received: ReceivedValues) {
    this.name = name;
    this.origin = digestOfName(received.rules.origin);
    this.#links = received.links.map(digestOfName);
    this.#db = db;
    this.#writer = writer;
    this.#received = received;
  }

  /** Call this outside a transaction, because it may create the table. No row expires while lost ones may still be needed. */
  static async open(
    db: DatabaseAdapter<unknown>,
    writer: Writer,
    received: ReceivedValues,
  ): Promise<CommitHistoryTable> {
    const name = await TABLE.open(db, received.rules.lost === undefined ? received.time : 0);
    return new CommitHistoryTable(name, db, writer, received);
  }

  async insert({ id, fingerprint, step, evidence, result }: NewHistoryRow, tx: unknown): Promise<void> {
    const { scope = "", key } = this.#writer;
    const values = {
      ...this.#identity(id, fingerprint, "committed"),
      link: `'${this.#links[0]}'`,
      step: this.#literal(step),
      scope: this.#literal(scope),
      object_key: this.#literal(key),
      evidence: this.#literal(evidence),
      result: `'${encodeBase64(result)}'`,
    };
    await this.#db.query(this.#insertSql(values, ...this.#linkRows(id)), tx);
  }

  /** Inserts a row if that of the commit has expired. */
  async markUndone(id: string, tx: unknown): Promise<void> {
    const values = this.#identity(id, "", "undone");
    const onConflict = this.#db.dialect === "mysql" ? "DUPLICATE KEY UPDATE" : "CONFLICT (id) DO UPDATE SET";
    const changes = assignments({ ...this.#stamp("undone"), evidence: "NULL", result: "NULL" });
    await this.#db.query(`${this.#insertSql(values)} ON ${onConflict} ${changes}`, tx);
  }

  /**
   * Makes a lost commit that of the ticket `id` on the current timeline, so that no other transaction reuses it. The row keeps its
   * origin, to which its result is bound. Without `tx`, the next execution repeats this after a crash, and surplus links are harmless.
   */
  async adopt(lostId: string, id: string, fingerprint: string, tx?: unknown): Promise<void> {
    const added = this.#linkRows(id);
    // Another backup can have the former ticket in its journal.
    if (lostId !== id) added.push({ ...this.#identity(lostId, "", "moved"), invocation_id: `'${id}'` });
    const changes = assignments({
      id: `'${id}'`,
      link: `'${this.#links[0]}'`,
      fingerprint: `'${fingerprint}'`,
      ...this.#stamp("committed"),
    });
    await this.#db.query(
      `UPDATE ${this.name} SET ${changes} WHERE id = '${lostId}' AND state <> 'undone'`,
      tx,
    );
    if (added.length > 0) await this.#db.query(this.#insertSql(...added), tx);
  }

  /**
   * The linked commits keep their origin and their other links, through which they can still cause a question. `MANY_LINKS` stands
   * for links of which the operator knows nothing, so it neither is removed nor removes others.
   */
  async dismissLost(): Promise<void> {
    await this.#db.query(
      `UPDATE ${this.name} SET state = 'dismissed' WHERE ${this.#isLost("origin")} AND state = 'committed'`,
    );
    for (const digest of this.#links.filter((each) => each !== MANY_LINKS_DIGEST)) {
      const isLinked = this.#isLost("link", digest);
      await this.#db.query(`DELETE FROM ${this.name} WHERE ${isLinked} AND state = 'link'`);
      await this.#db.query(`UPDATE ${this.name} SET link = NULL WHERE ${isLinked}`);
    }
  }

  /** In a transaction, also locks the row. */
  async read(id: string, tx?: unknown): Promise<HistoryRow | undefined> {
    const lock = tx === undefined || this.#db.dialect === "sqlite" ? "" : " FOR UPDATE";
    return (await this.#select(`id = '${id}'${lock}`, tx))[0];
  }

  /** Reads the row of a ticket's commit, even if another ticket has since reused it. */
  async readCommit(id: string, tx?: unknown): Promise<HistoryRow | undefined> {
    const row = await this.read(id, tx);
    return row?.state === "moved" && ROW_ID.test(row.invocationId)
      ? await this.readCommit(row.invocationId, tx)
      : row;
  }

  /** Returns a lost commit that has a result, and this fingerprint or ID. Only an ID, which an operator chooses, finds another origin's. */
  async findLost(column: "fingerprint" | "id", value: string): Promise<HistoryRow | undefined> {
    if (!/^[0-9a-f-]+$/.test(value)) return undefined;
    const isLinked = this.#linkConditions().join(" OR ");
    const linked = ` OR ${isLinked} OR id IN (SELECT invocation_id FROM ${this.name} WHERE ${isLinked})`;
    const isRelated = `(origin = '${this.origin}'${column === "id" ? linked : ""})`;
    const hasResult = "state <> 'undone' AND result IS NOT NULL";
    return (
      await this.#select(`${this.#isLost(column, value)} AND ${isRelated} AND ${hasResult} LIMIT 1`)
    )[0];
  }

  /**
   * Returns the oldest lost commits that are unaccounted for, enough to overfill a question. The linked ones follow those of
   * the origin, because the same work may have had another key, or another origin may have used the same state.
   */
  async listLost(known: KnownCommits): Promise<HistoryRow[]> {
    const own = await this.#listUnknown(`${this.#isLost("origin")} AND state = 'committed'`, known);
    if (own.length > QUESTION_COMMITS_MAX) return own;
    const lists: HistoryRow[][] = [];
    for (const isLinked of this.#linkConditions()) {
      const isOther = `${isLinked} AND origin <> '${this.origin}' AND state IN ('committed', 'link')`;
      lists.push(await this.#listUnknown(isOther, { ids: known.ids, skipped: new Map() }));
    }
    // A link that much work shares must not push the commits of a rare one out of the question.
    const rows = [own, ...lists.toSorted((a, b) => a.length - b.length)].flat();
    return [...new Map(rows.map((row) => [row.id, row])).values()];
  }

  /** Deletes the links of commits that have been reused or undone, so that each is read only once. */
  async #listUnknown(isCandidate: string, { ids: known, skipped }: KnownCommits): Promise<HistoryRow[]> {
    const linkedId =
      `SELECT target.id FROM ${this.name} target ` +
      "WHERE target.id = candidate.invocation_id AND target.timeline = candidate.timeline AND target.state = 'committed'";
    const columns = `id, committed_ms, CASE state WHEN 'link' THEN (${linkedId}) ELSE id END AS commit_id`;
    const ids = new Set<string>();
    for (
      let after = skipped.get(this.#db) ?? "", isEnd = false;
      !isEnd && ids.size <= QUESTION_COMMITS_MAX;
    ) {
      const page = (await this.#db.query(
        `SELECT ${columns} FROM ${this.name} candidate WHERE ${isCandidate}${after} ${OLDEST_FIRST} LIMIT ${IDS_PER_PAGE}`,
      )) as readonly SqlRow[];
      const outdated: string[] = [];
      for (const row of page) {
        const [{ id, committedAt }, commitId] = [toHistoryRow(row), row["commit_id"]];
        after = ` AND committed_ms >= ${committedAt} AND (committed_ms > ${committedAt} OR id > '${id}')`;
        if (typeof commitId !== "string") outdated.push(id);
        else if (!known.has(commitId)) ids.add(requireRowId(commitId));
        else if (ids.size === 0) skipped.set(this.#db, after);
      }
      if (outdated.length > 0) await this.#db.query(deleteByIdsSql(this.#db, this.name, outdated));
      isEnd = page.length < IDS_PER_PAGE;
    }
    const listed = `id IN ('${[...ids].slice(0, QUESTION_COMMITS_MAX + 1).join("', '")}')`;
    return ids.size === 0 ? [] : await this.#select(`${listed} ${OLDEST_FIRST}`);
  }

  #linkConditions(): string[] {
    const conditions = this.#links.map((digest) => this.#isLost("link", digest));
    if (this.#links.includes(MANY_LINKS_DIGEST)) conditions.push(this.#isLost("fingerprint", "link"));
    else if (conditions.length > 1) conditions.push(this.#isLost("link", MANY_LINKS_DIGEST));
    return conditions;
  }

  /** Each term is one range of the index on the column, timeline and time. */
  #isLost(column: string, digest = this.origin): string {
    const { lost = [], timeline: current } = this.#received.rules;
    const own = `invocation_id = '${this.#writer.invocationId}'`;
    const ofPeriod = ({ timeline, from, ownFrom }: LostPeriod, index: number): string[] => [
      `timeline = ${timeline} AND committed_ms >= ${ownFrom} AND (committed_ms >= ${from} OR ${own})`,
      `timeline > ${timeline} AND timeline < ${lost[index + 1]?.timeline ?? current}`,
    ];
    const terms = [...lost.flatMap(ofPeriod), `timeline > ${current}`];
    return `(${terms.map((term) => `(${column} = '${digest}' AND ${term})`).join(" OR ")})`;
  }

  async #select(condition: string, tx?: unknown): Promise<HistoryRow[]> {
    const hex = (column: string): string =>
      `${this.#db.dialect === "postgres" ? `encode(${column}, 'hex')` : `hex(${column})`} AS ${column}_hex`;
    const columns = `id, origin, invocation_id, timeline, committed_ms, state, ${hex("step")}, ${hex("evidence")}, result`;
    const rows = await this.#db.query(`SELECT ${columns} FROM ${this.name} WHERE ${condition}`, tx);
    return rows.map((row) => toHistoryRow(row as SqlRow));
  }

  #linkRows(commitId: string): Array<Record<string, string>> {
    return this.#links.slice(1).map((digest) => ({
      ...this.#identity(crypto.randomUUID(), "link", "link"),
      origin: "''",
      link: `'${digest}'`,
      invocation_id: `'${commitId}'`,
    }));
  }

  #identity(id: string, fingerprint: string, state: RowState): Record<string, string> {
    return {
      id: `'${id}'`,
      origin: `'${this.origin}'`,
      fingerprint: `'${fingerprint}'`,
      ...this.#stamp(state),
    };
  }

  #stamp(state: RowState): Record<string, string> {
    const { time, rules } = this.#received;
    return {
      timeline: String(rules.timeline),
      committed_ms: String(time),
      expires_ms: String(Math.min(time + rules.windowMs, Number.MAX_SAFE_INTEGER)),
      state: `'${state}'`,
      invocation_id: `'${this.#writer.invocationId}'`,
    };
  }

  /** The first row must have every column that another row has. */
  #insertSql(...rows: ReadonlyArray<Readonly<Record<string, string>>>): string {
    const columns = Object.keys(rows[0] ?? {});
    const tuples = rows.map((row) => `(${columns.map((column) => row[column] ?? "NULL").join(", ")})`);
    return `INSERT INTO ${this.name} (${columns.join(", ")}) VALUES ${tuples.join(", ")}`;
  }

  #literal(text: string): string {
    const hex = toHex(new TextEncoder().encode(text));
    if (this.#db.dialect === "postgres") return `decode('${hex}', 'hex')`;
    return this.#db.dialect === "mysql" ? `X'${hex}'` : `CAST(X'${hex}' AS text)`;
  }
}

function assignments(values: Readonly<Record<string, string>>): string {
  return Object.entries(values)
    .map(([column, value]) => `${column} = ${value}`)
    .join(", ");
}

function digestOfName(name: string): string {
  return digestHex(digestOf(name));
}

function requireRowId(id: string): string {
  if (ROW_ID.test(id)) return id;
  throw new UsageError('A row in holdfast_history has an invalid value in its "id" column.');
}

function toHistoryRow(row: SqlRow): HistoryRow {
  const result = row["result"];
  return {
    id: requireRowId(row["id"] ?? ""),
    origin: row["origin"] ?? "",
    invocationId: row["invocation_id"] ?? "",
    timeline: Number(row["timeline"]),
    committedAt: Number(row["committed_ms"]),
    state: row["state"] as RowState,
    step: decodeHex(row["step_hex"]),
    evidence: decodeHex(row["evidence_hex"]),
    result: typeof result === "string" ? decodeBase64(result) : undefined,
  };
}

function decodeHex(hex: string | null | undefined): string {
  return new TextDecoder().decode(
    Uint8Array.from(hex?.match(/../g) ?? [], (byte) => Number.parseInt(byte, 16)),
  );
}
