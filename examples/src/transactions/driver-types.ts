// The compiler checks here that `tx` has the type of the driver's own connection, although the SDK imports no driver.

import type { DatabaseSync } from "node:sqlite";

import { transaction, type Context } from "@holdfast/sdk/v1";
import type { Kysely, Transaction } from "kysely";
import type * as mysql from "mysql2/promise";
import type * as pg from "pg";

import { adapt } from "./kysely.ts";

type Tables = { readonly orders: { readonly id: string } };
type Databases = {
  pg: pg.Pool;
  one: pg.Client;
  mysql: mysql.Pool;
  sqlite: DatabaseSync;
  kysely: Kysely<Tables>;
};

export async function use(ctx: Context, db: Databases): Promise<void> {
  const count: number = await transaction(ctx, db.pg, "a", async (tx) => (await tx.query("")).rows.length, {
    undo: (tx, result) => [tx satisfies pg.PoolClient, result satisfies number],
  });
  await transaction(ctx, db.mysql, "b", (tx) => void (tx satisfies mysql.PoolConnection));
  await transaction(ctx, db.sqlite, "c", (tx) => void (tx satisfies DatabaseSync));
  await transaction(ctx, adapt(db.kysely, "mysql"), "d", (tx) => void (tx satisfies Transaction<Tables>));
  // @ts-expect-error `tx` is not `any`.
  await transaction(ctx, db.pg, "e", (tx) => void (tx satisfies string));
  // @ts-expect-error A single connection is not a pool.
  await transaction(ctx, db.one, "f", () => count);
  // @ts-expect-error A function cannot be stored.
  await transaction(ctx, db.pg, "g", () => () => count);
}
