// Debits an account in PostgreSQL exactly once, and refunds the amount if the shipment fails.

import { service, TerminalError, transaction, type Context } from "@holdfast/sdk/v1";
import type { Pool, PoolClient } from "pg";

type Order = { readonly account: string; readonly cents: number };

const ADD = "UPDATE accounts SET cents = cents + $2 WHERE name = $1 RETURNING cents";

export function shopOn(pool: Pool, ship: (ctx: Context) => Promise<void>) {
  return service("shop", {
    buy: async (ctx, { account, cents }: Order) => {
      const debit = async (tx: PoolClient) => {
        const { rows } = await tx.query<{ cents: number }>(ADD, [account, -cents]);
        const left = rows[0]?.cents ?? -1;
        if (left < 0) throw new TerminalError("not enough money"); // rolls back
        return left;
      };
      const left = await transaction(ctx, pool, "debit", debit, {
        undo: (tx) => tx.query(ADD, [account, cents]),
      });
      await ship(ctx);
      return left;
    },
  });
}
