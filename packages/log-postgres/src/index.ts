/** The shared log in a PostgreSQL database. */
export { openPostgresConnection, openPostgresLogStore } from "./postgres-entry-store.ts";
