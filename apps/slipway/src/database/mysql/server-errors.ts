/**
 * Distinguishes server problems from statement errors. The messages never include the host or user, because the API shows
 * them to any caller.
 */

import { asRecord } from "../../model/as-record.ts";
import { DatabaseError, dbRejectedError } from "../database-error.ts";

export const DB_READ_ONLY_REASON = "it is read-only";
export const DB_LOST_REASON = "the connection was lost";

/** Transient errors, by server error number. They resolve without a change to Slipway's settings. */
const TRANSIENT: readonly (readonly [string, readonly number[]])[] = [
  [DB_READ_ONLY_REASON, [1036, 1290, 1792, 1836, 1874]],
  ["its disk is full or failing", [3, 1021, 1026, 1030, 1114, 1598]],
  ["it has too many connections", [1037, 1040, 1041, 1135, 1203, 1226]],
  ["another program holds a lock on its tables", [1205, 1213]],
  ["it is shutting down or has closed the connection", [1053, 1152, 1317, 1927, 1969, 3024, 3169, 4031]],
  // The last four numbers come from proxies.
  ["its cluster is not accepting writes", [1047, 1180, 3098, 3100, 3101, 2003, 2006, 2013, 9001]],
];

const ACCESS_DENIED = [
  [1045, 1130, 1698, 1820, 1862, 3118, 4151],
  "The database denied access to this user.",
  'Check the user name and password, whether the user may connect from this machine, and whether TLS is required. Write "%" in a password as "%25".',
] as const;

const REJECTIONS: readonly (readonly [readonly number[], string, string])[] = [
  ACCESS_DENIED,
  [[3159], "The database accepts only TLS connections.", "Add ?tls=verified or ?ca=FILE to the URL."],
  [[1049], "The database does not exist on the server.", "To create it, run: CREATE DATABASE name"],
  [
    [1044, 1142, 1143],
    "The user lacks a required privilege, or the database does not exist.",
    "Grant SELECT, INSERT, UPDATE, DELETE, CREATE, ALTER, INDEX and REFERENCES on the database.",
  ],
];

const NETWORK: Readonly<Record<string, string>> = {
  ECONNRESET: DB_LOST_REASON,
  EPIPE: DB_LOST_REASON,
  PROTOCOL_CONNECTION_LOST: DB_LOST_REASON,
  ECONNREFUSED: "the connection was refused",
  ENOENT: "its socket does not exist",
  ENOTFOUND: "its host name was not found",
  EAI_AGAIN: "the DNS lookup for its host name failed",
  EHOSTUNREACH: "its host is unreachable",
  ENETUNREACH: "its host is unreachable",
};

export function dbUnavailableError(why: string): DatabaseError {
  return new DatabaseError("database_away", `The database is unavailable: ${why}.`);
}

/**
 * Classifies an error as a server problem. Returns undefined if the statement is at fault, in which case it fails without a
 * retry, as with SQLite.
 */
export function toDatabaseError(error: unknown): DatabaseError | undefined {
  if (error instanceof DatabaseError) return error;
  const { errno, code, fatal, message } = asRecord(error);
  const has = (numbers: readonly number[]): boolean => numbers.includes(Number(errno));
  const passing = TRANSIENT.find(([, numbers]) => has(numbers));
  if (passing !== undefined) return dbUnavailableError(passing[0]);
  const [, ...rejection] =
    REJECTIONS.find(([numbers]) => has(numbers)) ?? (isLoginRejected(error) ? ACCESS_DENIED : []);
  if (rejection.length > 0) return dbRejectedError(...(rejection as string[]));
  if (code === "PUBLIC_KEY_RETRIEVAL_NOT_ALLOWED")
    return dbRejectedError(
      "This user cannot authenticate securely without TLS.",
      "Remove tls=off from the URL, or add allowPublicKeyRetrieval=true if you trust the network.",
    );
  if (code === "MYSQL_CLEAR_PASSWORD_NOT_ENABLED")
    return dbRejectedError(
      "The database asks for this user's password in plain text.",
      "Remove tls=off from the URL.",
    );
  if (code === "AUTH_SWITCH_PLUGIN_ERROR")
    return dbRejectedError(
      "Slipway does not support this user's authentication method.",
      "Configure password authentication for the user.",
    );
  if (code === "HANDSHAKE_NO_SSL_SUPPORT")
    return dbRejectedError(
      "The database does not support TLS.",
      "Enable TLS on the database server, or add ?tls=off to the URL.",
    );
  if (isCertificateUntrusted(error)) {
    const help =
      "The certificate must match the host name. If a private CA signed it, add ?ca=FILE to the URL.";
    return dbRejectedError("The database's certificate is not trusted.", String(message), help);
  }
  if (fatal !== true) return undefined;
  return dbUnavailableError(
    typeof code === "string" ? (NETWORK[code] ?? `${DB_LOST_REASON} (${code})`) : DB_LOST_REASON,
  );
}

/** Returns true if the server or a proxy has rejected the password or token. Proxies also use their own error numbers. */
export function isLoginRejected(error: unknown): boolean {
  const { errno, sqlState } = asRecord(error);
  return errno === 1045 || errno === 1698 || sqlState === "28000";
}

export function isCertificateUntrusted(error: unknown): boolean {
  const { code, message } = asRecord(error);
  return code === "HANDSHAKE_SSL_ERROR" && /certificate|cert's/i.test(String(message));
}

export function isDdlAlreadyApplied(error: unknown): boolean {
  // The table, column, index or constraint already exists, or the object to drop does not exist.
  return [1050, 1060, 1061, 1826, 1051, 1091].includes(Number(asRecord(error)["errno"]));
}
