/** Opens Kysely as `query-builders/open.ts` opens the other libraries. */
import { Kysely, MysqlDialect, PostgresDialect } from "kysely";

import { openPool } from "../../../../packages/server/src/behavior/transactions/testing/user-pool.ts";
import { adapt, adaptPostgres } from "../kysely.ts";

export async function openKysely(url: string, connections?: number) {
  const { dialect, db: pool, end } = await openPool(url, connections);
  const driver =
    dialect === "postgres" ? new PostgresDialect({ pool }) : new MysqlDialect({ pool: pool.pool });
  const kysely = new Kysely({ dialect: driver });
  // The adapter must handle the errors of the pool itself.
  const db =
    dialect === "postgres" ? adaptPostgres(kysely, pool.removeAllListeners("error")) : adapt(kysely, dialect);
  const orders = {
    insert: (tx, id) => {
      const query = tx.insertInto("orders").values({ id });
      return () => query.execute();
    },
    remove: (tx, id) => tx.deleteFrom("orders").where("id", "=", id).execute(),
    list: (tx) =>
      tx
        .selectFrom("orders")
        .select("id")
        .where("id", "in", tx.selectFrom("orders").select("id"))
        .orderBy("id")
        .execute(),
  };
  const stream = (tx, table) => tx.selectFrom(table).select("id").forUpdate().stream();
  return { dialect, db, run: db.query, stream, end, orders, driverPool: pool };
}
