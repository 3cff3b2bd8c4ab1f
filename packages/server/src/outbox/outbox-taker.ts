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
 */

import { randomUUID } from "node:crypto";

import { documentText, documentsUnder } from "../engine/documents.ts";
import type { EngineAccess } from "../engine/engine-access.ts";
import {
  ROWS_PER_ROUND,
  storedError,
  type OutboxRow,
  type OutboxTable,
  type RowName,
} from "./outbox-table.ts";
import { startRow, type RowLimits } from "./row-start.ts";

const ENGINE_ID = "outbox/engine";
const RECEIPTS = "outbox/started/";
/** Inputs that are read at once, bytes. A larger one is read alone. */
const BYTES_PER_ROUND = 8 * 1024 * 1024;
const LOWEST_ID = "-9223372036854775807";

export class OutboxTaker {
  /** Rows that have been started. */
  started = 0;
  readonly #engine: EngineAccess;
  readonly #table: OutboxTable;
  readonly #limits: RowLimits;
  /** Id of the last refused row that was tried again. */
  #refusedAfter = LOWEST_ID;

  constructor(engine: EngineAccess, table: OutboxTable, limits: RowLimits) {
    this.#engine = engine;
    this.#table = table;
    this.#limits = limits;
  }

  /** Call before the first round, and after each one that has failed. */
  async recover(): Promise<void> {
    const { tables } = this.#engine;
    await this.#table.ensure();
    if (documentText(tables, ENGINE_ID) === undefined)
      await this.#engine.propose({ kind: "keep-documents" }, [{ key: ENGINE_ID, text: randomUUID() }]);
    await new Promise<void>((resolve, reject) => this.#engine.whenDurable(resolve, reject));
    for (;;) {
      const receipts = documentsUnder(tables, RECEIPTS, ROWS_PER_ROUND);
      if (receipts.length === 0) return;
      await this.#finish(receipts.map(({ key }) => rowOfReceipt(key.slice(RECEIPTS.length))));
    }
  }

  /** Takes the oldest rows without an error. Resolves with true if there were any. */
  async takeNew(): Promise<boolean> {
    return (await this.#take(undefined)) !== undefined;
  }

  /** Tries some refused rows again, those behind the last ones. Resolves with true if it could start any. */
  async takeRefused(): Promise<boolean> {
    const before = this.started;
    let last = await this.#take(this.#refusedAfter);
    if (last === undefined && this.#refusedAfter !== LOWEST_ID) last = await this.#take(LOWEST_ID);
    this.#refusedAfter = last ?? LOWEST_ID;
    return this.started > before;
  }

  /** Resolves with the id of the last row that it has looked at. */
  async #take(refusedAfter: string | undefined): Promise<string | undefined> {
    const engineId = documentText(this.#engine.tables, ENGINE_ID) ?? "";
    const { bodyBytesMax } = this.#limits;
    const ids: string[] = [];
    let bytes = 0;
    for (const row of await this.#table.next(engineId, refusedAfter)) {
      bytes += row.bytes > bodyBytesMax ? 0 : row.bytes;
      if (bytes > BYTES_PER_ROUND && ids.length > 0) break;
      ids.push(row.id);
    }
    if (ids.length === 0) return undefined;
    await this.#start(await this.#table.claim(ids, engineId, `${engineId}:${randomUUID()}`, bodyBytesMax));
    return ids.at(-1);
  }

  async #start(rows: readonly OutboxRow[]): Promise<void> {
    const starts = rows.map((row) =>
      startRow(this.#engine, this.#limits, row, { key: receiptOf(row), text: "" }),
    );
    // All of them, so that no receipt is still on its way when `recover` looks for them.
    const outcomes = await Promise.allSettled(starts);
    this.started += outcomes.filter((one) => one.status === "fulfilled" && one.value === undefined).length;
    const reasons = await Promise.all(starts);
    await this.#finish(rows.filter((_, at) => reasons[at] === undefined));
    for (const [reason, same] of Map.groupBy(rows, (_, at) => reasons[at])) {
      if (reason === undefined) continue;
      await this.#table.refuse(
        same.filter(({ error }) => error !== storedError(reason)),
        reason,
      );
    }
  }

  async #finish(rows: readonly RowName[]): Promise<void> {
    if (rows.length === 0) return;
    await this.#table.delete(rows);
    const removals = rows.map((row) => ({ key: receiptOf(row), text: undefined }));
    await this.#engine.propose({ kind: "keep-documents" }, removals);
  }
}

function receiptOf({ id, claim }: RowName): string {
  return `${RECEIPTS}${id}/${claim}`;
}

function rowOfReceipt(name: string): RowName {
  const at = name.indexOf("/");
  return { id: name.slice(0, at), claim: name.slice(at + 1) };
}
