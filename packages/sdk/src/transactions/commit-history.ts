/**
 * Records one transaction in the commit history, and decides after a restore whether it has already been committed. A lost commit is
 * reused only if its fingerprint is equal, or if an operator says so. Without such a commit, the transaction is new work only if
 * no other lost commit of its origin or links is unaccounted for, because any of them could be the same work under changed results.
 */
import {
  COMMIT_ANSWER_ALL_NEW,
  COMMIT_ANSWER_NEW,
  ERASED_COMMIT_RESULT,
  QUESTION_COMMITS_MAX,
  truncateText,
} from "@holdfast/protocol";

import { PauseError } from "../errors.ts";
import { systemTimers, type ValuePlace } from "../replay/environment.ts";
import { CommitQuestionError } from "../replay/error-conversion.ts";
import { decodeCommittedResult, encodeCommittedResult } from "../replay/omitted-results.ts";
import type { ReceivedValues } from "../replay/received-values.ts";
import type { TxCommitState } from "./commit-deduplication.ts";
import { CommitHistoryTable, type HistoryRow, type KnownCommits } from "./commit-history-table.ts";
import { ticketId } from "./commit-ticket-table.ts";
import type { TransactionSpec } from "./transaction-body.ts";

/** Concurrent transactions may be about to reuse the lost commits, so a question waits until the list has been unchanged this long. */
const [POLL_MS, UNCHANGED_POLLS] = [500, 4];
const STEP_LENGTH_MAX = 500;

const knownByAttempt = new WeakMap<ReceivedValues, KnownCommits>();

/** A commit of this transaction from before a restore. */
export type EarlierCommit = { readonly id: string; readonly value: unknown };

export class CommitHistoryEntry {
  readonly #plan: TransactionSpec;
  readonly #received: ReceivedValues;
  readonly #fingerprint: string;
  readonly #evidence: string;
  readonly #pollMs: number;

  /** Call this when the handler starts the transaction, before it receives another result. */
  constructor(plan: TransactionSpec, received: ReceivedValues, fingerprint: string, timeoutMs = Infinity) {
    // The question must be asked before the step times out.
    this.#pollMs = Math.min(POLL_MS, timeoutMs / (4 * UNCHANGED_POLLS));
    this.#plan = plan;
    this.#received = received;
    this.#fingerprint = fingerprint;
    this.#evidence = received.describe();
  }

  /** True if a restore may have lost a commit of this transaction. */
  get mayBeLost(): boolean {
    return this.#received.rules.lost !== undefined;
  }

  addTicket(ticket: string): void {
    if (this.mayBeLost) this.#known.ids.add(ticketId(ticket));
  }

  /** Call this outside a transaction. */
  open(): Promise<CommitHistoryTable> {
    return CommitHistoryTable.open(this.#plan.db, this.#plan.session.start, this.#received);
  }

  async record(table: CommitHistoryTable, ticket: string, value: unknown, tx: unknown): Promise<void> {
    const { session, name } = this.#plan;
    const result = encodeCommittedResult(session, value, name, placeIn(table.origin));
    const row = { fingerprint: this.#fingerprint, step: this.#step, evidence: this.#evidence, result };
    await table.insert({ ...row, id: ticketId(ticket) }, tx);
  }

  /** Records the undo of the commit of `ticket`. Returns what a restore may have kept from the journal: the commit or its undo. */
  async recordUndo(table: CommitHistoryTable, ticket: string, tx: unknown): Promise<TxCommitState> {
    const row = this.mayBeLost ? await table.readCommit(ticketId(ticket), tx) : undefined;
    await table.markUndone(row?.id ?? ticketId(ticket), tx);
    if (this.#isLostUndo(row)) return { kind: "undone" };
    const commit = row && this.#toCommit(row);
    return commit === undefined ? { kind: "absent" } : { kind: "committed", value: commit.value };
  }

  /** Pauses the invocation if a restore has lost the undo of a commit in its journal. */
  async requireNotUndone(ticket: string): Promise<void> {
    const table = await this.open();
    const row = await table.readCommit(ticketId(ticket));
    if (row === undefined || !this.#isLostUndo(row)) return;
    throw new PauseError(
      `the handler succeeded, but transaction ${JSON.stringify(this.#plan.name)} was undone before a restore. Cancel the invocation, ` +
        `or apply the change yourself and resume it after you run: DELETE FROM ${table.name} WHERE id = '${row.id}'`,
    );
  }

  /** Returns the commit of a ticket that the backup has without its result. The ticket itself may have been deleted. */
  async reuseOwn(table: CommitHistoryTable, ticket: string): Promise<EarlierCommit | undefined> {
    const row = await table.read(ticketId(ticket));
    if (row?.invocationId !== this.#plan.session.invocationId || row.state === "undone") return undefined;
    const commit = this.#toCommit(row);
    if (commit !== undefined) await table.adopt(row.id, row.id, this.#fingerprint);
    // The result has been erased. `findLost` would overlook this commit, because its ticket is known.
    else if (!this.#isDeclaredNew) throw this.#question([row]);
    return commit;
  }

  /** Returns the lost commit to reuse, or undefined for new work. Throws a question if the facts do not decide. */
  async findLost(table: CommitHistoryTable, signal: AbortSignal): Promise<EarlierCommit | undefined> {
    const { answers, unanswered } = this.#received.rules;
    const answer = answers?.[this.#fingerprint];
    const same =
      (await table.findLost("fingerprint", this.#fingerprint)) ??
      (answer === undefined ? undefined : await table.findLost("id", answer));
    if (same !== undefined) return this.#toCommit(same);
    if (answer === COMMIT_ANSWER_ALL_NEW) await table.dismissLost();
    if (this.#isDeclaredNew) return undefined;
    const lost = await this.#settledLostCommits(table, signal);
    // An answer that remains here names a commit that has since expired, or that another transaction has reused.
    if (lost.length === 0 && answer === undefined && unanswered !== this.#fingerprint) return undefined;
    throw this.#question(lost);
  }

  /** Takes a lost commit for `ticket`. Returns false if another transaction has taken it first. */
  async adopt(table: CommitHistoryTable, lostId: string, ticket: string, tx: unknown): Promise<boolean> {
    const row = await table.read(lostId, tx);
    if (row === undefined || row.timeline === this.#received.rules.timeline) return false;
    await table.adopt(lostId, ticketId(ticket), this.#fingerprint, tx);
    return true;
  }

  get #known(): KnownCommits {
    const known = knownByAttempt.get(this.#received) ?? { ids: new Set(), skipped: new Map() };
    knownByAttempt.set(this.#received, known);
    return known;
  }

  get #isDeclaredNew(): boolean {
    const answer = this.#received.rules.answers?.[this.#fingerprint];
    return answer === COMMIT_ANSWER_NEW || answer === COMMIT_ANSWER_ALL_NEW;
  }

  get #step(): string {
    const { session, name } = this.#plan;
    return truncateText(`${session.start.service}/${session.start.handler}/${name}`, STEP_LENGTH_MAX);
  }

  /** An operator can make a restart undo a commit again. That is a lost undo only if it precedes a restore. */
  #isLostUndo(row: HistoryRow | undefined): boolean {
    if (row?.state !== "undone") return false;
    return (
      row.invocationId === this.#plan.session.invocationId || row.timeline !== this.#received.rules.timeline
    );
  }

  #toCommit({ id, origin, result }: HistoryRow): EarlierCommit | undefined {
    return result && { id, value: decodeCommittedResult(this.#plan.session, result, placeIn(origin)) };
  }

  async #settledLostCommits(table: CommitHistoryTable, signal: AbortSignal): Promise<HistoryRow[]> {
    for (let [before, unchanged] = ["", 0]; ;) {
      const lost = await table.listLost(this.#known);
      const ids = lost.map(({ id }) => id).join();
      [before, unchanged] = [ids, ids === before ? unchanged + 1 : 0];
      if (lost.length === 0 || unchanged === UNCHANGED_POLLS) return lost;
      await new Promise<void>((resolve) => systemTimers.set(this.#pollMs, resolve));
      signal.throwIfAborted();
    }
  }

  #question(lost: readonly HistoryRow[]): CommitQuestionError {
    const message =
      "this transaction may already have been committed in the period that the restore lost, but no lost commit is certainly the same work. " +
      `To compare them and decide, run: holdfast invocations describe ${this.#plan.session.invocationId}`;
    return new CommitQuestionError(message, {
      fingerprint: this.#fingerprint,
      step: this.#step,
      evidence: this.#evidence,
      lost: lost
        .slice(0, QUESTION_COMMITS_MAX)
        .map(({ id, invocationId, step, committedAt, evidence, result }) => ({
          id,
          invocationId,
          step,
          committedAt,
          evidence,
          result: result === undefined ? ERASED_COMMIT_RESULT : this.#received.excerpt(result),
        })),
      hasMore: lost.length > QUESTION_COMMITS_MAX,
    });
  }
}

/** Binds a result to its origin, which stays the same when another transaction adopts the row. */
function placeIn(origin: string): ValuePlace {
  return { kind: "step", journal: origin, completionId: 0 };
}
