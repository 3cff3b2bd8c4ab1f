/**
 * Fills a data directory with invocations that have ended: calls through the engine in this process, so every row is one that
 * the engine wrote. Arguments: data directory, number of invocations.
 */
import { handler, service, TerminalError } from "@holdfast/sdk";
import { Holdfast } from "@holdfast/server";

const CONCURRENCY = 500;
/** One of so many fails, and so many go to the smaller service. */
const FAILING_SHARE = 100;
const MAILS_SHARE = 10;
/** Orders of one customer. They lie far apart, so a search for them reads all. */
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
process.disconnect();
