/**
 * Parses `mysql://USER:PASSWORD@HOST:PORT/NAME?OPTIONS`. Error messages never quote the input, because any part of it may
 * belong to the password.
 */

import { readFileSync, statSync } from "node:fs";
import { resolve } from "node:path";

export interface MysqlAddress {
  readonly host: string;
  readonly port: number;
  readonly user: string;
  /** The password at startup. New connections use `currentMysqlPassword`. */
  readonly password: string;
  /** An absolute path. */
  readonly passwordFile?: string;
  readonly database: string;
  /** The TLS mode. With "verified", the server's certificate must match the host. */
  readonly tls: (typeof TLS_MODES)[number];
  /** PEM certificates to trust instead of the default certificate authorities, at startup. New connections use `currentMysqlCa`. */
  readonly ca?: string;
  /** The absolute path from which `ca` was read. */
  readonly caFile?: string;
  /** The absolute path of a Unix socket, which replaces the host and port. */
  readonly socket?: string;
  readonly connectTimeoutS?: number;
  readonly allowPublicKeyRetrieval?: boolean;
}

const TLS_MODES = ["verified", "unverified", "off"] as const;
const OPTIONS = ["tls", "ca", "password-file", "socket", "connect_timeout", "allowPublicKeyRetrieval"];
const PORT = 3_306;
const PORT_MAX = 65_535;
/** The password ends at the last "@", so it may contain any character. */
const FORM =
  /^(?:mysql|mariadb):\/\/(?<user>[^:]+)(?::(?<password>.*))?@(?<host>\[[\da-f:.]+\]|[\w.-]+)(?::(?<port>\d+))?\/(?<database>[\w$%-]+)(?:\?(?<query>[^@]*))?$/is;
const LOOPBACK = /^(localhost|127\.\d+\.\d+\.\d+|::1)$/i;
/** The password that each address last read from its file. */
const lastPasswords = new WeakMap<MysqlAddress, string>();
/** The authorities that each address last read from its file. */
const lastAuthorities = new WeakMap<MysqlAddress, string>();

/** Parses a MySQL URL. File paths are relative to `folder`. Error messages complete the sentence "--database …". */
export function parseSlipwayMysqlUrl(text: string, folder: string): MysqlAddress {
  const parts = FORM.exec(text)?.groups ?? {};
  const { user = "", password = "", database = "", query = "" } = parts;
  const host = parts["host"]?.replace(/^\[|\]$/g, "");
  const port = Number(parts["port"] ?? PORT);
  if (host === undefined || port < 1 || port > PORT_MAX)
    throw new Error("must have the form mysql://USER:PASSWORD@HOST:3306/NAME");
  const options = new URLSearchParams(query);
  if ([...options.keys()].some((name) => !OPTIONS.includes(name)))
    throw new Error(`has an unknown option. Valid options: ${OPTIONS.join(", ")}`);
  const file = (option: string): string | undefined => readOptionFile(option, options.get(option), folder);
  const [ca, secret] = [file("ca"), file("password-file")];
  const login = parseLoginOptions(options, folder);
  const requested =
    options.get("tls") ?? (isLocalMysql({ host, ...login }) && ca === undefined ? "off" : "verified");
  const tls = TLS_MODES.find((mode) => mode === requested);
  if (tls === undefined)
    throw new Error(`has an invalid "tls" option. Valid values: ${TLS_MODES.join(", ")}`);
  if (ca !== undefined && tls !== "verified")
    throw new Error('has a "ca" option, which requires tls=verified');
  if (ca?.includes("-----BEGIN CERTIFICATE-----") === false)
    throw new Error('has a "ca" file that contains no PEM certificate');
  if (secret !== undefined && password !== "") throw new Error('has both a password and a "password-file"');
  return {
    host,
    port,
    user: decoded(user),
    password: secret === undefined ? decoded(password) : trimPassword(secret),
    ...login,
    database: decoded(database),
    tls,
    ...(ca === undefined ? {} : { ca, caFile: resolve(folder, options.get("ca") ?? "") }),
  };
}

function parseLoginOptions(
  options: URLSearchParams,
  folder: string,
): Pick<MysqlAddress, "passwordFile" | "socket" | "connectTimeoutS" | "allowPublicKeyRetrieval"> {
  const {
    "password-file": file,
    socket,
    connect_timeout: timeout,
    allowPublicKeyRetrieval: retrieval,
  } = Object.fromEntries(options);
  if (socket === "") throw new Error('has a "socket" option without a path');
  if (timeout !== undefined && !/^[1-9]\d{0,3}$/.test(timeout))
    throw new Error('has an invalid "connect_timeout" option. Valid values: 1 to 9999 seconds');
  if (![undefined, "true", "false"].includes(retrieval))
    throw new Error('has an invalid "allowPublicKeyRetrieval" option. Valid values: true, false');
  return {
    ...(file === undefined ? {} : { passwordFile: resolve(folder, file) }),
    ...(socket === undefined ? {} : { socket: resolve(folder, socket) }),
    ...(timeout === undefined ? {} : { connectTimeoutS: Number(timeout) }),
    ...(retrieval === undefined ? {} : { allowPublicKeyRetrieval: retrieval === "true" }),
  };
}

/** Reads the password file again. While the file is missing or empty, the last password applies. */
export function currentMysqlPassword(address: MysqlAddress): string {
  const password = address.passwordFile === undefined ? "" : trimPassword(rereadFile(address.passwordFile));
  if (password !== "") lastPasswords.set(address, password);
  return lastPasswords.get(address) ?? address.password;
}

/** Reads the file of the authorities again. While the file is missing or incomplete, its last complete content applies. */
export function currentMysqlCa(address: MysqlAddress): {
  readonly ca: string | undefined;
  readonly isStale: boolean;
} {
  if (address.caFile === undefined) return { ca: address.ca, isStale: false };
  const text = rereadFile(address.caFile);
  const isComplete =
    text.lastIndexOf("-----END CERTIFICATE-----") > text.lastIndexOf("-----BEGIN CERTIFICATE-----");
  if (isComplete) lastAuthorities.set(address, text);
  return { ca: lastAuthorities.get(address) ?? address.ca, isStale: !isComplete };
}

function rereadFile(path: string): string {
  try {
    // A second read from a pipe would block the process.
    return statSync(path).isFile() ? readFileSync(path, "utf8") : "";
  } catch {
    return "";
  }
}

function trimPassword(text: string): string {
  return text.replaceAll(/^\uFEFF|\r?\n$/g, "");
}

export function isLocalMysql({ host, socket }: Pick<MysqlAddress, "host" | "socket">): boolean {
  return socket !== undefined || LOOPBACK.test(host);
}

/** Formats the address without the password and options. */
export function formatMysqlAddress({ user, host, port, database }: MysqlAddress): string {
  return `mysql://${user}@${host.includes(":") ? `[${host}]` : host}:${port}/${database}`;
}

/** Returns the address as the engine expects it for a shared log. The result contains the password. */
export function toSharedLogUrl(address: MysqlAddress): string {
  const { tls, caFile, socket, connectTimeoutS, allowPublicKeyRetrieval } = address;
  const user = [address.user, currentMysqlPassword(address)].map(encodeURIComponent).join(":");
  const options = new URLSearchParams({ tls });
  const optional = { ca: caFile, socket, connect_timeout: connectTimeoutS, allowPublicKeyRetrieval };
  for (const [name, value] of Object.entries(optional))
    if (value !== undefined) options.set(name, String(value));
  return `${formatMysqlAddress({ ...address, user, database: encodeURIComponent(address.database) })}?${options.toString()}`;
}

/** Decodes percent-encoding. Returns the text unchanged if its encoding is invalid. */
function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

function readOptionFile(option: string, path: string | null, folder: string): string | undefined {
  try {
    return path === null ? undefined : readFileSync(resolve(folder, path), "utf8");
  } catch {
    throw new Error(`has a "${option}" file that cannot be read`);
  }
}
