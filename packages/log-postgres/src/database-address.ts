/**
 * Parses addresses such as postgres://user:password@one:5432,two:5432/database?schema=name. As with PostgreSQL's own
 * clients, an address can list several hosts, of which one is writable. The driver accepts only one host, so the address is
 * split into one URL per host.
 */

import { readFileSync } from "node:fs";
import { getCACertificates, type ConnectionOptions } from "node:tls";

import { closestName } from "@holdfast/protocol";
import {
  APPEND_TIMEOUT_OPTIONS,
  type DatabaseLogin,
  type DatabasePasswordProvider,
  parseAppendTimeout,
  parseDatabaseLogin,
} from "@holdfast/storage/shared";

export type ParsedPostgresUrl = {
  /** One URL for each host. */
  readonly urls: readonly string[];
  /** The schema of the log's tables, which lets several logs share a database. */
  readonly schema: string;
  /** Set for `sslrootcert=system`, which the driver would treat as a file name. The driver handles all other options itself. */
  readonly tls?: ConnectionOptions;
  readonly appendTimeoutMs?: number;
};

const PARTS = /^(postgres(?:ql)?:\/\/)([^@/]*@)?([^/?]*)([^?]*)(?:\?(.*))?$/i;
const DEFAULT_SCHEMA = "holdfast";
/**
 * The options that are checked for typos. Ignoring a misspelled one could select another cluster's log or leave the
 * connection unprotected. Other options are passed to the driver unchecked, because hosting providers add their own.
 */
const DECISIVE = ["schema", "sslmode", "sslrootcert"];
/** With more edits, the timeout options of other programs would count as typos of `append_timeout`. */
const TIMEOUT_EDITS_MAX = 2;
const SCHEMA = /^[a-z_][a-z0-9_]{0,62}$/;

/** Parses an address. Errors describe the problem without revealing the password. */
export function parsePostgresUrl(text: string, suffix = ""): ParsedPostgresUrl {
  const [, scheme = "", user = "", hosts = "", path = "", query = ""] = PARTS.exec(text.trim()) ?? [];
  if (scheme === "")
    throw new Error("The PostgreSQL URL must have the form postgres://user:password@host:5432/database");
  // Reject unescaped special characters. Otherwise part of the password would be parsed as the host name, and then be looked
  // up and displayed.
  if (/[?#]/.test(user) || /[@#]/.test(hosts + path))
    throw new Error(
      "Special characters in the user name and password must be percent-encoded: @ is %40, / is %2F",
    );
  const options = new URLSearchParams(query);
  for (const name of options.keys()) {
    const meant = closestName(name, DECISIVE) ?? closestName(name, APPEND_TIMEOUT_OPTIONS, TIMEOUT_EDITS_MAX);
    if (meant !== undefined && meant !== name)
      throw new Error(`Unknown option "${name}" in the PostgreSQL URL. Did you mean "${meant}"?`);
  }
  const schema = (options.get("schema") ?? DEFAULT_SCHEMA) + suffix;
  if (!SCHEMA.test(schema))
    throw new Error(
      `Invalid schema name "${schema}": use only lowercase letters, digits and underscores, and at most 63 of them`,
    );
  const appendTimeoutMs = parseAppendTimeout(options);
  for (const ours of ["schema", "target_session_attrs", ...APPEND_TIMEOUT_OPTIONS]) options.delete(ours);
  const trust = options.get("sslrootcert") === "system" ? { tls: takeSystemTls(options) } : {};
  const rest = options.size === 0 ? "" : `?${options}`;
  return {
    schema,
    urls: hosts.split(",").map((host) => `${scheme}${user}${host}${path}${rest}`),
    ...trust,
    ...(appendTimeoutMs !== undefined && { appendTimeoutMs }),
  };
}

export function parsePostgresLogin(text: string, password?: DatabasePasswordProvider): DatabaseLogin {
  const [hosts = "", , query] = PARTS.exec(text.trim())?.slice(3) ?? [];
  return parseDatabaseLogin(new URLSearchParams(query), hosts.split(",").length, password);
}

/**
 * Returns TLS options that trust the system's and Node's certificate authorities. Removes the URL parameters that would make
 * the driver ignore the returned options.
 */
function takeSystemTls(options: URLSearchParams): ConnectionOptions {
  const mode = options.get("sslmode");
  if (mode === "disable" || mode === "no-verify")
    throw new Error(`sslrootcert=system has no effect with sslmode=${mode}: use sslmode=verify-full`);
  const [cert, key] = [options.get("sslcert"), options.get("sslkey")];
  for (const name of ["ssl", "sslmode", "sslrootcert", "sslcert", "sslkey"]) options.delete(name);
  return {
    ca: [...getCACertificates("system"), ...getCACertificates("default")],
    ...(cert === null ? {} : { cert: readFileSync(cert) }),
    ...(key === null ? {} : { key: readFileSync(key) }),
  };
}
