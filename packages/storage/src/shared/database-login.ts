/** The login options that the log backends have in common: the password's source, the TLS files and the connection timeout. */

import { createPrivateKey, X509Certificate } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { resolve } from "node:path";
import { createSecureContext } from "node:tls";

import { connectTimeoutOptionMs, passwordFileOption } from "@holdfast/primitives/login-options";

export { isDatabaseLoginOption } from "@holdfast/primitives/login-options";

/** Returns the password or token for a new connection. An IAM token is valid for only one host, port and user. */
export type DatabasePasswordProvider = (login: {
  readonly host: string;
  readonly port: number;
  readonly user: string;
}) => string | Promise<string>;

/** The PEM files of the certificate authorities, the client certificate and its key. */
type TlsFiles<Value> = { readonly ca?: Value; readonly cert?: Value; readonly key?: Value };

export type DatabaseLogin = {
  /** The limit for a login to one host. */
  readonly timeoutMs: number;
  /** Undefined if the URL's password applies. Always settles, and rejects only with a temporary error. */
  readonly readPassword: DatabasePasswordProvider | undefined;
  /**
   * Returns the files for a new connection. While a file is being replaced, its last valid content applies. Throws a
   * temporary error if there is none, so it never throws after it has succeeded once.
   */
  readonly readTlsFiles: () => TlsFiles<Buffer>;
  /**
   * Rewrites the message of a connection's error. It omits the internal details of OpenSSL, and says if the last valid content of a
   * TLS file is in use, because that may have expired.
   */
  readonly annotateError: (error: unknown) => void;
};

/** The minimum is also the default for several hosts, because an outage is reported only after every host has failed. */
const [TIMEOUT_MS_MIN, SINGLE_HOST_TIMEOUT_MS] = [2_000, 5_000];
/** A provider may have to request a token from another service. */
const PASSWORD_TIMEOUT_MS_MIN = 10_000;

/** `provider` takes precedence over a password file, which takes precedence over the URL's password. */
export function parseDatabaseLogin(
  options: URLSearchParams,
  hostCount: number,
  provider?: DatabasePasswordProvider,
  tlsPaths: TlsFiles<string> = {},
): DatabaseLogin {
  const timeoutMs = Math.max(
    connectTimeoutOptionMs(options) ?? (hostCount > 1 ? 0 : SINGLE_HOST_TIMEOUT_MS),
    TIMEOUT_MS_MIN,
  );
  const path = passwordFileOption(options);
  const source = provider ?? (path === undefined ? undefined : passwordFileProvider(resolve(path)));
  return {
    timeoutMs,
    readPassword: source && guardProvider(source, Math.max(timeoutMs, PASSWORD_TIMEOUT_MS_MIN)),
    ...tlsFileReader(tlsPaths),
  };
}

/** A file can be missing or empty while it is being replaced. The last password then applies. */
function passwordFileProvider(path: string): DatabasePasswordProvider {
  let last = "";
  return async () => {
    try {
      last = (await readFile(path, "utf8")).replaceAll(/^\uFEFF|[\r\n]+$/g, "") || last;
    } catch (error) {
      if (last === "") throw error;
    }
    if (last === "") throw new Error(`the file ${path} is empty`);
    return last;
  };
}

function guardProvider(provider: DatabasePasswordProvider, timeoutMs: number): DatabasePasswordProvider {
  return async ({ host, port, user }) => {
    const { promise: timeout, reject } = Promise.withResolvers<never>();
    const timer = setTimeout(() => reject(new Error(`timed out after ${timeoutMs} ms`)), timeoutMs);
    try {
      const password: unknown = await Promise.race([provider({ host, port, user }), timeout]);
      if (typeof password !== "string") throw new Error("the password function must return a string");
      return password;
    } catch (error) {
      // The cause is omitted, because an HTTP client's error can contain the credentials of its request.
      const reason = error instanceof Error ? error.message : String(error);
      throw new PasswordUnavailableError(`Cannot read the database password: ${reason}`);
    } finally {
      clearTimeout(timer);
    }
  };
}

/** The Holdfast server recognizes this error by its `name`, and retries. */
class PasswordUnavailableError extends Error {
  override readonly name = "LogUnavailableError";
}

/** The authorities are renewed independently of the client certificate, which is valid only together with its key. */
function tlsFileReader({
  ca,
  ...pair
}: TlsFiles<string>): Pick<DatabaseLogin, "readTlsFiles" | "annotateError"> {
  const groups = [new TlsFileGroup(ca === undefined ? {} : { ca }), new TlsFileGroup(pair)];
  return {
    readTlsFiles: () => groups.reduce((files, group) => ({ ...files, ...group.read() }), {}),
    annotateError(error) {
      if (!(error instanceof Error)) return;
      const { library, reason } = error as { readonly library?: unknown; readonly reason?: unknown };
      if (library !== undefined && typeof reason === "string")
        error.message = `The TLS connection failed: ${reason}`;
      for (const { problem } of groups)
        if (problem !== undefined && !error.message.includes(problem))
          error.message += `. The previous TLS files are still in use, because ${problem}`;
    },
  };
}

/** Files that are replaced together. Reads are synchronous, because the NATS client cannot wait for its options. */
class TlsFileGroup {
  /** The reason why the last `read` returned the previous content. */
  problem: string | undefined;
  readonly #paths: ReadonlyArray<readonly [keyof TlsFiles<string>, string]>;
  #last: TlsFiles<Buffer> | undefined;

  constructor(paths: TlsFiles<string>) {
    // Symbolic links stay unresolved, because Kubernetes replaces a secret by changing one.
    this.#paths = Object.entries(paths).map(([name, path]) => [name as keyof typeof paths, resolve(path)]);
  }

  read(): TlsFiles<Buffer> {
    try {
      this.#last = this.#readValid();
      this.problem = undefined;
    } catch (error) {
      const problem = `${this.#paths.map(([, path]) => path).join(" and ")} cannot be used: ${(error as Error).message}`;
      if (this.#last === undefined) throw new TlsFileError(problem);
      this.problem = problem;
    }
    return this.#last;
  }

  #readValid(): TlsFiles<Buffer> {
    const files: TlsFiles<Buffer> = Object.fromEntries(
      this.#paths.map(([name, path]) => {
        const last = this.#last?.[name];
        // A second read from a pipe would block the process.
        return [name, last !== undefined && !statSync(path).isFile() ? last : readFileSync(path)];
      }),
    );
    const { ca, cert, key } = files;
    // Without a complete earlier list, the authorities before a truncated end are the best that is known.
    const lastCa = this.#last?.ca;
    if (ca !== undefined) requireCertificates(ca, lastCa === undefined || isTruncated(lastCa));
    if (cert !== undefined && key !== undefined) requireKeyPair(cert, key);
    return files;
  }
}

/** Node accepts an empty or truncated list of certificates without an error. */
function requireCertificates(pem: Buffer, allowsTruncatedEnd = false): void {
  if (
    !/-----END [A-Z0-9 ]*CERTIFICATE-----/.test(pem.toString()) ||
    (!allowsTruncatedEnd && isTruncated(pem))
  )
    throw new Error("the certificate file is incomplete or not in PEM format");
}

function isTruncated(pem: Buffer): boolean {
  return pem.lastIndexOf("-----BEGIN") > pem.lastIndexOf("-----END");
}

function requireKeyPair(cert: Buffer, key: Buffer): void {
  requireCertificates(cert);
  if (!/-----END [A-Z ]*PRIVATE KEY-----/.test(key.toString()))
    throw new Error("the key file is incomplete or not in PEM format");
  if (!new X509Certificate(cert).checkPrivateKey(createPrivateKey(key)))
    throw new Error("the key does not match the certificate");
  // A driver would otherwise throw the remaining errors, such as a key that is too short, during its handshake.
  createSecureContext({ cert, key });
}

/** The Holdfast server recognizes this error by its `name` and retries. If the error persists, the server shows the hint. */
class TlsFileError extends Error {
  override readonly name = "LogUnavailableError";
  readonly hint = "Check the TLS files that the address names.";
}
