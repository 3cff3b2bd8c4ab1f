/** The address of a MySQL database, with the files that its URL names. */

import { createPrivateKey, X509Certificate } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { resolve } from "node:path";
import { createSecureContext } from "node:tls";

import {
  mysqlTlsOptions,
  mysqlTlsPaths,
  mysqlTlsWarning,
  readMysqlUrl,
} from "@holdfast/primitives/mysql-url";

type KeyPair = { readonly cert: string; readonly key: string };

export interface MysqlAddress {
  readonly host: string;
  readonly port: number;
  readonly user: string;
  /** The password at startup. New connections use `currentMysqlPassword`. */
  readonly password: string;
  /** An absolute path. */
  readonly passwordFile?: string;
  readonly database: string;
  /** The TLS mode. With "verified", the server's certificate must match the host. "verify-ca" checks only its authority. */
  readonly tls: "verified" | "verify-ca" | "unverified" | "off";
  /** PEM certificates to trust instead of the default certificate authorities, at startup. New connections use `currentMysqlCa`. */
  readonly ca?: string;
  /** The absolute path from which `ca` was read. */
  readonly caFile?: string;
  /** The absolute paths of the client certificate and its key. */
  readonly clientFiles?: KeyPair;
  /** Their content at startup. New connections use `currentMysqlKeyPair`. */
  readonly keyPair?: KeyPair;
  /** The absolute path of a Unix socket, which replaces the host and port. */
  readonly socket?: string;
  readonly connectTimeoutS?: number;
  readonly allowPublicKeyRetrieval?: boolean;
  /** Set if an option of the URL has no effect. */
  readonly warning?: string;
}

const LOOPBACK = /^(localhost|127\.\d+\.\d+\.\d+|::1)$/i;
/** The password that each address last read from its file. */
const lastPasswords = new WeakMap<MysqlAddress, string>();
/** The authorities that each address last read from its file. */
const lastAuthorities = new WeakMap<MysqlAddress, string>();
/** The valid key pair that each address last read from its files. */
const lastKeyPairs = new WeakMap<MysqlAddress, KeyPair>();

/** Parses a MySQL URL. File paths are relative to `folder`. Error messages complete the sentence "--database …". */
export function parseSlipwayMysqlUrl(text: string, folder: string): MysqlAddress {
  try {
    return readAddress(text, folder);
  } catch (error) {
    throw new Error(`has an invalid URL: ${(error as Error).message}`, { cause: error });
  }
}

function readAddress(text: string, folder: string): MysqlAddress {
  const url = readMysqlUrl(text, { prefersLiteral: true });
  const {
    hosts: [server, ...others],
    user,
    database,
    connectTimeoutMs,
    allowPublicKeyRetrieval,
  } = url;
  // The host identifies the database, for example to tell a restored copy from its original.
  if (server === undefined || others.length > 0)
    throw new Error("Slipway needs a single host; use the address of a proxy or of the cluster's writer");
  const passwordFile = url.passwordFile === undefined ? undefined : resolve(folder, url.passwordFile);
  const socket = url.socket === undefined ? {} : { socket: resolve(folder, url.socket) };
  const warning = mysqlTlsWarning(url.options);
  return {
    ...(warning !== undefined && { warning }),
    ...server,
    ...socket,
    user,
    database,
    password:
      passwordFile === undefined ? url.password : trimPassword(readOptionFile("password-file", passwordFile)),
    ...(passwordFile !== undefined && { passwordFile }),
    ...(connectTimeoutMs !== undefined && { connectTimeoutS: connectTimeoutMs / 1_000 }),
    ...(allowPublicKeyRetrieval !== undefined && { allowPublicKeyRetrieval }),
    ...readTls(url.options, isLocalMysql({ ...server, ...socket }), folder),
  };
}

function readTls(
  options: URLSearchParams,
  isLocal: boolean,
  folder: string,
): Pick<MysqlAddress, "tls" | "ca" | "caFile" | "clientFiles" | "keyPair"> {
  const ssl = mysqlTlsOptions(options, isLocal);
  if (ssl === undefined) return { tls: "off" };
  const paths = mysqlTlsPaths(options);
  const [caFile, cert, key] = [paths.ca, paths.cert, paths.key].map((path) => path && resolve(folder, path));
  const authorities = caFile === undefined ? undefined : { caFile, ca: readOptionFile("ca", caFile) };
  if (authorities?.ca.includes("-----BEGIN CERTIFICATE-----") === false)
    throw new Error('the "ca" file contains no PEM certificate');
  const tls = ssl.verifyIdentity ? "verified" : ssl.rejectUnauthorized ? "verify-ca" : "unverified";
  if (cert === undefined || key === undefined) return { tls, ...authorities };
  const keyPair = { cert: readOptionFile("cert", cert), key: readOptionFile("key", key) };
  if (!isValidKeyPair(keyPair))
    throw new Error('the "cert" and "key" files are not a PEM certificate and its key');
  return { tls, ...authorities, clientFiles: { cert, key }, keyPair };
}

/** Reads the client certificate and its key again. While they are being replaced, the last valid pair applies. */
export function currentMysqlKeyPair(address: MysqlAddress): KeyPair | undefined {
  if (address.clientFiles === undefined) return undefined;
  const pair = { cert: rereadFile(address.clientFiles.cert), key: rereadFile(address.clientFiles.key) };
  if (isValidKeyPair(pair)) lastKeyPairs.set(address, pair);
  return lastKeyPairs.get(address) ?? address.keyPair;
}

function isValidKeyPair(pair: KeyPair): boolean {
  try {
    createSecureContext(pair);
    return new X509Certificate(pair.cert).checkPrivateKey(createPrivateKey(pair.key));
  } catch {
    return false;
  }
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
  const { tls, caFile, clientFiles, socket, connectTimeoutS, allowPublicKeyRetrieval } = address;
  const user = [address.user, currentMysqlPassword(address)].map(encodeURIComponent).join(":");
  const options = new URLSearchParams({ tls });
  const optional = {
    ca: caFile,
    ...clientFiles,
    socket,
    connect_timeout: connectTimeoutS,
    allowPublicKeyRetrieval,
  };
  for (const [name, value] of Object.entries(optional))
    if (value !== undefined) options.set(name, String(value));
  return `${formatMysqlAddress({ ...address, user, database: encodeURIComponent(address.database) })}?${options.toString()}`;
}

function readOptionFile(option: string, path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    throw new Error(`the "${option}" file cannot be read`);
  }
}
