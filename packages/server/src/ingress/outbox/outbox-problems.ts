/** Describes the problems of an outbox for `holdfast health` and the log. */

import { formatDuration, type HealthInfo } from "@holdfast/protocol";

import type { RejectedHistory } from "./outbox-history.ts";
import { storedError, type OutboxCounts } from "./outbox-table.ts";

export type OutboxState = {
  readonly table: string;
  readonly failing: { readonly forMs: number; readonly reason: string } | undefined;
  readonly counts: OutboxCounts | undefined;
  readonly rejectedHistory: RejectedHistory | undefined;
  /** Another engine's claim whose rows have been waiting for a long time. */
  readonly abandonedClaim: string | undefined;
  /** How long idempotency keys have been kept beyond their retention, excluding the wait between polls. */
  readonly heldMs: number;
};

/**
 * A failure is reported only once it has lasted this long. Brief failures occur when a connection is closed or the SQLite
 * file is locked.
 */
const FAILING_MS_MIN = 2_000;
const HELD_MS_MIN = 5 * 60_000;
const HELD = "Idempotency keys and workflow runs do not expire";

export function outboxProblems(state: OutboxState): HealthInfo["problems"] {
  const { table, failing, counts, abandonedClaim, heldMs } = state;
  const problems = [];
  if (failing !== undefined && failing.forMs >= FAILING_MS_MIN) {
    const lasted = formatDuration(Math.round(failing.forMs), 1);
    const message = `No rows could be taken from the outbox ${table} for ${lasted}: ${failing.reason}. The rows stay in the table and start once this is resolved. ${HELD} until then`;
    problems.push({ code: "outbox-unreachable", message });
  } else if (heldMs >= HELD_MS_MIN) {
    const behind = formatDuration(Math.round(heldMs), 1);
    const message = `${HELD} on time, because the check of the outbox ${table} for duplicates is ${behind} behind. Resolve its rejected rows, or wait until its backlog has started`;
    problems.push({ code: "outbox-retention-held", message });
  }
  if (counts !== undefined && counts.refused > 0)
    problems.push({ code: "outbox-rows-refused", message: rejectedMessage(table, counts) });
  if (abandonedClaim !== undefined) {
    const claim = storedError(abandonedClaim).replaceAll(/['\\]/g, "?");
    const message = `Rows of the outbox are claimed by another engine, which has not finished them for a minute. If that engine is gone, or its data was replaced or restored, release them. Rows that it had already started then start again: UPDATE ${table} SET claim = NULL WHERE claim = '${claim}'`;
    problems.push({ code: "outbox-rows-claimed", message });
  }
  if (state.rejectedHistory !== undefined) {
    const { count, firstId, reason } = state.rejectedHistory;
    const message = `${count === 1 ? "1 row" : `${count} rows`} of ${table}_history cannot be started after the restore. Register the missing handlers, or fix or delete the rows. The first row has the id ${firstId}: ${reason}`;
    problems.push({ code: "outbox-history-rejected", message });
  }
  return problems;
}

function rejectedMessage(table: string, { refused, final, unclaimed }: OutboxCounts): string {
  const finals = final === 0 ? "" : `, and ${final} of them will not be retried until you set error to NULL`;
  const sentences = [
    `${refused === 1 ? "1 row" : `${refused} rows`} of the outbox cannot be started${finals}`,
  ];
  if (unclaimed > 0)
    sentences.push(
      `This engine lacks the handler for ${unclaimed} of them: register the handler, correct its name, or leave them for another engine that has it`,
    );
  if (unclaimed < refused) sentences.push(`Fix or delete ${unclaimed === 0 ? "these" : "the other"} rows`);
  sentences.push(`To list their errors, run: SELECT id, handler, error FROM ${table} WHERE error <> ''`);
  return sentences.join(". ");
}
