/** Parses addresses such as nats://user:password@one:4222,two:4222/NAME?replicas=3. */

import { resolve } from "node:path";

import {
  APPEND_TIMEOUT_OPTIONS,
  type DatabaseLogin,
  type DatabasePasswordProvider,
  isDatabaseLoginOption,
  parseAppendTimeout,
  parseDatabaseLogin,
} from "@holdfast/storage/shared";
import type { ConnectionOptions } from "@nats-io/transport-node";

export type ParsedNatsUrl = {
  readonly connection: ConnectionOptions;
  /** The name of the log, which lets several logs share the same servers. */
  readonly name: string;
  /** The number of replicas of a new log. Defaults to 3 in a cluster and 1 on a single server. */
  readonly replicas: number | undefined;
  /** The storage limit for the entries of a new log, in bytes. -1 means no limit. */
  readonly bytesMax: number;
  /** The storage limit for the checkpoints and large entries of a new log, in bytes. */
  readonly filesBytesMax?: number;
  readonly appendTimeoutMs?: number;
  readonly credsFile?: string;
  readonly login: DatabaseLogin;
  /** Allows servers that are known to lose entries, for tests. */
  readonly allowOldServers: boolean;
};

const PARTS = /^(nats|tls):\/\/(?:([^@/]*)@)?([^@/?]+)(?:\/([^?]*))?(?:\?(.*))?$/i;
const DEFAULT_NAME = "holdfast";
const NAME = /^[A-Za-z0-9_-]{1,64}$/;
const HOSTS = /^(?:(?:\[[^\]]+\]|[^:,]+)(?::\d+)?(?:,|$))+$/;
const TLS_FILES = ["ca", "cert", "key"];
const OPTIONS = [
  "replicas",
  "bytes-max",
  "files-bytes-max",
  "allow-old-servers",
  ...TLS_FILES,
  "creds",
  "password-file",
  "connect-timeout",
  ...APPEND_TIMEOUT_OPTIONS,
];

/** Parses an address. Errors describe the problem without revealing the password. */
export function parseNatsUrl(text: string, password?: DatabasePasswordProvider): ParsedNatsUrl {
  const [, scheme = "", login, hosts = "", path = "", query = ""] = PARTS.exec(text.trim()) ?? [];
  // Reject malformed addresses early. Otherwise part of the password could be parsed as a host or log name, and then be
  // looked up or displayed.
  if (!HOSTS.test(hosts) || /@/.test(path + query.replaceAll(/=[^&]*/g, ""))) throw malformedError();
  const name = path === "" ? DEFAULT_NAME : path;
  if (!NAME.test(name)) throw new Error(`Invalid log name "${name}": use only letters, digits, "-" and "_"`);
  const options = new URLSearchParams(query);
  const unknown = [...options.keys()].find(
    (option) => !OPTIONS.includes(option) && !isDatabaseLoginOption(option),
  );
  if (unknown !== undefined)
    throw new Error(`Unknown option "${unknown}" in the NATS URL. Valid options: ${OPTIONS.join(", ")}`);
  const tlsPaths = Object.fromEntries(
    TLS_FILES.map((option) => [option, options.get(option) ?? ""] as const).filter(([, file]) => file !== ""),
  );
  const servers = hosts.split(",");
  const credsFile = options.get("creds");
  const secrets = parseDatabaseLogin(options, servers.length, password, tlsPaths);
  const { readPassword, timeoutMs } = secrets;
  if (credsFile !== null && (login ?? readPassword) !== undefined)
    throw new Error('Option "creds" in the NATS URL cannot be combined with a user, password or token');
  // The default for a database is too long, because even a single NATS server can advertise others to fail over to.
  const hasTimeout = [...options.keys()].some(
    (option) => isDatabaseLoginOption(option) && /timeout$/i.test(option),
  );
  const appendTimeoutMs = parseAppendTimeout(options);
  const filesBytesMax = numberOption(options, "files-bytes-max");
  return {
    connection: {
      servers,
      ...(hasTimeout && { timeout: timeoutMs }),
      ...parseLogin(login),
      // Require TLS if the address asks for it. Otherwise the connection is encrypted only if the server offers TLS.
      ...(scheme.toLowerCase() === "tls" || TLS_FILES.some((option) => options.has(option))
        ? { tls: {} }
        : {}),
    },
    name,
    replicas: numberOption(options, "replicas"),
    bytesMax: numberOption(options, "bytes-max") ?? -1,
    ...(filesBytesMax !== undefined && { filesBytesMax }),
    ...(appendTimeoutMs !== undefined && { appendTimeoutMs }),
    ...(credsFile !== null && { credsFile: resolve(credsFile) }),
    login: secrets,
    allowOldServers: options.has("allow-old-servers"),
  };
}

function parseLogin(login: string | undefined): ConnectionOptions {
  if (login === undefined) return {};
  const colon = login.indexOf(":");
  if (colon < 0) return { token: decoded(login) };
  return { user: decoded(login.slice(0, colon)), pass: decoded(login.slice(colon + 1)) };
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    throw malformedError();
  }
}

function malformedError(): Error {
  return new Error(
    "The NATS URL must have the form nats://user:password@host:4222/NAME. Special characters in the user name and password must be " +
      "percent-encoded: @ is %40, / is %2F, % is %25",
  );
}

function numberOption(options: URLSearchParams, name: string): number | undefined {
  const text = options.get(name);
  if (text === null) return undefined;
  const value = Number(text);
  if (!Number.isSafeInteger(value) || value < 1)
    throw new Error(`Option "${name}" in the NATS URL must be a positive integer, not "${text}"`);
  return value;
}
