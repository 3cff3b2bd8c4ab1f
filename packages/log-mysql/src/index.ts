/** The shared log in a MySQL or MariaDB database. The outbox uses the same addresses and sessions. */
export { parseMysqlUrl } from "./address.ts";
export { openMysqlLogStore } from "./mysql-entry-store.ts";
export { loadMysqlDriver, openMysqlSession, type MysqlRawSession } from "./session.ts";
export { mysqlTlsWarning } from "@holdfast/primitives/mysql-url";
