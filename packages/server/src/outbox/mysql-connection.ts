/** The connection to an outbox in MySQL or MariaDB: mysql://user:password@host:3306/database?tls=verified&ca=FILE */

import type { Session } from "@holdfast/log-mysql";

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
  const { loadDriver, openSession, parseAddress, tlsWarning } = await import("@holdfast/log-mysql");
  const { servers, options } = parseAddress(url);
  const [server, ...others] = servers;
  if (server === undefined || others.length > 0) throw new Error("a MySQL outbox must have exactly one host");
  const driver = await loadDriver();
  let session: Session | undefined;
  let isClosed = false;
  const drop = (): void => {
    session?.socket.destroy();
    session = undefined;
  };
  return {
    warning: tlsWarning(options),
    async query(sql: string): Promise<unknown[][]> {
      if (isClosed) throw new Error("The connection is closed");
      try {
        session ??= openSession(driver, server, { connectTimeout: timeout, multipleStatements: true });
        const [results] = await (await session.connection).query({ sql: inTransaction(sql), timeout });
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
