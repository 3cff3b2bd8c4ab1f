/** Tells a commit that the database rejected permanently from one that can be retried. */
import { TerminalError } from "../errors.ts";
import { messageOf } from "../replay/failure.ts";

/** SQLSTATE classes: data exception, integrity constraint violation, and an exception that a PL/pgSQL trigger raised. */
const REJECTING_SQLSTATE = /^(?:22|23|P0)[0-9A-Z]{3}$/;
const SQLITE_CONSTRAINT = 19;

/**
 * Converts an error of COMMIT into the step's outcome if a deferred constraint or trigger has rejected the data. The function cannot
 * catch that error, and a retry would write the same data.
 */
export function commitFailure(name: string, error: unknown): unknown {
  const rejection = findRejection(error, 0);
  if (rejection === undefined) return error;
  const message = `the database rejected the commit of transaction ${JSON.stringify(name)}: ${messageOf(rejection)}`;
  return new TerminalError(message, { code: "commit-rejected", status: 409, cause: error });
}

/** Libraries wrap the driver's error: in `cause`, or in `meta.driverAdapterError` (Prisma). */
function findRejection(error: unknown, depth: number): unknown {
  if (typeof error !== "object" || error === null || depth > 4) return undefined;
  const { code, originalCode, errcode, cause, meta } = error as Readonly<Record<string, unknown>>;
  const text = originalCode ?? code;
  if (typeof text === "string" && (REJECTING_SQLSTATE.test(text) || text.startsWith("SQLITE_CONSTRAINT")))
    return error instanceof Error ? error : Reflect.get(error, "originalMessage");
  if (typeof errcode === "number" && errcode % 256 === SQLITE_CONSTRAINT) return error;
  return findRejection(cause ?? Reflect.get(Object(meta) as object, "driverAdapterError"), depth + 1);
}
