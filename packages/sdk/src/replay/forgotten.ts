/** Finds an operation that a handler started but never awaited. */
import { UnawaitedOperationError } from "../errors.ts";
import { describeOperation, type Operation, type OperationKind } from "./operations.ts";

/**
 * Operations that must either finish or be awaited before the handler returns. Otherwise their outcome would be lost, and an
 * `await` is probably missing.
 */
const MUST_BE_AWAITED: ReadonlySet<OperationKind> = new Set([
  "run",
  "sleep",
  "call",
  "promise",
  "signal",
  "waitFor",
  "attach",
]);

export function findUnawaited(unsettled: readonly Operation[]): Operation | undefined {
  return unsettled.find(
    ({ kind, promise, isPaused }) => MUST_BE_AWAITED.has(kind) && !isPaused && !promise.awaited,
  );
}

export function throwIfUnawaited(forgotten: Operation | undefined): void {
  if (forgotten === undefined) return;
  const what = describeOperation(forgotten);
  const instead =
    forgotten.kind === "call" ? "add `await`, or use ctx.send if you do not need the result" : "add `await`";
  throw new UnawaitedOperationError(
    `the handler returned while ${what} was still running and had never been awaited: ${instead}.`,
  );
}
