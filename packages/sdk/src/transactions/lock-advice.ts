/** Explains a lock timeout. A database keeps the locks of a client that vanished without closing its connection, by default for hours. */
import { isError } from "../errors.ts";

/** MySQL's ER_LOCK_WAIT_TIMEOUT, and PostgreSQL's lock_not_available. */
const LOCK_TIMEOUT_CODES: ReadonlySet<string> = new Set(["1205", "55P03"]);

/** Libraries wrap the driver's error in `cause`, or in `meta.driverAdapterError` (Prisma). */
function isLockTimeout(error: unknown, depth: number): boolean {
  if (typeof error !== "object" || error === null || depth > 4) return false;
  const { code, errno, originalCode, cause, meta } = error as Readonly<Record<string, unknown>>;
  return (
    LOCK_TIMEOUT_CODES.has(String(originalCode ?? errno ?? code)) ||
    isLockTimeout(cause ?? Reflect.get(Object(meta) as object, "driverAdapterError"), depth + 1)
  );
}

/**
 * Returns a copy of a lock timeout with advice in its message, and any other error unchanged. The copy has the same class and
 * fields, because adapters and the retry policy depend on them.
 */
export function withLockAdvice(name: string, error: unknown): unknown {
  if (!isError(error) || !isLockTimeout(error, 0)) return error;
  const advised = new Error(
    `cannot lock the ticket of transaction ${JSON.stringify(name)}: ${error.message}. If this persists, the session of a lost ` +
      "handler may hold the lock. End that session, and limit idle sessions with wait_timeout in MySQL or " +
      "idle_in_transaction_session_timeout in PostgreSQL",
  );
  const { message: _message, stack: _stack, ...fields } = Object.getOwnPropertyDescriptors(error);
  Object.setPrototypeOf(advised, Reflect.getPrototypeOf(error));
  return Object.defineProperties(advised, fields);
}
