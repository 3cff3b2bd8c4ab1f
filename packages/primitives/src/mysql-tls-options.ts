/**
 * Parses the TLS options of a URL, in Holdfast's spelling and in those of common MySQL clients. No spelling gives less
 * protection here than in the client that it comes from.
 */

/** The `ssl` option of the driver, without the files. */
export type MysqlTlsOptions = {
  readonly rejectUnauthorized: boolean;
  readonly verifyIdentity: boolean;
};

/** "on" enables TLS, and lets another option choose the verification. */
type Mode = "on" | "verified" | "verify-ca" | "unverified" | "off";

/** Names and values are in the form that `normalizeOptionName` returns. */
const MODE_OPTIONS = ["tls", "ssl", "sslmode", "sslaccept", "usessl"];
/** A false value does not disable TLS. */
const REQUIRE_OPTION = "requiressl";
const MODES: ReadonlyArray<readonly [Mode, readonly string[]]> = [
  ["on", ["true", "1", "{}", '{"rejectunauthorized":true}']],
  ["verified", ["verified", "verifyidentity", "verifyfull", "strict"]],
  ["verify-ca", ["verifyca"]],
  ["unverified", ["unverified", "skipverify", "acceptinvalidcerts", '{"rejectunauthorized":false}']],
  ["off", ["off", "false", "0", "disable", "disabled"]],
];
/** These values of `ssl-mode` mean encryption without verification. There is no fallback to plain text. */
const ENCRYPT_ONLY = ["require", "required", "prefer", "preferred"];
const FILE_OPTIONS = {
  ca: ["ca", "sslca", "sslrootcert"],
  cert: ["cert", "sslcert"],
  key: ["key", "sslkey"],
};
const OPTIONS: ReadonlySet<string> = new Set([
  ...MODE_OPTIONS,
  REQUIRE_OPTION,
  ...Object.values(FILE_OPTIONS).flat(),
]);

export const MYSQL_TLS_HELP =
  "tls=verified, tls=verify-ca, tls=unverified, tls=off, ca=FILE, cert=FILE and key=FILE";

/** Makes `ssl-mode`, `ssl_mode` and `sslMode` equal. */
export function normalizeOptionName(text: string): string {
  return text.toLowerCase().replaceAll(/[-_\s]/g, "");
}

export function isMysqlTlsOption(name: string): boolean {
  return OPTIONS.has(normalizeOptionName(name));
}

/** Returns undefined if TLS is off, which is the default only on loopback. */
export function mysqlTlsOptions(options: URLSearchParams, isLoopback: boolean): MysqlTlsOptions | undefined {
  const { ca, cert } = parsePaths(options);
  const mode = readMode(options) ?? (isLoopback && (ca ?? cert) === undefined ? "off" : "verified");
  if (mode === "off") {
    if (cert !== undefined) throw new Error("a client certificate cannot be used with tls=off");
    return undefined;
  }
  // Public authorities issue certificates to everyone, so they prove nothing without the host name.
  if (mode === "verify-ca" && ca === undefined) throw new Error("tls=verify-ca requires ca=FILE");
  const [empty] = Object.entries(mysqlTlsPaths(options)).find(([, path]) => path === "") ?? [];
  if (empty !== undefined)
    throw new Error(`the option "${empty}" is empty; specify a file, or remove the option`);
  return {
    rejectUnauthorized: mode === "verified" || (ca !== undefined && !ignoresCa(options)),
    verifyIdentity: mode === "verified",
  };
}

/** Returns the paths of the files that a connection with TLS uses. */
export function mysqlTlsPaths(options: URLSearchParams): Partial<Record<keyof typeof FILE_OPTIONS, string>> {
  const { ca, cert, key } = parsePaths(options);
  return {
    ...(ca !== undefined && !ignoresCa(options) && { ca }),
    ...(cert !== undefined && key !== undefined && { cert, key }),
  };
}

/** Other clients verify the authority whenever they have its file. Holdfast's own spelling never does. */
function ignoresCa(options: URLSearchParams): boolean {
  return options.get("tls") === "unverified" && optionValues(options, FILE_OPTIONS.ca).length > 0;
}

export function mysqlTlsWarning(options: URLSearchParams): string | undefined {
  if (readMode(options) === "off" && parsePaths(options).ca !== undefined)
    return "The MySQL URL turns TLS off, so its ca option is ignored and the connection is not encrypted. To use that option, set tls=verified";
  if (!ignoresCa(options)) return undefined;
  return "The MySQL URL has tls=unverified, so its ca option is ignored and any certificate is accepted. To verify the certificate authority, use tls=verify-ca";
}

function readMode(options: URLSearchParams): Exclude<Mode, "on"> | undefined {
  const required = optionValues(options, [REQUIRE_OPTION]).filter((value) => parseMode(value) !== "off");
  const modes = [...optionValues(options, MODE_OPTIONS), ...required].map(parseMode);
  if (modes.length === 0) return undefined;
  const [mode = "verified", ...others] = new Set(modes.filter((each) => each !== "on"));
  if (others.length > 0 || (mode === "off" && modes.includes("on")))
    throw new Error("the TLS options contradict each other; specify only one TLS mode");
  return mode;
}

function parseMode(text: string): Mode {
  const value = normalizeOptionName(text);
  if (ENCRYPT_ONLY.includes(value)) return "unverified";
  const [mode] = MODES.find(([, spellings]) => spellings.includes(value)) ?? [];
  if (mode === undefined) throw new Error(`the TLS mode is unknown; the TLS options are ${MYSQL_TLS_HELP}`);
  return mode;
}

function parsePaths(options: URLSearchParams): Record<keyof typeof FILE_OPTIONS, string | undefined> {
  const [ca, cert, key] = Object.entries(FILE_OPTIONS).map(([name, spellings]) => {
    const [path, ...others] = new Set(optionValues(options, spellings));
    if (others.length > 0) throw new Error(`the option "${name}" is specified more than once`);
    return path;
  });
  // Prisma's `sslcert` is the certificate of the authority. A client certificate always comes with a key.
  if (options.has("sslcert") && (ca ?? key) === undefined) return { ca: cert, cert: undefined, key };
  if ((cert === undefined) !== (key === undefined))
    throw new Error("a client certificate requires both cert=FILE and key=FILE");
  return { ca, cert, key };
}

export function optionValues(options: URLSearchParams, names: readonly string[]): readonly string[] {
  return [...options].filter(([name]) => names.includes(normalizeOptionName(name))).map(([, value]) => value);
}
