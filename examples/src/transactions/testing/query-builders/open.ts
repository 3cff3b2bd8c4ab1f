/**
 * Opens each query builder as `openPool` opens a pool. `orders` uses the builder's own API on the table of that name. A library is
 * imported when it is used, because the test installs it first.
 */
import { openPool } from "../../../../../packages/server/src/behavior/transactions/testing/user-pool.ts";

export { openKysely } from "../open-kysely.ts";

export async function openDrizzle(url: string, connections?: number) {
  const { dialect, db: pool, end } = await openPool(url, connections);
  const isPostgres = dialect === "postgres";
  const { eq, inArray } = await import("drizzle-orm");
  const { pgTable, mysqlTable, text } = await import(
    isPostgres ? "drizzle-orm/pg-core" : "drizzle-orm/mysql-core"
  );
  const { adaptMysql, adaptPostgres } = await import("./drizzle.ts");
  const table = (pgTable ?? mysqlTable)("orders", { id: text(), item: text() });
  const schema = { orders: table };
  // The adapter must handle the errors of the pool itself.
  const db = isPostgres
    ? adaptPostgres(pool.removeAllListeners("error"), { schema })
    : adaptMysql((await import("drizzle-orm/mysql2")).drizzle(pool, { schema, mode: "default" }));
  const orders = {
    insert: (tx, id) => {
      const query = tx.insert(table).values({ id });
      return () => query;
    },
    remove: (tx, id) => tx.delete(table).where(eq(table.id, id)),
    list(tx) {
      const all = tx.select({ id: table.id }).from(table).as("everything");
      const where = inArray(table.id, tx.select({ id: all.id }).from(all));
      return tx.query.orders.findMany({ columns: { id: true }, where, orderBy: table.id });
    },
    nest: (tx, work) => tx.transaction(work),
  };
  const stream = (tx, name) =>
    tx
      .select()
      .from(mysqlTable(name, { id: text() }))
      .for("update")
      .iterator();
  return {
    dialect,
    db,
    run: async (sql, tx?) => await db.query(sql, tx),
    stream,
    end,
    orders,
    driverPool: pool,
  };
}

export async function openPrisma(url: string, connections = 10) {
  const dialect = url.startsWith("mysql:") ? "mysql" : "postgres";
  const { adaptPrisma } = await import("./prisma.ts");
  const { PrismaClient } = await import(`./dist/${dialect === "mysql" ? "mysql" : "postgresql"}/client.ts`);
  const adapter =
    dialect === "mysql"
      ? new (await import("@prisma/adapter-mariadb")).PrismaMariaDb(
          `${url}?connectionLimit=${connections}&allowPublicKeyRetrieval=true`,
        )
      : new (await import("@prisma/adapter-pg")).PrismaPg({ connectionString: url, max: connections });
  const prisma = new PrismaClient({ adapter });
  const db = adaptPrisma(prisma, dialect);
  const orders = {
    insert: (tx, id) => {
      const query = tx.orders.create({ data: { id } });
      return () => query;
    },
    remove: (tx, id) => tx.orders.delete({ where: { id } }),
    list: (tx) => tx.orders.findMany({ select: { id: true }, orderBy: { id: "asc" } }),
  };
  return {
    dialect,
    db,
    run: async (sql, tx?) => await db.query(sql, tx),
    end: () => prisma.$disconnect(),
    orders,
  };
}
