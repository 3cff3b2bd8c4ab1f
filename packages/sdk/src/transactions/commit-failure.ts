/** Distinguishes a commit that the database rejected permanently from one that can be retried. */
import { TerminalError } from "../errors.ts";
import { errorText } from "../replay/failure.ts";

/**
 * SQLSTATE classes whose cause is transient or can be fixed without changing the data: connection, transaction state,
 * authorization, serialization, privileges and missing objects, resources, locks, operator intervention, system and internal
 * errors. Triggers can raise any other class.
 */
const TEMPORARY_SQLSTATE = /^(?:08|25|28|40|42|5[3578]|XX)/;
const SQLITE_CONSTRAINT = 19;

/**
 * Converts a COMMIT error into a TerminalError if a deferred constraint or trigger rejected the data. The transaction
 * function cannot catch such an error, and a retry would write the same data.
 */
export function commitFailure(name: string, error: unknown): unknown {
  const rejection = findRejection(error, 0);
  if (rejection === undefined) return error;
  const message = `the database rejected the commit of transaction ${JSON.stringify(name)}: ${errorText(rejection)}`;
  return new TerminalError(message, { code: "commit-rejected", status: 409, cause: error });
}

/**
 * Searches an error and its wrapped errors for a permanent rejection. Libraries wrap the driver's error in `cause`, or in
 * `meta.driverAdapterError` (Prisma).
 */
function findRejection(error: unknown, depth: number): unknown {
  if (typeof error !== "object" || error === null || depth > 4) return undefined;
  const { code, originalCode, severity, errcode, cause, meta } = error as Readonly<Record<string, unknown>>;
  // Only errors sent by PostgreSQL have a severity.
  const state = originalCode ?? (severity === undefined ? undefined : code);
  if (typeof state === "string" && state.length === 5 && !TEMPORARY_SQLSTATE.test(state))
    return error instanceof Error ? error : Reflect.get(error, "originalMessage");
  if (String(originalCode ?? code).startsWith("SQLITE_CONSTRAINT")) return error;
  if (typeof errcode === "number" && errcode % 256 === SQLITE_CONSTRAINT) return error;
  return findRejection(cause ?? Reflect.get(Object(meta) as object, "driverAdapterError"), depth + 1);
}
