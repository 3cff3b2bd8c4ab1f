/** Writes a line to the server log for each failed attempt and each failed step. */

import { formatDuration, maskMessageValues } from "@holdfast/protocol";

import { type ServerLog, truncateForLog } from "../../base/index.ts";
import type { AttemptFailure, FailureListener } from "../../runtime/index.ts";

const HOW_TO_SERVE =
  "Export it from the file that holdfast dev runs, or register its deployment: holdfast deployments register <url>";

export function attemptFailureLogger(log: ServerLog): FailureListener {
  return {
    write(failure) {
      const { invocation, attempt, by, code, step, executions, nextTryMs } = failure;
      const { id, target } = invocation;
      const { service, handler, key } = target;
      const address = key === "" ? `${service}/${handler}` : `${service}/${truncateForLog(key)}/${handler}`;
      const reason = truncateForLog(failure.message);
      const hint = code === "service-not-found" ? `. ${HOW_TO_SERVE}` : "";
      log.write(
        nextTryMs === undefined ? "error" : "warn",
        executions === undefined ? "attempt-failed" : "step-failed",
        `[${address} ${id}] ${describeFailure(failure, reason)}: ${reason}${hint}; ${describeNextStep(failure)}`,
        {
          invocation: id,
          service,
          handler,
          ...(key === "" ? {} : { key }),
          attempt,
          ...(step === "" ? {} : { step }),
          ...(executions === undefined ? {} : { executions }),
          error: code,
          by,
          reason,
          status: invocation.status,
          nextTryMs,
        },
        // Group by deployment. While a handler process is down, all of its invocations fail for the same reason.
        by === "connection"
          ? `connection ${invocation.deployment}`
          : `${service}/${handler} ${code} ${maskMessageValues(`${step} ${reason}`)}`,
      );
    },
  };
}

function describeFailure({ attempt, step, executions }: AttemptFailure, reason: string): string {
  const name = JSON.stringify(truncateForLog(step));
  if (executions !== undefined) return `step ${name} failed on execution ${executions}`;
  // Messages from Holdfast's SDK already start with the step name.
  return `attempt ${attempt} failed${step === "" || reason.includes(name) ? "" : ` in step ${name}`}`;
}

function describeNextStep({ invocation: { id, status }, nextTryMs }: AttemptFailure): string {
  if (nextTryMs !== undefined)
    return nextTryMs <= 0 ? "retrying immediately" : `retrying in ${formatDuration(nextTryMs, 1)}`;
  return status === "paused"
    ? `paused. To resume, run: holdfast invocations resume ${id}`
    : "the invocation will not be retried";
}
