/** The shared log in a MySQL or MariaDB database. The outbox uses the same addresses and sessions. */
export { parseAddress } from "./address.ts";
export { openMysqlEntries } from "./mysql-entry-store.ts";
export { loadDriver, openSession, type Session } from "./session.ts";
export { tlsWarning } from "./tls-options.ts";
