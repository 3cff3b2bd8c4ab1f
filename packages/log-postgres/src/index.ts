/** The shared log in a PostgreSQL database. */
export { openPostgresConnection, openPostgresEntries } from "./postgres-entry-store.ts";
