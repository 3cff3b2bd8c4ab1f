/**
 * Parses addresses such as mysql://user:password@one:3306,two:3306/database?tls=verified&ca=FILE. Errors never quote the
 * address, because any part of it may belong to the password.
 */

import { SetupError } from "./errors.ts";
import {
  isMysqlTlsOption,
  normalizeOptionName,
  mysqlTlsOptions,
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
};

export type ParsedMysqlUrl = { readonly servers: readonly MysqlServer[]; readonly options: URLSearchParams };

const PARTS = /^([a-z]+:\/\/(?:[^/?#]*@)?)([^/?#]*)(.*)$/is;
const PORT = 3_306;
/** Options with which other clients convert values and manage connections. Holdfast has its own timeouts and retries. */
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
  "connecttimeout",
  "reconnect",
  "autoreconnect",
]);
const LOOPBACK = /^(localhost|::1|127(\.\d{1,3}){3})$/;

/** `others` lists the options that the caller supports in addition to the TLS options, in the form "name=VALUE". */
export function parseMysqlUrl(text: string, others: readonly string[] = []): ParsedMysqlUrl {
  const [, login = "", hosts = "", rest = ""] = PARTS.exec(text.trim()) ?? [];
  // Without this check, part of the password could be parsed as the host, which is then resolved and shown in errors.
  if (/[@#]/.test(rest) || /%(?![0-9a-f]{2})/i.test(text))
    throw new Error(
      "special characters in the user name and password must be percent-encoded: @ is %40, / is %2F",
    );
  const urls = hosts.split(",").map((host) => {
    const url = URL.parse(login + host + rest);
    if (url === null || host === "")
      throw new Error("a host or port is invalid; expected mysql://user:password@host:3306/database");
    return url;
  });
  const options = urls[0]?.searchParams ?? new URLSearchParams();
  const names = new Set(others.map((option) => option.split("=")[0]));
  const unknown = [...options.keys()].find(
    (name) => !names.has(name) && !isMysqlTlsOption(name) && !IGNORED.has(normalizeOptionName(name)),
  );
  // The name is not part of the password, because no "@" follows it.
  if (unknown !== undefined)
    throw new SetupError(
      `the option ${JSON.stringify(unknown)} is unknown; the supported options are ${[...others, MYSQL_TLS_HELP].join(", ")}`,
      "Correct the option, or remove it from the address.",
    );
  return { servers: urls.map(parseServer), options };
}

function parseServer(url: URL): MysqlServer {
  const [user = "", password = "", database = ""] = [url.username, url.password, url.pathname.slice(1)].map(
    decodeURIComponent,
  );
  if (database === "")
    throw new Error("the database name is missing; expected mysql://user:password@host:3306/database");
  const host = url.hostname.replaceAll(/[[\]]/g, "");
  const ssl = mysqlTlsOptions(url.searchParams, LOOPBACK.test(host));
  return {
    host,
    port: Number(url.port || PORT),
    user,
    password,
    database,
    // Allow this only on loopback. Without TLS, MySQL 8 sends a key for encrypting the password, and a man-in-the-middle
    // could substitute another key.
    allowPublicKeyRetrieval: LOOPBACK.test(host),
    ...(ssl && { ssl }),
  };
}
