/** The errors of the database, and the error for a temporary failure. */

/** The error numbers that MySQL and MariaDB have in common. */
export const [DISK_FULL, NULL_VALUE, DUPLICATE_KEY, TABLE_FULL, LOCK_TIMEOUT] = [
  1021, 1048, 1062, 1114, 1205,
];

/** Too many connections, a shutdown, a lock timeout, a deadlock, a read-only server, and an interrupted statement or session. */
const TEMPORARY: ReadonlySet<number> = new Set([1040, 1203, 1053, LOCK_TIMEOUT, 1213, 1290, 1317, 1927]);

/** A failure that may be temporary. The Holdfast server recognizes this error by its `name`, and retries. */
export class UnavailableError extends Error {
  override readonly name = "LogUnavailableError";
}

/** Returns the error number of a rejected statement, or undefined if the database did not respond. */
export function numberOf(error: unknown): number | undefined {
  const { errno, sqlState } = Object(error) as { readonly errno?: unknown; readonly sqlState?: unknown };
  return typeof errno === "number" && sqlState !== undefined ? errno : undefined;
}

export function isTemporary(error: unknown): boolean {
  return TEMPORARY.has(numberOf(error) ?? 0);
}
