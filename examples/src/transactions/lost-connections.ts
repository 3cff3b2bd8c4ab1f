// Used by the PostgreSQL adapters for Kysely and Drizzle.

import type { Pool } from "pg";

const ignore = (): void => {}; // The running or next statement fails, and the pool replaces the connection.

export function handleLostConnections(pool: Pool): void {
  pool.on("error", ignore);
  pool.on("acquire", (client) => client.off("error", ignore).on("error", ignore));
}
