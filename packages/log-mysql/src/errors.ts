/** The errors of the database, and the error for a temporary failure. */

/** The error numbers that MySQL and MariaDB have in common. */
export const [DISK_FULL, NULL_VALUE, DUPLICATE_KEY, TABLE_FULL, LOCK_TIMEOUT] = [
  1021, 1048, 1062, 1114, 1205,
];

export const [TABLE_ACCESS_DENIED, NO_SUCH_TABLE] = [1142, 1146];
/** Vitess uses this number for most of its own errors, including a missing primary. */
export const MYSQL_UNKNOWN_ERRNO = 1105;

/** A server sends the second number if the user's authentication plugin has no password of its own. */
const ACCESS_DENIED: ReadonlySet<number> = new Set([1045, 1698]);

const TEMPORARY: ReadonlySet<number> = new Set(
  Object.values({
    tooManyConnections: [1040, 1203],
    shutdown: [1053],
    lockConflict: [LOCK_TIMEOUT, 1213],
    readOnly: [1290, 1836, 1874],
    interrupted: [1317, 1927],
    groupChange: [3100, 3101, 3796, 3797, 3798],
    proxyWithoutServer: [MYSQL_UNKNOWN_ERRNO, 2002, 2003, 2006, 2013, 3168],
  }).flat(),
);

/** A problem that an operator must fix. The Holdfast server recognizes this error by its `name`, and shows the hint. */
export class SetupError extends Error {
  override readonly name = "LogSetupError";
  readonly hint: string;

  constructor(message: string, hint: string) {
    super(message);
    this.hint = hint;
  }
}

/** A failure that may be temporary. The Holdfast server recognizes this error by its `name`, and retries. */
export class UnavailableError extends Error {
  override readonly name = "LogUnavailableError";
}

/** Returns the error number of a rejected statement, or undefined if the database did not respond. */
export function mysqlErrno(error: unknown): number | undefined {
  const { errno, sqlState } = Object(error) as { readonly errno?: unknown; readonly sqlState?: unknown };
  return typeof errno === "number" && sqlState !== undefined ? errno : undefined;
}

/** Returns true if the server or a proxy has rejected the password or token. Proxies also use their own error numbers. */
export function isMysqlLoginRejected(error: unknown): boolean {
  const { sqlState } = Object(error) as { readonly sqlState?: unknown };
  return sqlState === "28000" || ACCESS_DENIED.has(mysqlErrno(error) ?? 0);
}

export function isTemporaryMysqlError(error: unknown): boolean {
  return TEMPORARY.has(mysqlErrno(error) ?? 0);
}
