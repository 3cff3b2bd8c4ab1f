/** Keeps a handler from succeeding if that would lose the outcome of an operation that it never awaited, and reports abandoned ones. */
import { truncateText } from "@holdfast/protocol";

import { UnawaitedOperationError } from "../errors.ts";
import { warnOnce } from "./development-warnings.ts";
import { describeOperation, type DurableOp, type DurableOpKind } from "./durable-operations.ts";
import { errorString, type LogContext } from "./error-conversion.ts";
import type { DurableOperationTable } from "./operation-table.ts";

/** Operations that must either finish or be awaited before the handler returns. */
const MUST_BE_AWAITED: ReadonlySet<DurableOpKind> = new Set([
  "run",
  "sleep",
  "call",
  "promise",
  "signal",
  "waitFor",
  "attach",
]);

/** Leaves room for the advice where a message is truncated. */
const FAILURE_LENGTH_MAX = 120;

export const AWAIT_BRANCH =
  "Await the async function that contains it. Instead of forEach(async …), use for … of or await Promise.all(items.map(…)).";
export const ABANDONED_BRANCH: string = `was still running when the handler returned, so its branch was abandoned. ${AWAIT_BRANCH} If a Promise.all has failed, use Promise.allSettled.`;

/** Call when the handler succeeds. This only warns, because a best-effort branch that nothing awaits looks the same. */
export function warnOfAbandonedWork(
  attempt: LogContext & { readonly nativeRaces: { mayHaveLost(operation: DurableOp): boolean } },
  operations: DurableOperationTable,
): void {
  for (const operation of operations.awaited()) {
    const isWork = operation.kind === "run" || operation.kind === "call";
    if (isWork && !attempt.nativeRaces.mayHaveLost(operation))
      return warnOnce(attempt, "abandoned", `${describeOperation(operation)} ${ABANDONED_BRANCH}`);
  }
}

export function findUnawaited(
  operations: DurableOperationTable,
  includesFailed: boolean,
): DurableOp | undefined {
  return (
    (includesFailed ? operations.findIgnoredFailure() : undefined) ??
    operations
      .unsettled()
      .find(({ kind, promise, isPaused }) => MUST_BE_AWAITED.has(kind) && !isPaused && !promise.awaited)
  );
}

export function describeFailure(failure: unknown): string {
  return truncateText(errorString(failure), FAILURE_LENGTH_MAX);
}

export function unawaitedOperationError(operation: DurableOp, invocationId: string): UnawaitedOperationError {
  const what = describeOperation(operation);
  // Code that awaits the failure cannot replay the commands that followed it, not even to undo them.
  if (operation.isSettled)
    return new UnawaitedOperationError(
      `the handler returned, but ${what} had failed and was never awaited (${describeFailure(operation.failure)}). ` +
        `First end this invocation and run its undo steps: holdfast invocations cancel ${invocationId}. ` +
        "Then add `await`, which this invocation may be unable to replay. " +
        "To ignore the failure instead, append .catch(() => {}) without `await`, and resume on that code.",
    );
  const fix =
    operation.kind === "call" ? "add `await`, or use ctx.send if you do not need the result" : "add `await`";
  return new UnawaitedOperationError(
    `the handler returned while ${what} was still running and had never been awaited: ${fix}. ` +
      `If later operations have run, the corrected code cannot replay them, so first run: holdfast invocations cancel ${invocationId}`,
  );
}
