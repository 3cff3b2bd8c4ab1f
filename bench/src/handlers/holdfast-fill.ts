/**
 * Fills a data directory with completed invocations. The calls go through an embedded engine, so the engine itself writes
 * every row. Arguments: data directory, number of invocations.
 */
import { handler, service, TerminalError } from "@holdfast/sdk";
import { Holdfast } from "@holdfast/server";

const CONCURRENCY = 500;
/** One in `FAILING_SHARE` invocations fails, and one in `MAILS_SHARE` goes to the smaller service. */
const FAILING_SHARE = 100;
const MAILS_SHARE = 10;
/** The number of orders per customer. They are spread far apart, so a search for them scans all rows. */
const ORDERS_EACH = 100;

const [dir = "", invocations = ""] = process.argv.slice(2);
process.on("disconnect", () => process.exit());

type Order = { readonly number: number; readonly customer: string };

const customers = Math.ceil(Number(invocations) / ORDERS_EACH);
const orders = service("orders", {
  place: handler({ tags: ({ customer }: Order) => ({ customer }) }, async (_ctx, { number }: Order) => {
    if (number % FAILING_SHARE === 0) throw new TerminalError("there is nothing left");
    return "placed";
  }),
});
const mails = service("mails", { write: async () => "written" });

const engine = await Holdfast.open({ dir, services: [orders, mails] });
let started = 0;
async function work(): Promise<void> {
  while (started < Number(invocations)) {
    started += 1;
    if (started % MAILS_SHARE === 1) await engine.call(mails.write);
    else
      await engine
        .call(orders.place, { number: started, customer: `c${started % customers}` })
        .catch(expectFailure);
  }
}

function expectFailure(error: unknown): void {
  if (!(error instanceof Error && error.message.includes("there is nothing left"))) throw error;
}

await Promise.all(Array.from({ length: CONCURRENCY }, work));
await engine.close();
process.send?.({ filled: started });
process.disconnect?.();
