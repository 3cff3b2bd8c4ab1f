/**
 * Takes rows from an outbox, so that each starts one invocation, wherever the process ends:
 *
 * 1. Claim them in the table, with a value that is recorded in this engine's log. Engines with other logs leave them alone from then on.
 * 2. Start each. The same record of the log keeps a receipt for the row, as a document.
 * 3. Delete them from the table.
 * 4. Remove the receipts.
 *
 * After a start or a failure, steps 3 and 4 are done for all receipts first. Step 2 skips a row that has a receipt.
 * Receipts do not expire, and depend on no retention. A server that has lost the lead cannot do step 2 any more, and the other steps
 * stay right if they come late.
 *
 * An engine claims only rows whose handler or key it has. If the handler is removed later, the engine releases its claim, again with a
 * receipt before the statement. The next leader therefore never starts a row under a claim that a late statement could still remove.
 *
 * No statement reads all rejected rows. A poll reads the index of rows without an error, and one page of rows above a floor. The floor
 * passes only rows that a poll has seen, which keeps the order, and stays below the newest rows, among which others may still commit.
 * A slower pass retries rejected rows, and finds what committed below the floor and is not in the index.
 */

import { documentsUnder, documentText } from "../engine/documents.ts";
import type { EngineAccess } from "../engine/engine-access.ts";
import { Claims } from "./claims.ts";
import {
  LOWEST_ID,
  ROWS_PER_ROUND,
  storedError,
  WHOLE_TABLE,
  type IdRange,
  type ListedRow,
  type OutboxRow,
  type OutboxTable,
  type RowName,
} from "./outbox-table.ts";
import { errorOf, keyOwner, missingHandler, type Rejection } from "./rejection.ts";
import { startRow, type RowLimits } from "./row-start.ts";

/** Prefixes of receipts: the row has to be deleted, or its claim has to be released. */
const [STARTED, RELEASED] = ["outbox/started/", "outbox/released/"];
/** Inputs that are read at once, bytes. A larger one is read alone. */
const BYTES_PER_ROUND = 8 * 1024 * 1024;
/** Never reached: a round leaves at most `ROWS_PER_ROUND` receipts, and they outlast the next round only if the address changes. */
const RECEIPTS_MAX = 2 ** 30;
/** How long another engine has to take a row before this one reports that it lacks the handler, ms. */
const FOREIGN_MS = 1_000;

type Rejected = { readonly row: ListedRow; readonly rejection: Rejection };

export class OutboxTaker {
  /** Rows that have been started. */
  started = 0;
  readonly claims: Claims;
  readonly #engine: EngineAccess;
  readonly #table: OutboxTable;
  readonly #limits: RowLimits;
  /** By id: when this engine first saw the waiting rows whose handlers it lacks. */
  #foreignSince = new Map<string, number>();
  /** Polls find rows up to this id only through the index. */
  #floor = LOWEST_ID;
  /** The handlers for which the rows up to the floor were read. */
  #floorHandlers = "";
  /** Start of the last poll that handled all waiting rows, in the engine's time. */
  #waitingCheckedAt = 0;
  /** Start of the last complete pass over the retryable rows. Undefined while polls find every row. */
  #retryableCheckedAt: number | undefined = 0;
  /** The pass over the retryable rows that is in progress. */
  #pass: { readonly startedAt: number; readonly rest: IdRange } | undefined;
  /** Rows retried since the last pause. */
  #retried = 0;

  constructor(engine: EngineAccess, table: OutboxTable, limits: RowLimits) {
    this.#engine = engine;
    this.claims = new Claims(engine);
    this.#table = table;
    this.#limits = limits;
  }

  /**
   * Every row that was committed before this time has since been compared with the engine's keys, and each duplicate among them is
   * deleted or final. A key whose retention ended by this time can be removed without letting a duplicate start.
   */
  get checkedUntil(): number {
    return Math.min(this.#waitingCheckedAt, this.#retryableCheckedAt ?? Infinity);
  }

  /** Call before the first round, and after each one that has failed. */
  async recover(): Promise<void> {
    const { tables } = this.#engine;
    await this.#table.ensure();
    await this.claims.ensureEngineId();
    await this.#durable();
    for (const prefix of [STARTED, RELEASED]) {
      const receipts = documentsUnder(tables, prefix, RECEIPTS_MAX);
      for (let at = 0; at < receipts.length; at += ROWS_PER_ROUND) {
        // A receipt from another address or table stays, because its row may still be there. It also applies here: the table may have moved.
        // Receipts of earlier versions have no address.
        const { here = [], elsewhere = [] } = Object.groupBy(
          receipts.slice(at, at + ROWS_PER_ROUND),
          ({ text }) => (text === "" || text === this.#table.fingerprint ? "here" : "elsewhere"),
        );
        const rowOf = ({ key }: { readonly key: string }): RowName => rowOfReceipt(key.slice(prefix.length));
        await this.#apply(prefix, elsewhere.map(rowOf));
        await this.#finish(prefix, here.map(rowOf));
      }
    }
  }

  /** Takes the oldest waiting rows. Resolves with true if more may follow immediately. */
  async takeNew(): Promise<boolean> {
    const now = this.#engine.now();
    const handlers = this.#handlers();
    if (handlers.join() !== this.#floorHandlers) this.#resetFloor();
    this.#floorHandlers = handlers.join();
    const floor = this.#floor;
    const { pageEnd, belowRecent, highest = LOWEST_ID } = await this.#table.bounds(floor);
    // Rows were deleted, and SQLite uses their ids again.
    if (floor > LOWEST_ID && (belowRecent === undefined || highest <= floor)) {
      this.#resetFloor();
      return true;
    }
    const above = await this.#table.listWaiting(this.claims.claimant, handlers, {
      after: floor,
      until: pageEnd,
    });
    // Read second, so that it has every row that committed before one of `above`.
    const indexed = floor === LOWEST_ID ? [] : await this.#table.listIndexed(this.claims.claimant);
    const listed = [...indexed.filter(({ id }) => BigInt(id) <= floor), ...above].slice(0, ROWS_PER_ROUND);
    const rows = this.#withinBytes(listed);
    const isAll = rows.length === listed.length && listed.length < ROWS_PER_ROUND;
    const { own, foreign } = this.#split(rows);
    this.#foreignSince = new Map(foreign.map(({ row: { id } }) => [id, this.#foreignSince.get(id) ?? now]));
    // Rows of other engines must not hide the rows after them, so a full page gets its errors without delay.
    const overdue = foreign.filter(
      ({ row }) => !isAll || now - (this.#foreignSince.get(row.id) ?? now) >= FOREIGN_MS,
    );
    await this.#start(own);
    await this.#leave(overdue);
    if (!isAll) return true;
    if (belowRecent !== undefined && belowRecent > floor) {
      this.#retryableCheckedAt ??= this.#waitingCheckedAt;
      this.#floor = pageEnd !== undefined && pageEnd < belowRecent ? pageEnd : belowRecent;
    }
    if (pageEnd === undefined) this.#waitingCheckedAt = now;
    return own.length > 0 || pageEnd !== undefined;
  }

  /**
   * Retries the next page of rows that were rejected for a temporary cause. Resolves with "started" if it started any, and otherwise
   * with "pause" at the end of a pass and after every `ROWS_PER_ROUND` rows.
   */
  async retryRejected(): Promise<"started" | "continue" | "pause"> {
    const before = this.started;
    const { startedAt, rest } = this.#pass ?? { startedAt: this.#engine.now(), rest: WHOLE_TABLE };
    const { until, end } = await this.#table.firstPage(rest);
    const page = { after: rest.after, until };
    const listed = await this.#table.listRetryable(this.claims.claimant, this.#handlers(), page, this.#floor);
    const rows = this.#withinBytes(listed);
    const { own, foreign } = this.#split(rows);
    await this.#start(own);
    await this.#leave(foreign);
    const isAll = rows.length === listed.length && listed.length < ROWS_PER_ROUND;
    const after = isAll ? until : BigInt(rows.at(-1)?.id ?? until);
    this.#pass = after === end ? undefined : { startedAt, rest: { after, until: end } };
    if (after === end) {
      const isNeedless = rest === WHOLE_TABLE && rows.length === 0 && this.#floor === LOWEST_ID;
      this.#retryableCheckedAt = isNeedless ? undefined : startedAt;
    }
    this.#retried += rows.length;
    const pauses = after === end || !isAll || this.#retried >= ROWS_PER_ROUND;
    if (pauses) this.#retried = 0;
    if (this.started > before) return "started";
    return pauses ? "pause" : "continue";
  }

  /** The rows below the old floor pass from the retries to the polls, which have not checked them. */
  #resetFloor(): void {
    this.#waitingCheckedAt = this.checkedUntil;
    this.#floor = LOWEST_ID;
  }

  #handlers(): string[] {
    const { tables } = this.#engine;
    return [...tables.services.keys()].flatMap((service) =>
      [...(tables.service(service)?.handlers.keys() ?? [])].map((handler) => `${service}/${handler}`),
    );
  }

  #withinBytes(rows: readonly ListedRow[]): readonly ListedRow[] {
    let bytes = 0;
    const excess = rows.findIndex(({ inputBytes }, at) => {
      bytes += inputBytes > this.#limits.bodyBytesMax ? 0 : inputBytes;
      return bytes > BYTES_PER_ROUND && at > 0;
    });
    return excess < 0 ? rows : rows.slice(0, excess);
  }

  /** A duplicate of one of this engine's invocations is its own even without the handler: no other engine could recognize it. */
  #split(rows: readonly ListedRow[]): { own: ListedRow[]; foreign: Rejected[] } {
    const own: ListedRow[] = [];
    const foreign: Rejected[] = [];
    for (const row of rows) {
      if (row.claim !== undefined && !this.claims.isOwn(row.claim)) continue;
      const rejection = missingHandler(this.#engine.tables, row);
      if (rejection === undefined || keyOwner(this.#engine, row) !== undefined) own.push(row);
      else foreign.push({ row, rejection });
    }
    return { own, foreign };
  }

  async #start(listed: readonly ListedRow[]): Promise<void> {
    if (listed.length === 0) return;
    // Only these are updated: MySQL would wait for the lock of any other row in the list, such as one that a person is repairing.
    const unclaimed = listed.filter(({ claim }) => claim === undefined).map(({ id }) => id);
    if (unclaimed.length > 0) await this.#table.claim(unclaimed, await this.claims.next());
    const ids = listed.map(({ id }) => id);
    const claimed = await this.#table.read(ids, this.claims.claimant, this.#limits.bodyBytesMax);
    // A copy of this engine may have claimed some of them first.
    const rows = claimed.filter(({ claim }) => this.claims.isOwn(claim));
    // A row can still have a receipt if its table was away during the last recovery, for example under another name.
    const starts = rows.map((row) =>
      documentText(this.#engine.tables, receiptOf(STARTED, row)) === undefined
        ? startRow(this.#engine, this.#limits, row, this.#receipt(STARTED, row))
        : Promise.resolve(undefined),
    );
    // All of them, so that no receipt is still on its way when `recover` looks for them.
    const outcomes = await Promise.allSettled(starts);
    this.started += outcomes.filter((one) => one.status === "fulfilled" && one.value === undefined).length;
    const rejections = await Promise.all(starts);
    const started: OutboxRow[] = [];
    const rejected: Rejected[] = [];
    for (const [at, row] of rows.entries()) {
      const rejection = rejections[at];
      if (rejection === undefined) started.push(row);
      else rejected.push({ row, rejection });
    }
    await this.#finish(STARTED, started);
    await this.#reject(rejected);
  }

  /** Reports the missing handler in the rows, and leaves them unclaimed for an engine that has it. */
  async #leave(foreign: readonly Rejected[]): Promise<void> {
    const claimed = foreign.flatMap(({ row: { id, claim } }) => (claim === undefined ? [] : [{ id, claim }]));
    if (claimed.length > 0) {
      const receipts = claimed.map((row) => this.#receipt(RELEASED, row));
      await this.#engine.propose({ kind: "keep-documents" }, receipts);
      await this.#finish(RELEASED, claimed);
    }
    await this.#reject(
      foreign.map(({ row, rejection }) => ({ row: { ...row, claim: undefined }, rejection })),
    );
  }

  async #reject(rejected: readonly Rejected[]): Promise<void> {
    if (rejected.length === 0) return;
    this.#retryableCheckedAt ??= this.#waitingCheckedAt;
    const byError = Map.groupBy(rejected, ({ row, rejection }) =>
      storedError(errorOf(this.#engine, row, rejection)),
    );
    // A final error names an invocation, which a crash must not undo.
    await this.#durable();
    for (const [error, same] of byError)
      await this.#table.reject(
        same.map(({ row }) => row).filter((row) => row.error !== error),
        error,
      );
  }

  async #finish(prefix: string, rows: readonly RowName[]): Promise<void> {
    if (rows.length === 0) return;
    await this.#apply(prefix, rows);
    const removals = rows.map((row) => ({ key: receiptOf(prefix, row), text: undefined }));
    await this.#engine.propose({ kind: "keep-documents" }, removals);
  }

  #apply(prefix: string, rows: readonly RowName[]): Promise<void> {
    return prefix === STARTED ? this.#table.delete(rows) : this.#table.release(rows);
  }

  #receipt(prefix: string, row: RowName): { readonly key: string; readonly text: string } {
    return { key: receiptOf(prefix, row), text: this.#table.fingerprint };
  }

  #durable(): Promise<void> {
    return new Promise((resolve, reject) => this.#engine.whenDurable(resolve, reject));
  }
}

function receiptOf(prefix: string, { id, claim }: RowName): string {
  return `${prefix}${id}/${claim}`;
}

function rowOfReceipt(name: string): RowName {
  const at = name.indexOf("/");
  return { id: name.slice(0, at), claim: name.slice(at + 1) };
}
