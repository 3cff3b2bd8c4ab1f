/** Loads the driver, and opens a session with one database server. */

import { Socket } from "node:net";

import type { Connection, ConnectionOptions } from "mysql2/promise";

import type { MysqlServer } from "./address.ts";
import { KEY_RETRIEVAL_ADVICE, mysqlAuthPlugins } from "./auth-plugins.ts";
import { type SetupError, UnavailableError } from "./errors.ts";
import { withTimeout } from "./timeout.ts";

export type MysqlDriver = Pick<typeof import("mysql2/promise"), "createConnection">;

export type MysqlRawSession = {
  /** Resolves after the login. Its rows are arrays. */
  readonly connection: Promise<Connection>;
  /** Destroy the socket to end the session. The driver only half-closes it, and a frozen server would never close its side. */
  readonly socket: Socket;
};

/** Runs a statement without parameters, and returns its rows. */
export type RunSql = (sql: string) => Promise<ReadonlyArray<readonly unknown[]>>;

/** The idle time after which the operating system probes a connection, which also keeps it open in a firewall. */
const KEEPALIVE_MS = 10_000;

/** Rejects with the code ERR_MODULE_NOT_FOUND if the driver is not installed. */
export async function loadMysqlDriver(): Promise<MysqlDriver> {
  // Keep the import inside `try`. Otherwise bundlers fail on every program that uses `Holdfast.open` without this optional
  // driver.
  try {
    return (await import("mysql2/promise")).default;
  } catch (cause) {
    throw Object.assign(new Error("Cannot load the mysql2 package", { cause }), {
      code: "ERR_MODULE_NOT_FOUND",
    });
  }
}

/** The login is limited by the longer of the URL's timeout and `options.connectTimeout`. */
export function openMysqlSession(
  driver: MysqlDriver,
  server: MysqlServer,
  options: ConnectionOptions,
): MysqlRawSession {
  // After an error, the next statement fails and reports the reason.
  const socket = new Socket().on("error", () => undefined);
  return { connection: logIn(driver, server, options, socket), socket };
}

async function logIn(
  driver: MysqlDriver,
  server: MysqlServer,
  options: ConnectionOptions,
  socket: Socket,
): Promise<Connection> {
  const { host, port, user, database, socketPath, login } = server;
  // Read the secrets before connecting, because MySQL blocks a host that abandons too many handshakes.
  const password = (await login.readPassword?.({ host, port, user })) ?? server.password;
  const ssl = server.ssl && { ...server.ssl, ...login.readTlsFiles() };
  if (socket.destroyed) throw new UnavailableError("The connection to MySQL is closed");
  if (socketPath === undefined) socket.connect({ host, port }).setNoDelay().setKeepAlive(true, KEEPALIVE_MS);
  else socket.connect({ path: socketPath });
  // Node verifies the certificate against `_host`. Without it, Node would use "localhost" if the host is an IP address.
  Object.assign(socket, { _host: host });
  let rejection: SetupError | undefined;
  const settings: ConnectionOptions = {
    ...options,
    host,
    user,
    password,
    database,
    ...(socketPath !== undefined && { socketPath }),
    ...(ssl && { ssl }),
    authPlugins: mysqlAuthPlugins(server, password, (error) => (rejection = error)),
    connectTimeout: 0,
    stream: socket,
    rowsAsArray: true,
  };
  // Newer drivers need this option, and older ones print a warning for each enumerable option that they do not know.
  Object.defineProperty(settings, "allowPublicKeyRetrieval", { value: server.allowPublicKeyRetrieval });
  const timeoutMs = Math.max(login.timeoutMs, options.connectTimeout ?? 0);
  const connection = await withTimeout(
    timeoutMs,
    driver.createConnection(settings),
    `The login to MySQL timed out after ${timeoutMs} ms (connect_timeout)`,
  ).catch((error: NodeJS.ErrnoException) => {
    login.annotateError(error);
    // The socket file does not exist while the server or its proxy restarts.
    if (error.code === "ENOENT") throw new UnavailableError(error.message, { cause: error });
    throw rejection ?? error;
  });
  return connection.on("error", () => undefined);
}

/** Returns a warning if the login succeeded only because MySQL has cached an earlier one. */
export async function cachedLoginWarning(server: MysqlServer, query: RunSql): Promise<string | undefined> {
  if (server.isProtected || server.allowPublicKeyRetrieval) return undefined;
  if (server.password === "" && server.login.readPassword === undefined) return undefined;
  // Proxies may not support this statement.
  const [definition] = await query("SHOW CREATE USER CURRENT_USER()").catch(() => []);
  if (!String(definition).includes("IDENTIFIED WITH 'caching_sha2_password'")) return undefined;
  return `With tls=off, this user's login will fail after MySQL restarts or the password changes. ${KEY_RETRIEVAL_ADVICE}`;
}
