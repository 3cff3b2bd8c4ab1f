/**
 * The SQL statements for the `holdfast_history` table in the user's database. While the engine has a restore window, each transaction
 * inserts a row under the ID of its ticket. The row commits with the transaction, so it stays true when a restore removes the result
 * from the journal. Statements have no parameters, so free text is sent in hexadecimal.
 */
import { decodeBase64, encodeBase64, QUESTION_COMMITS_MAX, toHex, type LostPeriod } from "@holdfast/protocol";

import { UsageError } from "../errors.ts";
import { digestHex, digestOf } from "../replay/digest.ts";
import type { ReceivedValues } from "../replay/received-values.ts";
import type { DatabaseAdapter } from "./database.ts";
import { ExpiringTable } from "./expiring-table.ts";

const BINARY_TYPES = { postgres: "bytea", mysql: "mediumblob", sqlite: "text" } as const;

const TABLE = new ExpiringTable("holdfast_history", (dialect) => {
  const [binary, text] = [BINARY_TYPES[dialect], dialect === "mysql" ? "longtext" : "text"];
  return (
    "id varchar(36) PRIMARY KEY, origin varchar(32) NOT NULL, cause varchar(32), state_of varchar(32), " +
    "fingerprint varchar(32) NOT NULL, timeline bigint NOT NULL, " +
    "committed_ms bigint NOT NULL, expires_ms bigint NOT NULL, state varchar(10) NOT NULL, invocation_id varchar(40) NOT NULL, " +
    `step ${binary}, scope ${binary}, object_key ${binary}, evidence ${binary}, result ${text}, ` +
    "UNIQUE (origin, timeline, committed_ms, id), UNIQUE (cause, timeline, committed_ms, id), " +
    "UNIQUE (state_of, timeline, committed_ms, id), UNIQUE (fingerprint, id), UNIQUE (expires_ms, id)"
  );
});

const ROW_ID = /^[0-9a-f-]{36}$/;
const OLDEST_FIRST = "ORDER BY committed_ms, id";
const IDS_PER_PAGE = 500;

type SqlRow = Readonly<Record<string, string | null>>;

/**
 * A "dismissed" row is a lost commit that an operator wants no more questions about. It can still be reused. A "moved" row has the
 * former ID of a reused commit, and the next ID in `invocation_id`.
 */
type RowState = "committed" | "dismissed" | "undone" | "moved";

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
  /** The columns through which commits of other origins can be the same work, with their digests. */
  readonly #links: ReadonlyArray<readonly [column: "cause" | "state_of", digest: string]>;
  readonly #db: DatabaseAdapter<unknown>;
  readonly #writer: Writer;
  readonly #received: ReceivedValues;

  private constructor(name: string, db: DatabaseAdapter<unknown>, writer: Writer, received: ReceivedValues) {
    this.name = name;
    // The outermost origin is its own cause, because its work can move into or out of a callee with a key.
    const { origin, cause = origin } = received.rules;
    this.origin = digestHex(digestOf(origin));
    const links = [
      ["cause", cause],
      ["state_of", received.stateOf],
    ] as const;
    this.#links = links.flatMap(([column, link]) =>
      link === undefined ? [] : [[column, digestHex(digestOf(link))] as const],
    );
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
      ...Object.fromEntries(this.#links.map(([column, digest]) => [column, `'${digest}'`])),
      step: this.#literal(step),
      scope: this.#literal(scope),
      object_key: this.#literal(key),
      evidence: this.#literal(evidence),
      result: `'${encodeBase64(result)}'`,
    };
    await this.#db.query(this.#insertSql(values), tx);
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
   * origin, to which its result is bound.
   */
  async adopt(lostId: string, id: string, fingerprint: string, tx?: unknown): Promise<void> {
    const changes = assignments({
      id: `'${id}'`,
      fingerprint: `'${fingerprint}'`,
      ...this.#stamp("committed"),
    });
    await this.#db.query(
      `UPDATE ${this.name} SET ${changes} WHERE id = '${lostId}' AND state <> 'undone'`,
      tx,
    );
    if (lostId === id) return;
    // Another backup can have the former ticket in its journal.
    const moved = { ...this.#identity(lostId, "", "moved"), invocation_id: `'${id}'` };
    await this.#db.query(this.#insertSql(moved), tx);
  }

  /** The linked origins still ask about their own commits. */
  async dismissLost(): Promise<void> {
    await this.#db.query(
      `UPDATE ${this.name} SET state = 'dismissed' WHERE ${this.#isLost("origin")} AND state = 'committed'`,
    );
    for (const [column, digest] of this.#links)
      await this.#db.query(`UPDATE ${this.name} SET ${column} = NULL WHERE ${this.#isLost(column, digest)}`);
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
    const matches = `${column} = '${value}' AND state <> 'undone' AND result IS NOT NULL`;
    const isLost = [this.#isLost("origin"), ...(column === "id" ? this.#isLostAndLinked() : [])].join(" OR ");
    return (await this.#select(`(${isLost}) AND ${matches} LIMIT 1`))[0];
  }

  /**
   * Returns the oldest lost commits that are unaccounted for, enough to overfill a question. The linked ones follow those of
   * the origin, because the same work may have had another key, or another origin may have used the same state.
   */
  async listLost(known: KnownCommits): Promise<HistoryRow[]> {
    const own = await this.#listUnknown(this.#isLost("origin"), known);
    if (own.length > QUESTION_COMMITS_MAX) return own;
    const isOther = `(${this.#isLostAndLinked().join(" OR ")}) AND origin <> '${this.origin}'`;
    const linked = await this.#listUnknown(isOther, { ids: known.ids, skipped: new Map() });
    return [...own, ...linked];
  }

  async #listUnknown(isLost: string, { ids: known, skipped }: KnownCommits): Promise<HistoryRow[]> {
    const isCandidate = `${isLost} AND state = 'committed'`;
    const ids: string[] = [];
    for (
      let after = skipped.get(this.#db) ?? "", isEnd = false;
      !isEnd && ids.length <= QUESTION_COMMITS_MAX;
    ) {
      const page = await this.#db.query(
        `SELECT id, committed_ms FROM ${this.name} WHERE ${isCandidate}${after} ${OLDEST_FIRST} LIMIT ${IDS_PER_PAGE}`,
      );
      for (const { id, committedAt } of page.map((row) => toHistoryRow(row as SqlRow))) {
        after = ` AND committed_ms >= ${committedAt} AND (committed_ms > ${committedAt} OR id > '${id}')`;
        if (!known.has(id)) ids.push(id);
        else if (ids.length === 0) skipped.set(this.#db, after);
      }
      isEnd = page.length < IDS_PER_PAGE;
    }
    const listed = `id IN ('${ids.slice(0, QUESTION_COMMITS_MAX + 1).join("', '")}')`;
    return ids.length === 0 ? [] : await this.#select(`${listed} ${OLDEST_FIRST}`);
  }

  #isLostAndLinked(): string[] {
    return this.#links.map(([column, digest]) => this.#isLost(column, digest));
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

  #insertSql(values: Readonly<Record<string, string>>): string {
    return `INSERT INTO ${this.name} (${Object.keys(values).join(", ")}) VALUES (${Object.values(values).join(", ")})`;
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

function toHistoryRow(row: SqlRow): HistoryRow {
  const id = row["id"] ?? "";
  if (!ROW_ID.test(id))
    throw new UsageError('A row in holdfast_history has an invalid value in its "id" column.');
  const result = row["result"];
  return {
    id,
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
