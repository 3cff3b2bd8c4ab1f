/**
 * Parses URLs such as mysql://user:password@one:3306,two:3306/database?tls=verified&ca=FILE. Errors never quote a value,
 * because any part of the URL may belong to the password.
 */

import { connectTimeoutOptionMs, isDatabaseLoginOption, passwordFileOption } from "./login-options.ts";
import { isMysqlTlsOption, MYSQL_TLS_HELP, normalizeOptionName, optionValues } from "./mysql-tls-options.ts";

export {
  mysqlTlsOptions,
  mysqlTlsPaths,
  mysqlTlsWarning,
  type MysqlTlsOptions,
} from "./mysql-tls-options.ts";

type UrlParts = {
  /** At least one. An IPv6 address has no brackets. */
  readonly hosts: ReadonlyArray<{ readonly host: string; readonly port: number }>;
  readonly user: string;
  readonly password: string;
  readonly database: string;
  readonly options: URLSearchParams;
};

export type MysqlUrl = UrlParts & {
  /** Replaces the host and port. */
  readonly socket: string | undefined;
  readonly passwordFile: string | undefined;
  readonly connectTimeoutMs: number | undefined;
  readonly allowPublicKeyRetrieval: boolean | undefined;
};

export type MysqlUrlRules = {
  /** The caller's own options, in the form "name=VALUE". */
  readonly others?: readonly string[];
  /**
   * Chooses between the two syntaxes for a URL that is valid in both. Only the literal syntax preserves tabs and line breaks,
   * and resolves a repeated option without an error. Each product keeps the syntax that its released URLs were read with.
   */
  readonly prefersLiteral?: boolean;
};

export class UnknownMysqlOptionError extends Error {
  override readonly name = "UnknownMysqlOptionError";
}

const PORT = 3_306;
const PORT_MAX = 65_535;
const EXPECTED = "expected mysql://user:password@host:3306/database";
const STANDARD = /^((?:mysql|mariadb):\/\/(?:[^/?#]*@)?)([^/?#]*)(.*)$/is;
/** One host. The password ends at the last "@", so it may contain any character. */
const LITERAL =
  /^(?:mysql|mariadb):\/\/(?<user>[^:]+)(?::(?<password>.*))?@(?<host>\[[\da-f:.]+\]|[\w.-]+)(?::(?<port>\d+))?\/(?<database>[\w$%-]+)(?:\?(?<query>[^@]*))?$/is;
/** The options that the literal syntax allows more than once. */
const FIRST_VALUE_APPLIES = ["tls", "ca"];
const LAST_VALUE_APPLIES = ["password-file", "socket", "connect_timeout", "allowPublicKeyRetrieval"];
/** Options with which other clients convert values and manage connections. Holdfast and Slipway have their own rules for these. */
const IGNORED = [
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
];
const SOCKET_OPTIONS = ["socket", "socketpath", "unixsocket"];
const KEY_RETRIEVAL_OPTION = "allowpublickeyretrieval";
const LOGIN_HELP = "password-file=FILE, connect_timeout=SECONDS, socket=PATH, allowPublicKeyRetrieval=true";

/** Does not validate the TLS options. Pass `options` to `mysqlTlsOptions` for that. */
export function readMysqlUrl(
  text: string,
  { others = [], prefersLiteral = false }: MysqlUrlRules = {},
): MysqlUrl {
  const parts =
    (prefersLiteral ? splitLiteral(text) : undefined) ??
    splitStandard(text) ??
    (hasOptionBeforeHost(text) ? undefined : splitLiteral(text.trim()));
  if (parts === undefined)
    throw new Error(
      "special characters in the user name, password and options must be percent-encoded: @ is %40, / is %2F",
    );
  const { options, hosts, database } = parts;
  const [socket] = optionValues(options, SOCKET_OPTIONS);
  if (socket === "" || (socket !== undefined && hosts.length > 1))
    throw new Error('the option "socket" requires a path, and cannot be used with several hosts');
  const names = new Set(others.map((option) => option.split("=")[0]));
  const unknown = [...options.keys()].find((name) => !names.has(name) && !isCommonOption(name));
  // The name is not part of the password, because no "@" follows it.
  if (unknown !== undefined)
    throw new UnknownMysqlOptionError(
      `the option ${JSON.stringify(unknown)} is unknown; the supported options are ${[...others, LOGIN_HELP, MYSQL_TLS_HELP].join(", ")}`,
    );
  if (database === "") throw new Error(`the database name is missing; ${EXPECTED}`);
  const [keyRetrieval] = optionValues(options, [KEY_RETRIEVAL_OPTION]);
  if (keyRetrieval !== undefined && !/^(true|false)$/i.test(keyRetrieval))
    throw new Error('the option "allowPublicKeyRetrieval" must be "true" or "false"');
  return {
    ...parts,
    socket,
    passwordFile: passwordFileOption(options),
    connectTimeoutMs: connectTimeoutOptionMs(options),
    allowPublicKeyRetrieval: keyRetrieval === undefined ? undefined : keyRetrieval.toLowerCase() === "true",
  };
}

/** Returns undefined if a special character is not encoded. Part of the password could then be mistaken for the host. */
function splitStandard(text: string): UrlParts | undefined {
  const [, start = "", hosts = "", rest = ""] = STANDARD.exec(text.trim()) ?? [];
  if (/[@#]/.test(rest) || /%(?![0-9a-f]{2})/i.test(text)) return undefined;
  const options = new URLSearchParams(/\?.*/s.exec(rest)?.[0]);
  const hasSocket = optionValues(options, SOCKET_OPTIONS).length > 0;
  const urls = (hosts === "" && hasSocket ? "localhost" : hosts).split(",").map((host) => {
    const url = URL.parse(start + host + rest);
    if (url === null || host === "") throw new Error(`a host or port is invalid; ${EXPECTED}`);
    return url;
  });
  const { username = "", password = "", pathname = "" } = urls[0] ?? {};
  // The URL parser has encoded other characters, so this text is not what the user wrote.
  if ([username, password, pathname].some((part) => part.includes("%") && decoded(part) === part))
    return undefined;
  return {
    hosts: urls.map(({ hostname, port }) => ({
      host: withoutBrackets(hostname),
      port: Number(port || PORT),
    })),
    user: decoded(username),
    password: decoded(password),
    database: decoded(pathname.slice(1)),
    options,
  };
}

/** The last "@" may then belong to that option's value, and the literal syntax would mistake the rest of it for the host. */
function hasOptionBeforeHost(text: string): boolean {
  const [, query] = /\?(.*)@/s.exec(text) ?? [];
  return [...new URLSearchParams(query).keys()].some(isCommonOption);
}

function splitLiteral(text: string): UrlParts | undefined {
  const {
    user = "",
    password = "",
    host,
    port = PORT,
    database = "",
    query = "",
  } = LITERAL.exec(text)?.groups ?? {};
  if (host === undefined || Number(port) < 1 || Number(port) > PORT_MAX) return undefined;
  const options = new URLSearchParams();
  for (const [name, value] of new URLSearchParams(query)) {
    if (LAST_VALUE_APPLIES.includes(name)) options.set(name, value);
    else if (!FIRST_VALUE_APPLIES.includes(name) || !options.has(name)) options.append(name, value);
  }
  return {
    hosts: [{ host: withoutBrackets(host), port: Number(port) }],
    user: decoded(user),
    password: decoded(password),
    database: decoded(database),
    options,
  };
}

function isCommonOption(name: string): boolean {
  return (
    isMysqlTlsOption(name) ||
    isDatabaseLoginOption(name) ||
    [...IGNORED, ...SOCKET_OPTIONS, KEY_RETRIEVAL_OPTION].includes(normalizeOptionName(name))
  );
}

function withoutBrackets(host: string): string {
  return host.replaceAll(/[[\]]/g, "");
}

/** Decodes percent-encoding. Returns the text unchanged if its encoding is invalid. */
function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
