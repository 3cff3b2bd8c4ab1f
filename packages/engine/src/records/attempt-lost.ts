/** Ends an attempt that sent no final message. */
import { ErrorBehavior } from "@holdfast/protocol";

import type { ApplyOutcome } from "../effect.ts";
import type { AttemptLostRecord } from "../log-record.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { rejectStaleAttempt } from "../rules/core/rejections.ts";
import {
  DEPLOYMENT_BUSY_CODE,
  DEPLOYMENT_UNAVAILABLE,
  recordBreakerRejection,
  SESSION_CLOSED,
} from "../rules/deployments/circuit-breaker.ts";
import { keepInterruptionHistory } from "../rules/dispatch/interrupted-attempts.ts";
import { startAttempt } from "../rules/dispatch/next-attempt.ts";
import {
  ATTEMPT_WITHDRAWN,
  countUndeliveredAttempt,
  neverReachedHandler,
  INCOMPATIBLE_UNSENT_CODE,
} from "../rules/dispatch/undelivered-attempts.ts";
import { failAttempt } from "../rules/lifecycle/attempt-end.ts";
import { cancelCallTree } from "../rules/lifecycle/cancel-tree.ts";

export function applyAttemptLost(context: ApplyContext, record: AttemptLostRecord): ApplyOutcome {
  const known = context.tables.invocations.get(record.id);
  if (known === undefined || known.status !== "running" || known.attempt !== record.attempt) {
    return rejectStaleAttempt(record.id, record.attempt);
  }
  const row = context.tables.invocations.edit(record.id);
  const isBusy = record.code === DEPLOYMENT_BUSY_CODE || record.code === SESSION_CLOSED;
  const code = isBusy ? DEPLOYMENT_UNAVAILABLE : record.code;
  const isRejected = code === DEPLOYMENT_UNAVAILABLE && context.tables.hasBehavior("backlog");
  const isThrottled = isRejected && recordBreakerRejection(context, row, record.message, isBusy);
  const isWithdrawn = code === ATTEMPT_WITHDRAWN && context.tables.hasBehavior("withdrawnAttempts");
  if ((isRejected && record.code !== SESSION_CLOSED) || code === INCOMPATIBLE_UNSENT_CODE || isWithdrawn) {
    countUndeliveredAttempt(context, row);
    keepInterruptionHistory(context, row);
  }
  if (neverReachedHandler(row) && row.cancelledInAttempt > 0) {
    // The cancellation arrived while the attempt was connecting.
    cancelCallTree(context, row.id, "");
    return { ok: true };
  }
  if (isWithdrawn) {
    startAttempt(context, row);
    return { ok: true };
  }
  failAttempt(context, row, {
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
