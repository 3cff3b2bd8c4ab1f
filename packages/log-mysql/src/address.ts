/**
 * Parses addresses such as mysql://user:password@one:3306,two:3306/database?tls=verified&ca=FILE. Errors never quote the
 * address, because any part of it may belong to the password.
 */

import {
  type DatabaseLogin,
  type DatabasePasswordProvider,
  isDatabaseLoginOption,
  parseDatabaseLogin,
} from "@holdfast/storage/shared";

import { SetupError } from "./errors.ts";
import {
  isMysqlTlsOption,
  normalizeOptionName,
  optionValues,
  mysqlTlsOptions,
  mysqlTlsPaths,
  MYSQL_TLS_HELP,
  type MysqlTlsOptions,
} from "./tls-options.ts";

/** One database server, with the options of the driver. */
export type MysqlServer = {
  readonly host: string;
  readonly port: number;
  readonly user: string;
  readonly password: string;
  readonly database: string;
  readonly allowPublicKeyRetrieval: boolean;
  readonly ssl?: MysqlTlsOptions;
  /** Replaces the host and port. */
  readonly socketPath?: string;
  /** True if the connection uses TLS or stays on this machine. */
  readonly isProtected: boolean;
  readonly login: DatabaseLogin;
};

export type ParsedMysqlUrl = { readonly servers: readonly MysqlServer[]; readonly options: URLSearchParams };

const PARTS = /^([a-z]+:\/\/(?:[^/?#]*@)?)([^/?#]*)(.*)$/is;
const PORT = 3_306;
/** Options with which other clients convert values and manage connections. Holdfast has its own rules for these. */
const IGNORED: ReadonlySet<string> = new Set([
  "parsetime",
  "loc",
  "timezone",
  "servertimezone",
  "charset",
  "collation",
  "interpolateparams",
  "connectionlimit",
  "pooltimeout",
  "allowcleartextpasswords",
  "reconnect",
  "autoreconnect",
]);
const SOCKET_OPTIONS = ["socket", "socketpath", "unixsocket"];
const KEY_RETRIEVAL_OPTION = "allowpublickeyretrieval";
const LOGIN_HELP = "password-file=FILE, connect_timeout=SECONDS, socket=PATH, allowPublicKeyRetrieval=true";
const LOOPBACK = /^(localhost|::1|127(\.\d{1,3}){3})$/;

/** `others` lists the options that the caller supports in addition to the login and TLS options, in the form "name=VALUE". */
export function parseMysqlUrl(
  text: string,
  others: readonly string[] = [],
  password?: DatabasePasswordProvider,
): ParsedMysqlUrl {
  const [, start = "", hosts = "", rest = ""] = PARTS.exec(text.trim()) ?? [];
  // Without this check, part of the password could be parsed as the host, which is then resolved and shown in errors.
  if (/[@#]/.test(rest) || /%(?![0-9a-f]{2})/i.test(text))
    throw new Error(
      "special characters in the user name and password must be percent-encoded: @ is %40, / is %2F",
    );
  const options = new URLSearchParams(/\?.*/s.exec(rest)?.[0]);
  const [socketPath] = optionValues(options, SOCKET_OPTIONS);
  if (socketPath === "" || (socketPath !== undefined && hosts.includes(",")))
    throw new Error('the option "socket" requires a path, and cannot be used with several hosts');
  const urls = (hosts === "" && socketPath !== undefined ? "localhost" : hosts).split(",").map((host) => {
    const url = URL.parse(start + host + rest);
    if (url === null || host === "")
      throw new Error("a host or port is invalid; expected mysql://user:password@host:3306/database");
    return url;
  });
  const names = new Set(others.map((option) => option.split("=")[0]));
  const unknown = [...options.keys()].find((name) => !names.has(name) && !isCommonOption(name));
  // The name is not part of the password, because no "@" follows it.
  if (unknown !== undefined)
    throw new SetupError(
      `the option ${JSON.stringify(unknown)} is unknown; the supported options are ${[...others, LOGIN_HELP, MYSQL_TLS_HELP].join(", ")}`,
      "Correct the option, or remove it from the address.",
    );
  const login = parseDatabaseLogin(options, urls.length, password, mysqlTlsPaths(options));
  return { servers: urls.map((url) => parseServer(url, login, socketPath)), options };
}

function isCommonOption(name: string): boolean {
  return (
    isMysqlTlsOption(name) ||
    isDatabaseLoginOption(name) ||
    [...IGNORED, ...SOCKET_OPTIONS, KEY_RETRIEVAL_OPTION].includes(normalizeOptionName(name))
  );
}

function parseServer(url: URL, login: DatabaseLogin, socketPath: string | undefined): MysqlServer {
  const [user = "", password = "", database = ""] = [url.username, url.password, url.pathname.slice(1)].map(
    decodeURIComponent,
  );
  if (database === "")
    throw new Error("the database name is missing; expected mysql://user:password@host:3306/database");
  const host = url.hostname.replaceAll(/[[\]]/g, "");
  const isLocal = socketPath !== undefined || LOOPBACK.test(host);
  const ssl = mysqlTlsOptions(url.searchParams, isLocal);
  const [keyRetrieval = String(isLocal)] = optionValues(url.searchParams, [KEY_RETRIEVAL_OPTION]);
  if (!/^(true|false)$/i.test(keyRetrieval))
    throw new Error('the option "allowPublicKeyRetrieval" must be "true" or "false"');
  return {
    host,
    port: Number(url.port || PORT),
    user,
    password,
    database,
    // Without TLS, MySQL 8 sends a key for encrypting the password, and a man-in-the-middle could substitute another key.
    allowPublicKeyRetrieval: keyRetrieval.toLowerCase() === "true",
    isProtected: isLocal || ssl !== undefined,
    login,
    ...(socketPath === undefined ? {} : { socketPath }),
    ...(ssl && { ssl }),
  };
}
