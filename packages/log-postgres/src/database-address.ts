/**
 * Reads addresses such as postgres://user:password@one:5432,two:5432/database?schema=name. PostgreSQL's own programs take several
 * hosts, of which one can be written to; the driver takes one at a time.
 */

import { readFileSync } from "node:fs";
import { getCACertificates, type ConnectionOptions } from "node:tls";

import { closestName } from "@holdfast/protocol";

export type DatabaseAddress = {
  /** One for each host. */
  readonly urls: readonly string[];
  /** What the log's tables are in, so that several logs can share a database. */
  readonly schema: string;
  /** For `sslrootcert=system`, which the driver takes for the name of a file. It reads all other options itself. */
  readonly tls?: ConnectionOptions;
};

const PARTS = /^(postgres(?:ql)?:\/\/)([^@/]*@)?([^/?]*)([^?]*)(?:\?(.*))?$/i;
const DEFAULT_SCHEMA = "holdfast";
/**
 * Misspelt, one of these would have no effect: the log of another cluster would be used, or the connection would not be protected.
 * Others are left to the driver, because providers add their own.
 */
const DECISIVE = ["schema", "sslmode", "sslrootcert"];
const SCHEMA = /^[a-z_][a-z0-9_]{0,62}$/;

/** Throws an error that says what is wrong, without the password. */
export function readAddress(text: string): DatabaseAddress {
  const [, scheme = "", user = "", hosts = "", path = "", query = ""] = PARTS.exec(text.trim()) ?? [];
  if (scheme === "")
    throw new Error("An address of PostgreSQL looks like postgres://user:password@host:5432/database");
  // Else a part of the password would be taken for the host, which is looked up and shown.
  if (/[?#]/.test(user) || /[@#]/.test(hosts + path))
    throw new Error(
      "Special characters of the user and the password have to be percent-encoded: @ is %40, / is %2F",
    );
  const options = new URLSearchParams(query);
  for (const name of options.keys()) {
    const meant = closestName(name, DECISIVE);
    if (meant !== undefined && meant !== name)
      throw new Error(`An address of PostgreSQL has no option "${name}". Did you mean "${meant}"?`);
  }
  const schema = options.get("schema") ?? DEFAULT_SCHEMA;
  if (!SCHEMA.test(schema))
    throw new Error(`"${schema}" cannot be the schema: use small letters, digits and underscores`);
  for (const ours of ["schema", "target_session_attrs"]) options.delete(ours);
  const trust = options.get("sslrootcert") === "system" ? { tls: takeSystemTls(options) } : {};
  const rest = options.size === 0 ? "" : `?${options}`;
  return { schema, urls: hosts.split(",").map((host) => `${scheme}${user}${host}${path}${rest}`), ...trust };
}

/** Trusts the authorities of this machine and of Node. Removes the options that would make the driver ignore the result. */
function takeSystemTls(options: URLSearchParams): ConnectionOptions {
  const mode = options.get("sslmode");
  if (mode === "disable" || mode === "no-verify")
    throw new Error(`sslrootcert=system has no effect with sslmode=${mode}: write sslmode=verify-full`);
  const [cert, key] = [options.get("sslcert"), options.get("sslkey")];
  for (const name of ["ssl", "sslmode", "sslrootcert", "sslcert", "sslkey"]) options.delete(name);
  return {
    ca: [...getCACertificates("system"), ...getCACertificates("default")],
    ...(cert === null ? {} : { cert: readFileSync(cert) }),
    ...(key === null ? {} : { key: readFileSync(key) }),
  };
}
