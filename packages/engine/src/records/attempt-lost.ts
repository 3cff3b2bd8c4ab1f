/** Ends an attempt that sent no final message. */
import { ErrorBehavior } from "@holdfast/protocol";

import type { Outcome } from "../effect.ts";
import type { AttemptLostRecord } from "../record.ts";
import { failAttempt } from "../rules/attempt-end.ts";
import { DEPLOYMENT_BUSY, DEPLOYMENT_UNAVAILABLE, noteRejection, SESSION_CLOSED } from "../rules/breaker.ts";
import { cancelCallTree } from "../rules/cancel-tree.ts";
import type { Fold } from "../rules/fold.ts";
import { carryOverInterruptions } from "../rules/interruptions.ts";
import { attemptIsOver } from "../rules/refusals.ts";
import { countUnreached, isUnreached, START_REJECTED } from "../rules/unreached.ts";

export function loseAttempt(fold: Fold, record: AttemptLostRecord): Outcome {
  const known = fold.tables.invocations.get(record.id);
  if (known === undefined || known.status !== "running" || known.attempt !== record.attempt) {
    return attemptIsOver(record.id, record.attempt);
  }
  const row = fold.tables.invocations.edit(record.id);
  const isBusy = record.code === DEPLOYMENT_BUSY || record.code === SESSION_CLOSED;
  const code = isBusy ? DEPLOYMENT_UNAVAILABLE : record.code;
  const isRejected = code === DEPLOYMENT_UNAVAILABLE && fold.tables.hasBehavior("backlog");
  const isThrottled = isRejected && noteRejection(fold, row, record.message, isBusy);
  if ((isRejected && record.code !== SESSION_CLOSED) || code === START_REJECTED) {
    countUnreached(fold, row);
    carryOverInterruptions(fold, row);
  }
  if (isUnreached(row) && row.cancelledInAttempt > 0) {
    // The cancellation arrived while the attempt was connecting.
    cancelCallTree(fold, row.id, "");
    return { ok: true };
  }
  failAttempt(fold, row, {
    code,
    isThrottled,
    status: 500,
    message: record.message,
    stacktrace: "",
    relatedCommandIndex: -1,
    relatedCommandName: "",
    behavior: record.pause ? ErrorBehavior.Pause : ErrorBehavior.Retry,
    retryDelayMs: record.retryDelayMs,
    counted: record.counted,
  });
  return { ok: true };
}
