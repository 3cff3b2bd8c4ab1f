/**
 * Retains started outbox rows, and starts those that a restore has removed from the log.
 *
 * The log receives a row's start and receipt, then a new claim that names the row's batch, and then the removal of the
 * receipt. A log that ends at any point therefore contains the start exactly if it contains the receipt or that claim.
 *
 * The progress of a recovery is recorded only in the log, and never in the history. The same or another backup can
 * therefore be restored later, and an engine on a copy of the log cannot make this engine start one of its rows again.
 */

import type { DocumentChange } from "@holdfast/engine";

import { readDocument, type EngineAccess, listDocuments } from "../../runtime/index.ts";
import { rejectionToError } from "../outcome-response.ts";
import type { OutboxClaimIssuer } from "./claims.ts";
import { awaitSqlOutboxReplies } from "./cross-partition-rows.ts";
import type { OutboxHistoryTable } from "./history-table.ts";
import { OUTBOX_BATCH_ROWS, outboxErrorText, type OutboxTable, type OutboxRowId } from "./outbox-table.ts";
import type { OutboxRejection } from "./row-rejection.ts";
import {
  startOutboxRows,
  startOutboxRow,
  limitRowsByBytes,
  type OutboxRowLimits,
} from "./row-to-invocation.ts";

/** By run: the last batch whose missing rows have been recorded. */
const SCANNED = "outbox/history/scanned/";
/** By history ID: the input size of a row that the log lacks. */
const MISSING = "outbox/history/missing/";
/** By history ID: the receipt of a missing row that has been started. */
const RECOVERED = "outbox/history/recovered/";
/** IDs in keys have a fixed width, so that they sort as numbers. */
const ID_DIGITS = 19;
/** The rejection of the history's marker. A log lacks the marker only if the history does not cover that log. */
const NOT_COVERED: OutboxRejection = {
  message:
    "the backup is older than the history, so rows that started between the backup and this row's started_ms are lost. " +
    "Restore a newer backup, or insert those rows again and delete this row",
};

export type OutboxHistoryOptions = { readonly table: OutboxHistoryTable; readonly retentionMs: number };

export type RejectedOutboxRows = {
  readonly count: number;
  readonly firstId: string;
  readonly reason: string;
};

type Parts = OutboxHistoryOptions & {
  readonly engine: EngineAccess;
  readonly claims: OutboxClaimIssuer;
  readonly outbox: OutboxTable;
  readonly limits: OutboxRowLimits;
};

export class OutboxRowArchive {
  /** The missing rows that the last complete pass could not start. */
  rejected: RejectedOutboxRows | undefined;
  readonly #parts: Parts;
  /** The last key that the current pass has read, and its rejections so far. */
  #pass: { readonly after: string; readonly rejected: RejectedOutboxRows | undefined } | undefined;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  get hasMissingRows(): boolean {
    return listDocuments(this.#parts.engine.tables, MISSING, 1).length > 0;
  }

  /** Call this when the receipts of the rows are durable, and before the rows are deleted. */
  async add(rows: readonly OutboxRowId[]): Promise<void> {
    const { engine, claims, table } = this.#parts;
    for (const [claim, same] of Map.groupBy(rows, (row) => row.claim))
      await table.add(same, claim, await claims.next(), engine.now());
  }

  /** Finds and starts the rows that the log lacks. Call this before any receipt is removed. */
  async recover(hasReceipt: (row: OutboxRowId) => boolean): Promise<void> {
    const { engine, claims, table } = this.#parts;
    await table.ensure();
    const runs: string[] = [];
    for await (const run of table.runs(claims.claimant.engine)) runs.push(run);
    if (runs.length === 0) await table.addMarker(await claims.next(), engine.now());
    for (const run of runs) await this.#recordMissing(run, hasReceipt);
    this.#pass = undefined;
    do await this.#startPage();
    while (this.#pass !== undefined);
  }

  /** Retries one page of missing rows, or deletes one page of expired rows. Resolves with true if more work is due. */
  async maintain(): Promise<boolean> {
    const { engine, claims, table, retentionMs } = this.#parts;
    if (this.hasMissingRows) return await this.#startPage();
    return await table.deleteBefore(claims.claimant.engine, engine.now() - retentionMs);
  }

  async #recordMissing(run: string, hasReceipt: (row: OutboxRowId) => boolean): Promise<void> {
    const { engine, claims, table, outbox } = this.#parts;
    for (;;) {
      const after = Number(readDocument(engine.tables, SCANNED + run) ?? claims.lastNumberOf(run));
      const entries = await table.listAfter(claims.claimant.engine, run, after);
      const last = entries.at(-1);
      if (last === undefined) return;
      // The original engine may have stopped between the copy and the deletion.
      await outbox.delete(entries);
      const missing = entries
        .filter((entry) => !hasReceipt(entry))
        .map(({ historyId, inputBytes }) => ({ key: keyOf(MISSING, historyId), text: String(inputBytes) }));
      await this.#record([...missing, { key: SCANNED + run, text: String(last.batch) }]);
    }
  }

  /** Resolves with true if any row is no longer missing. That includes a row that an operator has deleted from the history. */
  async #startPage(): Promise<boolean> {
    const { engine, table, limits } = this.#parts;
    const listed = listDocuments(engine.tables, MISSING, OUTBOX_BATCH_ROWS, this.#pass?.after);
    const page = limitRowsByBytes(
      listed.map(({ key, text }) => ({ key, inputBytes: Number(text) })),
      limits,
    );
    const ids = new Set(page.map(({ key }) => BigInt(key.slice(MISSING.length)).toString()));
    const rows = (ids.size === 0 ? [] : await table.read([...ids], limits.bodyBytesMax, engine.now())).filter(
      ({ historyId }) => readDocument(engine.tables, keyOf(RECOVERED, historyId)) === undefined,
    );
    const starts = await startOutboxRows(engine, rows, (row) =>
      row.handler === ""
        ? Promise.resolve(NOT_COVERED)
        : startOutboxRow(engine, limits, row, { key: keyOf(RECOVERED, row.historyId), text: "" }),
    );
    // No receipt may be in flight when a failed round is repeated.
    await Promise.allSettled(starts);
    const remote = engine.tables.partitions.placement && (await awaitSqlOutboxReplies(engine));
    const rejections = await Promise.all(starts);
    let rejected = this.#pass?.rejected;
    for (const [at, { historyId }] of rows.entries()) {
      const rejection = rejections[at] ?? remote?.get(keyOf(RECOVERED, historyId));
      if (rejection === undefined) continue;
      ids.delete(historyId);
      rejected ??= {
        count: 0,
        firstId: historyId,
        reason: outboxErrorText(rejection.redactedMessage ?? rejection.message),
      };
      rejected = { ...rejected, count: rejected.count + 1 };
    }
    const keys = [...ids].flatMap((id) => [keyOf(MISSING, id), keyOf(RECOVERED, id)]);
    if (keys.length > 0) await this.#record(keys.map((key) => ({ key, text: undefined })));
    const after = page.at(-1)?.key;
    const hasMore = after !== undefined && listDocuments(engine.tables, MISSING, 1, after).length > 0;
    this.#pass = hasMore ? { after, rejected } : undefined;
    if (!hasMore) this.rejected = rejected;
    return ids.size > 0;
  }

  async #record(changes: readonly DocumentChange[]): Promise<void> {
    const outcome = await this.#parts.engine.propose({ kind: "keep-documents" }, changes);
    if (!outcome.ok) throw rejectionToError(outcome);
  }
}

function keyOf(prefix: string, historyId: string): string {
  return prefix + historyId.padStart(ID_DIGITS, "0");
}
