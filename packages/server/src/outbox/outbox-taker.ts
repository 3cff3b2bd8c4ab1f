/**
 * Takes rows from an outbox, so that each starts one invocation, wherever the process ends:
 *
 * 1. Claim them in the table, with the id of this engine's log. Engines with other logs leave them alone from then on.
 * 2. Start each. The same record of the log keeps a receipt for the row, as a document.
 * 3. Delete them from the table.
 * 4. Remove the receipts.
 *
 * After a start or a failure, steps 3 and 4 are done for all receipts first. So a row that reaches step 2 has not been started.
 * Receipts do not expire, and depend on no retention. A server that has lost the lead cannot do step 2 any more, and the other steps
 * stay right if they come late.
 *
 * An engine claims only rows whose handler or key it has. If the handler is removed later, the engine releases its claim, again with a
 * receipt before the statement. The next leader therefore never starts a row under a claim that a late statement could still remove.
 */

import { randomUUID } from "node:crypto";

import { documentText, documentsUnder } from "../engine/documents.ts";
import type { EngineAccess } from "../engine/engine-access.ts";
import {
  ROWS_PER_ROUND,
  storedError,
  type ListedRow,
  type OutboxRow,
  type OutboxTable,
  type RowName,
} from "./outbox-table.ts";
import { errorOf, keyOwner, missingHandler, type Rejection } from "./rejection.ts";
import { startRow, type RowLimits } from "./row-start.ts";

const ENGINE_ID = "outbox/engine";
/** Prefixes of receipts: the row has to be deleted, or its claim has to be released. */
const [STARTED, RELEASED] = ["outbox/started/", "outbox/released/"];
/** Inputs that are read at once, bytes. A larger one is read alone. */
const BYTES_PER_ROUND = 8 * 1024 * 1024;
const LOWEST_ID = "-9223372036854775807";
/** How long another engine has to take a row before this one reports that it lacks the handler, ms. */
const FOREIGN_MS = 1_000;

type Rejected = { readonly row: ListedRow; readonly rejection: Rejection };

export class OutboxTaker {
  /** Rows that have been started. */
  started = 0;
  readonly #engine: EngineAccess;
  readonly #table: OutboxTable;
  readonly #limits: RowLimits;
  /** By id: when this engine first saw the waiting rows whose handlers it lacks. */
  #foreignSince = new Map<string, number>();
  /** The last poll suggests that the index lacks some waiting rows. */
  #needsScan = true;
  /** Start of the last poll that handled all waiting rows, in the engine's time. */
  #waitingCheckedAt = 0;
  /** Start of the last complete pass over the retryable rows. Undefined while there are none. */
  #retryableCheckedAt: number | undefined = 0;
  /** The pass over the retryable rows that is in progress. */
  #pass: { readonly startedAt: number; readonly after: string } | undefined;

  constructor(engine: EngineAccess, table: OutboxTable, limits: RowLimits) {
    this.#engine = engine;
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
    if (documentText(tables, ENGINE_ID) === undefined)
      await this.#engine.propose({ kind: "keep-documents" }, [{ key: ENGINE_ID, text: randomUUID() }]);
    await this.#durable();
    for (const prefix of [STARTED, RELEASED]) {
      for (;;) {
        const receipts = documentsUnder(tables, prefix, ROWS_PER_ROUND);
        if (receipts.length === 0) break;
        await this.#finish(
          prefix,
          receipts.map(({ key }) => rowOfReceipt(key.slice(prefix.length))),
        );
      }
    }
    this.#needsScan = true;
  }

  /** Takes the oldest waiting rows. Resolves with true if more may follow immediately. */
  async takeNew({ prefersIndex = false } = {}): Promise<boolean> {
    const now = this.#engine.now();
    const scans = this.#needsScan || !prefersIndex;
    const listed = await (scans
      ? this.#table.listWaiting(this.#engineId(), this.#handlers())
      : this.#table.listIndexed(this.#engineId()));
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
    if (scans && isAll) this.#waitingCheckedAt = now;
    this.#needsScan = scans && (!isAll || rows.some((row) => !row.isIndexed));
    return own.length > 0 || !isAll;
  }

  /** Retries the next page of rows that were rejected for a temporary cause. Resolves with true if it started any. */
  async retryRejected(): Promise<boolean> {
    const before = this.started;
    const { startedAt, after } = this.#pass ?? { startedAt: this.#engine.now(), after: LOWEST_ID };
    const listed = await this.#table.listRetryable(this.#engineId(), after);
    const rows = this.#withinBytes(listed);
    const { own, foreign } = this.#split(rows);
    await this.#start(own);
    await this.#leave(foreign);
    const isLast = rows.length === listed.length && listed.length < ROWS_PER_ROUND;
    this.#pass = isLast ? undefined : { startedAt, after: rows.at(-1)?.id ?? after };
    if (isLast) this.#retryableCheckedAt = after === LOWEST_ID && rows.length === 0 ? undefined : startedAt;
    return this.started > before;
  }

  #engineId(): string {
    return documentText(this.#engine.tables, ENGINE_ID) ?? "";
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
      const rejection = missingHandler(this.#engine.tables, row);
      if (rejection === undefined || keyOwner(this.#engine, row) !== undefined) own.push(row);
      else foreign.push({ row, rejection });
    }
    return { own, foreign };
  }

  async #start(listed: readonly ListedRow[]): Promise<void> {
    const engineId = this.#engineId();
    const ids = listed.map(({ id }) => id);
    const rows = await this.#table.claim(
      ids,
      engineId,
      `${engineId}:${randomUUID()}`,
      this.#limits.bodyBytesMax,
    );
    const starts = rows.map((row) =>
      startRow(this.#engine, this.#limits, row, { key: receiptOf(STARTED, row), text: "" }),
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
      const receipts = claimed.map((row) => ({ key: receiptOf(RELEASED, row), text: "" }));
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
    await (prefix === STARTED ? this.#table.delete(rows) : this.#table.release(rows));
    const removals = rows.map((row) => ({ key: receiptOf(prefix, row), text: undefined }));
    await this.#engine.propose({ kind: "keep-documents" }, removals);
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
