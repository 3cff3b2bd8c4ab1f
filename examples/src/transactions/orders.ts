// Saves an order and starts its workflow atomically.

import { workflow } from "@holdfast/sdk/v1";
import { Holdfast } from "@holdfast/server";
import type { Pool } from "pg";

export const fulfil = workflow("fulfil", (ctx, { item }: { item: string }) =>
  ctx.run("pack", () => `${item} packed for ${ctx.key}`),
);

export async function placeOrder(pool: Pool, id: string, item: string): Promise<void> {
  const tx = await pool.connect();
  try {
    await tx.query("BEGIN");
    const start = "INSERT INTO holdfast_outbox (handler, object_key, input) VALUES ('fulfil/run', $1, $2)";
    await tx.query(start, [id, JSON.stringify({ item })]);
    await tx.query("INSERT INTO orders (id, item) VALUES ($1, $2)", [id, item]);
    await tx.query("COMMIT");
  } catch (error) {
    await tx.query("ROLLBACK");
    throw error;
  } finally {
    tx.release();
  }
}

export async function open(dir: string, url: string): Promise<Holdfast> {
  const engine = await Holdfast.open({ dir, services: [fulfil], outbox: { url } });
  return engine;
}
