/**
 * Supplies secrets that can change between connections. The NATS client calls its authenticator synchronously, and closes
 * permanently if it throws. A failure is therefore an error only at startup, and later connections use the last valid secret.
 */

import { readFileSync } from "node:fs";

import type { DatabaseLogin } from "@holdfast/storage/shared";
import type { Authenticator, ConnectionOptions, TlsOptions } from "@nats-io/transport-node";

import type { NatsDriver } from "./connection.ts";
import type { ParsedNatsUrl } from "./server-address.ts";

/** The client reconnects ten times per second, which must not flood a secret manager. */
const CALL_INTERVAL_MS = 1_000;
const DEFAULT_PORT = 4222;
const LOGIN_REJECTED = new Set(["AuthorizationError", "UserAuthenticationExpiredError"]);

/** Returns the connection options, with the TLS files and the login from the credentials file, password file or password function. */
export async function withNatsLogin(driver: NatsDriver, address: ParsedNatsUrl): Promise<ConnectionOptions> {
  const { credsFile, login } = address;
  const { readPassword } = login;
  const connection = { ...address.connection, ...(address.connection.tls && { tls: tlsOptions(login) }) };
  if (credsFile !== undefined)
    return { ...connection, authenticator: credsFileAuthenticator(driver, credsFile) };
  if (readPassword === undefined) return connection;
  // With a separate password, a login without a colon is the user name instead of a token.
  const { token = "", user = token, pass: _, ...anonymous } = connection;
  const { hostname: host, port } = new URL(`nats://${[connection.servers].flat()[0]}`);
  const secret = await prefetch(async () => readPassword({ host, port: Number(port || DEFAULT_PORT), user }));
  return {
    ...anonymous,
    authenticator: () => (user === "" ? { auth_token: secret() } : { user, pass: secret() }),
  };
}

/** Makes a rejected login temporary if its secret can change. During a rotation, the secret and the server briefly disagree. */
export function classifyNatsLoginError({ credsFile, login }: ParsedNatsUrl, error: Error): Error {
  const canChange = (credsFile ?? login.readPassword) !== undefined;
  return canChange && LOGIN_REJECTED.has(error.name) ? new SecretError(error.message) : error;
}

/** The client evaluates these getters at each handshake. Its own file options would fail while a file is being replaced. */
function tlsOptions({ readTlsFiles }: DatabaseLogin): TlsOptions {
  let files: ReturnType<typeof readTlsFiles> | undefined;
  const read = (name: string): Buffer | undefined => {
    // The getters of one handshake share a read, so that the certificate matches the key.
    if (files === undefined) queueMicrotask(() => (files = undefined));
    return (files ??= readTlsFiles())[name as keyof typeof files];
  };
  const getters = Object.keys(readTlsFiles()).map(
    (name) => [name, { enumerable: true, get: () => read(name) }] as const,
  );
  return Object.defineProperties({}, Object.fromEntries(getters));
}

/** Each connection attempt reads the password for the following attempts. A read that hangs does not block later ones. */
async function prefetch(read: () => Promise<string>): Promise<() => string> {
  let value = await read();
  let calledAt = performance.now();
  return () => {
    if (performance.now() - calledAt >= CALL_INTERVAL_MS) {
      calledAt = performance.now();
      read().then(
        (result) => (value = result),
        () => undefined,
      );
    }
    return value;
  };
}

function credsFileAuthenticator(driver: NatsDriver, file: string): Authenticator {
  let current = readCreds(driver, file);
  return (nonce) => {
    try {
      current = readCreds(driver, file);
    } catch {
      // The file is probably being replaced. If the server rejects the old credentials, the client connects again.
    }
    return current(nonce);
  };
}

function readCreds(driver: NatsDriver, file: string): Authenticator {
  try {
    // The client's parser requires LF after every line, including the last one.
    const text = `${readFileSync(file, "utf8")}\n`.replaceAll(/\s*\n\s*/g, "\n");
    const authenticator = driver.credsAuthenticator(Buffer.from(text));
    // This authenticator is synchronous, and throws if it cannot parse the text.
    void authenticator();
    return authenticator;
  } catch (error) {
    const { syscall, message } = error as NodeJS.ErrnoException;
    throw new SecretError(
      syscall === undefined ? `${file} does not contain a NATS user JWT and its seed` : message,
    );
  }
}

/** The Holdfast server recognizes this error by its `name` and retries. If the error persists, the server shows the hint. */
class SecretError extends Error {
  override readonly name = "LogUnavailableError";
  readonly hint = "Check the password, token or credentials file.";
}
