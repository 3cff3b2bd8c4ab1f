/** Loads the driver, and opens a session with one database server. */

import { connect, type Socket } from "node:net";

import type { Connection, ConnectionOptions } from "mysql2/promise";

import type { MysqlServer } from "./address.ts";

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

export function openMysqlSession(
  driver: MysqlDriver,
  { port, ...server }: MysqlServer,
  options: ConnectionOptions,
): MysqlRawSession {
  const { host } = server;
  const socket = connect({ host, port, noDelay: true, keepAlive: true, keepAliveInitialDelay: KEEPALIVE_MS });
  // Node verifies the certificate against `_host`. Without it, Node would use "localhost" if the host is an IP address.
  Object.assign(socket, { _host: host });
  // After an error, the next statement fails and reports the reason.
  socket.on("error", () => undefined);
  const connection = driver
    .createConnection({ ...server, ...options, stream: socket, rowsAsArray: true })
    .then((opened) => opened.on("error", () => undefined));
  return { connection, socket };
}
