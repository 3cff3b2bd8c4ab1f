/** Turns a MySQL URL into the driver's options for each of its servers. */

import {
  mysqlTlsOptions,
  mysqlTlsPaths,
  readMysqlUrl,
  UnknownMysqlOptionError,
  type MysqlTlsOptions,
  type MysqlUrl,
} from "@holdfast/primitives/mysql-url";
import {
  type DatabaseLogin,
  type DatabasePasswordProvider,
  parseDatabaseLogin,
} from "@holdfast/storage/shared";

import { SetupError } from "./errors.ts";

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

const LOOPBACK = /^(localhost|::1|127(\.\d{1,3}){3})$/;

/** `others` lists the options that the caller supports in addition to the login and TLS options, in the form "name=VALUE". */
export function parseMysqlUrl(
  text: string,
  others: readonly string[] = [],
  password?: DatabasePasswordProvider,
): ParsedMysqlUrl {
  const url = readUrl(text, others);
  const { hosts, options, socket } = url;
  const login = parseDatabaseLogin(options, hosts.length, password, mysqlTlsPaths(options));
  const servers = hosts.map(({ host, port }): MysqlServer => {
    const isLocal = socket !== undefined || LOOPBACK.test(host);
    const ssl = mysqlTlsOptions(options, isLocal);
    return {
      host,
      port,
      user: url.user,
      password: url.password,
      database: url.database,
      // Without TLS, MySQL 8 sends a key for encrypting the password, and a man-in-the-middle could substitute another key.
      allowPublicKeyRetrieval: url.allowPublicKeyRetrieval ?? isLocal,
      isProtected: isLocal || ssl !== undefined,
      login,
      ...(socket === undefined ? {} : { socketPath: socket }),
      ...(ssl && { ssl }),
    };
  });
  return { servers, options };
}

function readUrl(text: string, others: readonly string[]): MysqlUrl {
  try {
    return readMysqlUrl(text, { others });
  } catch (error) {
    if (!(error instanceof UnknownMysqlOptionError)) throw error;
    throw new SetupError(error.message, "Correct the option, or remove it from the address.");
  }
}
