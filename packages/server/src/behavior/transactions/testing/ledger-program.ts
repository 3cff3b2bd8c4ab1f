/** The TypeScript handlers of mysql-failover.contract.ts. Arguments: the database URL and the port. */
import { serve, service, transaction } from "@holdfast/sdk/v1";

import { openPool } from "./user-pool.ts";

const [url, port] = process.argv.slice(2);
const { db, run } = await openPool(url);

const ledger = service("ledger", {
  book: async (ctx, order: number) => {
    const execution = await transaction(ctx, db, "book", async (tx) => {
      const random = Math.floor(Math.random() * 1e9);
      await run(`INSERT INTO bookings VALUES (${order}, ${random})`, tx);
      return random;
    });
    await transaction(ctx, db, "confirm", async (tx) => {
      await run(`INSERT INTO receipts VALUES (${order}, ${execution})`, tx);
    });
  },
});

await serve({ services: [ledger], port: Number(port) });
console.log("listening");
