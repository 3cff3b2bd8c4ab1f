/** The connection to an outbox in MySQL or MariaDB: mysql://user:password@host:3306/database?tls=verified&ca=FILE */

import { readFileSync } from "node:fs";
import { connect, type Socket } from "node:net";

import type { Connection, ConnectionOptions } from "mysql2/promise";

import { isLoopbackAddress } from "../http/access.ts";

/**
 * Wraps a statement in its own transaction, which is sent in one packet. The SQL changes no session variables, because a
 * proxy may hand the session to another program next. READ COMMITTED avoids gap locks, which would block the application's
 * inserts.
 */
function inTransaction(sql: string): string {
  // With sql_safe_updates, the server rejects a write whose plan it considers too broad. MariaDB reads the first comment,
  // and MySQL reads the second.
  const statement = sql.replace(
    /^(UPDATE|DELETE) /,
    "/*M! SET STATEMENT sql_safe_updates = 0 FOR */ $1 /*+ SET_VAR(sql_safe_updates = OFF) */ ",
  );
  return `SET TRANSACTION ISOLATION LEVEL READ COMMITTED; START TRANSACTION; ${statement}; COMMIT AND NO CHAIN`;
}

/** Rejects if the address is invalid. The error explains the problem and does not include the password. */
export async function mysqlConnection(url: string, timeout: number) {
  const { host, port, ...options } = readAddress(url);
  const { createConnection } = await loadDriver();
  let socket: Socket | undefined;
  let opened: Promise<Connection> | undefined;
  let isClosed = false;
  // Manage the socket here, because the driver only half-closes it and a frozen server would never close its side.
  const drop = (): void => {
    socket?.destroy();
    opened = undefined;
  };
  const open = async (): Promise<Connection> => {
    // Node verifies the certificate against `_host`. Without it, Node would use "localhost" if the host is an IP address.
    socket = Object.assign(connect({ host, port, noDelay: true }), { _host: host });
    // After a socket error, the next statement fails and reports the reason.
    socket.on("error", () => undefined);
    const connection = await createConnection({
      ...options,
      host,
      stream: socket,
      connectTimeout: timeout,
      rowsAsArray: true,
      multipleStatements: true,
    });
    connection.on("error", () => undefined);
    return connection;
  };
  return {
    async query(sql: string): Promise<unknown[][]> {
      if (isClosed) throw new Error("The connection is closed");
      try {
        const [results] = await (await (opened ??= open())).query({ sql: inTransaction(sql), timeout });
        const rows = (results as unknown[]).at(-2);
        return Array.isArray(rows) ? (rows as unknown[][]) : [];
      } catch (error) {
        // Closing the connection also rolls back the transaction.
        drop();
        throw error;
      }
    },
    async close(): Promise<void> {
      isClosed = true;
      drop();
    },
  };
}

function readAddress(text: string): ConnectionOptions & { readonly host: string; readonly port: number } {
  const url = URL.parse(text);
  // Without this check, part of the password could be parsed as the host, which is then resolved and shown in errors.
  if (
    url === null ||
    url.hash !== "" ||
    `${url.pathname}${url.search}`.includes("@") ||
    /%(?![0-9a-f]{2})/i.test(text)
  )
    throw new Error(
      "special characters in the user name and password must be percent-encoded: @ is %40, / is %2F",
    );
  const [user = "", password = "", database = ""] = [url.username, url.password, url.pathname.slice(1)].map(
    decodeURIComponent,
  );
  if (database === "")
    throw new Error("the database name is missing; expected mysql://user:password@host:3306/database");
  const host = url.hostname.replaceAll(/[[\]]/g, "");
  const ca = url.searchParams.get("ca");
  const tls = url.searchParams.get("tls") ?? (isLoopbackAddress(host) && ca === null ? "off" : "verified");
  const hasOthers = [...url.searchParams.keys()].some((name) => name !== "tls" && name !== "ca");
  if (hasOthers || !["verified", "unverified", "off"].includes(tls))
    throw new Error("the supported options are tls=verified, tls=unverified, tls=off and ca=FILE");
  const isVerified = tls === "verified";
  const ssl = {
    rejectUnauthorized: isVerified,
    verifyIdentity: isVerified,
    ...(ca === null ? {} : { ca: readFileSync(ca) }),
  };
  return {
    host,
    port: Number(url.port || 3306),
    user,
    password,
    database,
    // Allow this only on loopback. Without TLS, MySQL 8 sends a key for encrypting the password, and a man-in-the-middle
    // could substitute another key.
    allowPublicKeyRetrieval: isLoopbackAddress(host),
    ...(tls === "off" ? {} : { ssl }),
  };
}

async function loadDriver(): Promise<Pick<typeof import("mysql2/promise"), "createConnection">> {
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
