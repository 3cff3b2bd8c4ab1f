/**
 * Takes rows from an outbox so that each row starts exactly one invocation, no matter when the process dies:
 *
 * 1. Claim the rows in the table with a value that is recorded in this engine's log. Engines with other logs then skip them.
 * 2. Start each row. The same log record stores a receipt for the row, as a document.
 * 3. Delete the rows from the table. With a retention, copy them to the history first (`outbox-history.ts`).
 * 4. Remove the receipts.
 *
 * After startup or a failure, steps 3 and 4 first run for all existing receipts. Step 2 skips any row that has a receipt.
 * Receipts never expire and do not depend on retention. A server that has lost leadership can no longer perform step 2, and
 * the other steps remain correct if they run late.
 *
 * An engine claims a row only if it has the row's handler or key. If the handler is removed later, the engine releases its
 * claim, and again stores a receipt before it runs the statement. The next leader therefore never starts a row under a claim
 * that a late statement could still remove.
 *
 * No statement reads all rejected rows. A poll reads the index of rows without an error, plus one page of rows above a floor
 * id. The floor advances only past rows that a poll has seen, which preserves the order. It also stays below the newest
 * rows, because other transactions may still commit rows in that range. A slower pass retries rejected rows and finds rows
 * that committed below the floor and are not in the index.
 */

import { readDocument, type EngineAccess, listDocuments } from "../../runtime/index.ts";
import { OutboxClaimIssuer } from "./claims.ts";
import { outboxKeyOwnerCallLookup, awaitSqlOutboxReplies } from "./cross-partition-rows.ts";
import { OutboxRowArchive, type OutboxHistoryOptions } from "./outbox-history.ts";
import {
  OUTBOX_ID_MIN,
  OUTBOX_BATCH_ROWS,
  outboxErrorText,
  FULL_OUTBOX_ID_RANGE,
  type OutboxIdRange,
  type OutboxRowHead,
  type OutboxRow,
  type OutboxTable,
  type OutboxRowId,
} from "./outbox-table.ts";
import { outboxErrorColumnValue, noHandlerRejection, type OutboxRejection } from "./row-rejection.ts";
import {
  startOutboxRows,
  startOutboxRow,
  limitRowsByBytes,
  type OutboxRowLimits,
} from "./row-to-invocation.ts";

/** Key prefixes of receipts. `STARTED` means that the row must be deleted, and `RELEASED` that its claim must be released. */
const [STARTED, RELEASED] = ["outbox/started/", "outbox/released/"];
/**
 * The maximum number of receipts to read, which is effectively no limit. A round leaves at most `OUTBOX_BATCH_ROWS` receipts,
 * and they outlive the next round only if the outbox address changes.
 */
const RECEIPTS_MAX = 2 ** 30;
/** How long another engine has to take a row before this engine reports that it lacks the handler. */
const FOREIGN_MS = 1_000;

type Rejected = { readonly row: OutboxRowHead; readonly rejection: OutboxRejection };

export class OutboxConsumer {
  /** The number of rows that have been started. */
  started = 0;
  readonly claims: OutboxClaimIssuer;
  readonly history: OutboxRowArchive | undefined;
  readonly #engine: EngineAccess;
  readonly #table: OutboxTable;
  readonly #limits: OutboxRowLimits;
  /** When this engine first saw each waiting row whose handler it lacks, by row id. */
  #foreignSince = new Map<string, number>();
  /** The floor ID. Polls find rows at or below it only through the index. */
  #floor = OUTBOX_ID_MIN;
  /** The set of handlers that was registered when the rows up to the floor were read. */
  #floorHandlers = "";
  /** The start of the last poll that handled all waiting rows, in engine time. */
  #waitingCheckedAt = 0;
  /** The start of the last complete pass over the retryable rows. Undefined while polls find every row. */
  #retryableCheckedAt: number | undefined = 0;
  /** The current pass over the retryable rows, if any. */
  #pass: { readonly startedAt: number; readonly rest: OutboxIdRange } | undefined;
  /** The number of rows retried since the last pause. */
  #retried = 0;

  constructor(
    engine: EngineAccess,
    table: OutboxTable,
    limits: OutboxRowLimits,
    history?: OutboxHistoryOptions,
  ) {
    this.#engine = engine;
    this.claims = new OutboxClaimIssuer(engine);
    this.#table = table;
    this.#limits = limits;
    this.history =
      history && new OutboxRowArchive({ ...history, engine, claims: this.claims, outbox: table, limits });
  }

  /**
   * The time up to which all committed rows have been checked against the engine's keys. Every duplicate among those rows
   * has been deleted or given a final error. A key whose retention ended by this time can therefore be removed without
   * letting a duplicate start.
   */
  get checkedUntil(): number {
    if (this.history?.hasMissingRows === true) return 0;
    return Math.min(this.#waitingCheckedAt, this.#retryableCheckedAt ?? Infinity);
  }

  /** Call this before the first round and after every failed round. */
  async recover(): Promise<void> {
    const { tables } = this.#engine;
    await this.#table.ensure();
    await this.claims.ensureEngineId();
    if (tables.partitions.placement !== undefined) await awaitSqlOutboxReplies(this.#engine);
    await this.#durable();
    await this.history?.recover((row) => readDocument(tables, receiptOf(STARTED, row)) !== undefined);
    for (const prefix of [STARTED, RELEASED]) {
      const receipts = listDocuments(tables, prefix, RECEIPTS_MAX);
      for (let at = 0; at < receipts.length; at += OUTBOX_BATCH_ROWS) {
        // Keep receipts that were written for another address or table, because their rows may still exist there. Still
        // apply them to this table, because the table may have been moved here. Receipts from earlier versions have no
        // address.
        const { here = [], elsewhere = [] } = Object.groupBy(
          receipts.slice(at, at + OUTBOX_BATCH_ROWS),
          ({ text }) => (text === "" || text === this.#table.fingerprint ? "here" : "elsewhere"),
        );
        const rowOf = ({ key }: { readonly key: string }): OutboxRowId =>
          rowOfReceipt(key.slice(prefix.length));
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
    const { pageEnd, belowRecent, highest = OUTBOX_ID_MIN } = await this.#table.bounds(floor);
    // Rows were deleted, so reset the floor. SQLite reuses the IDs of deleted rows.
    if (floor > OUTBOX_ID_MIN && (belowRecent === undefined || highest <= floor)) {
      this.#resetFloor();
      return true;
    }
    const above = await this.#table.listWaiting(this.claims.claimant, handlers, {
      after: floor,
      until: pageEnd,
    });
    // Read this second, so that it includes every row that committed before any row of `above`.
    const indexed = floor === OUTBOX_ID_MIN ? [] : await this.#table.listIndexed(this.claims.claimant);
    const listed = [...indexed.filter(({ id }) => BigInt(id) <= floor), ...above].slice(0, OUTBOX_BATCH_ROWS);
    const rows = limitRowsByBytes(listed, this.#limits);
    const isAll = rows.length === listed.length && listed.length < OUTBOX_BATCH_ROWS;
    const { own, foreign } = await this.#split(rows);
    this.#foreignSince = new Map(foreign.map(({ row: { id } }) => [id, this.#foreignSince.get(id) ?? now]));
    // If the page is full, write the errors immediately. Otherwise rows that are meant for other engines would fill every
    // page and hide later rows.
    const overdue = foreign.filter(
      ({ row }) => !isAll || now - (this.#foreignSince.get(row.id) ?? now) >= FOREIGN_MS,
    );
    await this.#start(own);
    await this.#leaveUnclaimed(overdue);
    if (!isAll) return true;
    if (belowRecent !== undefined && belowRecent > floor) {
      this.#retryableCheckedAt ??= this.#waitingCheckedAt;
      this.#floor = pageEnd !== undefined && pageEnd < belowRecent ? pageEnd : belowRecent;
    }
    if (pageEnd === undefined) this.#waitingCheckedAt = now;
    return own.length > 0 || pageEnd !== undefined;
  }

  /**
   * Retries the next page of rows that were rejected for a temporary cause. Resolves with "started" if any row was started.
   * Otherwise resolves with "pause" at the end of a pass and after every `OUTBOX_BATCH_ROWS` rows, and with "continue" in all
   * other cases.
   */
  async retryRejected(): Promise<"started" | "continue" | "pause"> {
    const before = this.started;
    const { startedAt, rest } = this.#pass ?? { startedAt: this.#engine.now(), rest: FULL_OUTBOX_ID_RANGE };
    const { until, end } = await this.#table.firstPage(rest);
    const page = { after: rest.after, until };
    const listed = await this.#table.listRetryable(this.claims.claimant, this.#handlers(), page, this.#floor);
    const rows = limitRowsByBytes(listed, this.#limits);
    const { own, foreign } = await this.#split(rows);
    await this.#start(own);
    await this.#leaveUnclaimed(foreign);
    const isAll = rows.length === listed.length && listed.length < OUTBOX_BATCH_ROWS;
    const after = isAll ? until : BigInt(rows.at(-1)?.id ?? until);
    this.#pass = after === end ? undefined : { startedAt, rest: { after, until: end } };
    if (after === end) {
      const isNeedless = rest === FULL_OUTBOX_ID_RANGE && rows.length === 0 && this.#floor === OUTBOX_ID_MIN;
      this.#retryableCheckedAt = isNeedless ? undefined : startedAt;
    }
    this.#retried += rows.length;
    const pauses = after === end || !isAll || this.#retried >= OUTBOX_BATCH_ROWS;
    if (pauses) this.#retried = 0;
    if (this.started > before) return "started";
    return pauses ? "pause" : "continue";
  }

  /**
   * Resets the floor. Polls then become responsible for the rows below the old floor, which only the retry pass had been
   * checking, so the poll timestamp moves back to `checkedUntil`.
   */
  #resetFloor(): void {
    this.#waitingCheckedAt = this.checkedUntil;
    this.#floor = OUTBOX_ID_MIN;
  }

  #handlers(): string[] {
    const { tables } = this.#engine;
    return [...tables.services.keys()]
      .filter((service) => tables.retirement(service) === undefined)
      .flatMap((service) =>
        [...(tables.service(service)?.handlers.keys() ?? [])].map((handler) => `${service}/${handler}`),
      );
  }

  /**
   * Splits rows into those for this engine and those for other engines. A row that duplicates one of this engine's
   * invocations stays with this engine even if the handler is missing, because no other engine could recognize the
   * duplicate.
   */
  async #split(rows: readonly OutboxRowHead[]): Promise<{ own: OutboxRowHead[]; foreign: Rejected[] }> {
    const { tables } = this.#engine;
    const unknown = tables.partitions.placement && rows.filter((row) => noHandlerRejection(tables, row));
    const ownerOf = await outboxKeyOwnerCallLookup(this.#engine, unknown ?? []);
    const own: OutboxRowHead[] = [];
    const foreign: Rejected[] = [];
    for (const row of rows) {
      if (row.claim !== undefined && !this.claims.isOwn(row.claim)) continue;
      const rejection = noHandlerRejection(tables, row);
      if (rejection === undefined || ownerOf(row) !== undefined) own.push(row);
      else foreign.push({ row, rejection });
    }
    return { own, foreign };
  }

  async #start(listed: readonly OutboxRowHead[]): Promise<void> {
    if (listed.length === 0) return;
    // Update only unclaimed rows. MySQL would wait for the lock on any listed row, such as one that an operator is
    // repairing.
    const unclaimed = listed.filter(({ claim }) => claim === undefined).map(({ id }) => id);
    if (unclaimed.length > 0) await this.#table.claim(unclaimed, await this.claims.next());
    const ids = listed.map(({ id }) => id);
    const claimed = await this.#table.read(ids, this.claims.claimant, this.#limits.bodyBytesMax);
    // A copy of this engine may have claimed some of them first.
    const rows = claimed.filter(({ claim }) => this.claims.isOwn(claim));
    // A row can still have a receipt if its table was unavailable during the last recovery, for example after a rename.
    const starts = await startOutboxRows(this.#engine, rows, (row) =>
      readDocument(this.#engine.tables, receiptOf(STARTED, row)) === undefined
        ? startOutboxRow(this.#engine, this.#limits, row, this.#receipt(STARTED, row))
        : Promise.resolve(undefined),
    );
    // Wait for all of them, so that no receipt is still in flight when `recover` looks for receipts.
    const outcomes = await Promise.allSettled(starts);
    const remote = this.#engine.tables.partitions.placement && (await awaitSqlOutboxReplies(this.#engine));
    const accepted = outcomes.filter((one) => one.status === "fulfilled" && one.value === undefined).length;
    this.started += accepted - (remote?.size ?? 0);
    const rejections = await Promise.all(starts);
    const started: OutboxRow[] = [];
    const rejected: Rejected[] = [];
    for (const [at, row] of rows.entries()) {
      const rejection = rejections[at] ?? remote?.get(receiptOf(STARTED, row));
      if (rejection === undefined) started.push(row);
      else rejected.push({ row, rejection });
    }
    await this.#finish(STARTED, started);
    await this.#reject(rejected);
  }

  /** Reports the missing handler in the rows, and leaves them unclaimed for an engine that has it. */
  async #leaveUnclaimed(foreign: readonly Rejected[]): Promise<void> {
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
    const ownerOf = await outboxKeyOwnerCallLookup(
      this.#engine,
      rejected.map(({ row }) => row),
    );
    const byError = Map.groupBy(rejected, ({ row, rejection }) =>
      outboxErrorText(outboxErrorColumnValue(ownerOf(row), rejection)),
    );
    // A final error names an invocation, so that invocation must be durable first.
    await this.#durable();
    for (const [error, same] of byError)
      await this.#table.reject(
        same.map(({ row }) => row).filter((row) => row.error !== error),
        error,
      );
  }

  async #finish(prefix: string, rows: readonly OutboxRowId[]): Promise<void> {
    if (rows.length === 0) return;
    await this.#apply(prefix, rows);
    const removals = rows.map((row) => ({ key: receiptOf(prefix, row), text: undefined }));
    await this.#engine.propose({ kind: "keep-documents" }, removals);
  }

  async #apply(prefix: string, rows: readonly OutboxRowId[]): Promise<void> {
    if (prefix === RELEASED) return await this.#table.release(rows);
    await this.history?.add(rows);
    await this.#table.delete(rows);
  }

  #receipt(prefix: string, row: OutboxRowId): { readonly key: string; readonly text: string } {
    return { key: receiptOf(prefix, row), text: this.#table.fingerprint };
  }

  #durable(): Promise<void> {
    return new Promise((resolve, reject) => this.#engine.whenDurable(resolve, reject));
  }
}

function receiptOf(prefix: string, { id, claim }: OutboxRowId): string {
  return `${prefix}${id}/${claim}`;
}

function rowOfReceipt(name: string): OutboxRowId {
  const at = name.indexOf("/");
  return { id: name.slice(0, at), claim: name.slice(at + 1) };
}
