/**
 * Parses addresses such as postgres://user:password@one:5432,two:5432/database?schema=name. As with PostgreSQL's own
 * clients, an address can list several hosts, of which one is writable. The driver accepts only one host, so the address is
 * split into one URL per host.
 */

import { closestName } from "@holdfast/protocol";
import {
  APPEND_TIMEOUT_OPTIONS,
  type DatabaseLogin,
  type DatabasePasswordProvider,
  parseAppendTimeout,
  parseDatabaseLogin,
} from "@holdfast/storage/shared";

import { parsePostgresTls, POSTGRES_TLS_OPTIONS, type PostgresTls } from "./tls-options.ts";

export type ParsedPostgresUrl = {
  /** One URL for each host. */
  readonly urls: readonly string[];
  /** The schema of the log's tables, which lets several logs share a database. */
  readonly schema: string;
  /** If this is set, `urls` have no TLS options. */
  readonly tls?: PostgresTls["tls"];
  /** The driver's option of the same name, which `urls` cannot have together with `tls`. */
  readonly sslnegotiation?: string;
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
  const [tls, sslnegotiation] = [parsePostgresTls(options)?.tls, options.get("sslnegotiation")];
  if (tls !== undefined) for (const name of POSTGRES_TLS_OPTIONS) options.delete(name);
  const rest = options.size === 0 ? "" : `?${options}`;
  return {
    schema,
    urls: hosts.split(",").map((host) => `${scheme}${user}${host}${path}${rest}`),
    ...(tls !== undefined && { tls, ...(sslnegotiation !== null && { sslnegotiation }) }),
    ...(appendTimeoutMs !== undefined && { appendTimeoutMs }),
  };
}

export function parsePostgresLogin(text: string, password?: DatabasePasswordProvider): DatabaseLogin {
  const [hosts = "", , query] = PARTS.exec(text.trim())?.slice(3) ?? [];
  const options = new URLSearchParams(query);
  return parseDatabaseLogin(options, hosts.split(",").length, password, parsePostgresTls(options)?.paths);
}
