/** The services of a sample shop, and the releases that are deployed during its simulated week. */
import { handler, object, service, TerminalError, workflow, type Context } from "@holdfast/sdk";

export type Order = { readonly id: string; readonly customer: string; readonly cents: number };
type OfCustomer = { readonly customer: string };

/** The external systems that the shop's steps use. */
export type World = {
  /** Waits for `ms` milliseconds, or until the signal aborts. */
  readonly work: (ms: number, signal?: AbortSignal) => Promise<void>;
  /** Returns the duration of one execution of a step that typically takes `ms`. */
  readonly vary: (ms: number) => number;
  /** The bank's charges, as order ids by idempotency key. */
  readonly charged: Map<string, string>;
};

const MONTH_MS = 30 * 86_400_000;
const KEPT = { journalRetention: "14d", workflowRetention: "14d" } as const;
/** A retry policy that lasts about three and a half hours. */
const PATIENT = { attempts: 45, initial: "10s", max: "5m" } as const;

const tags = (input: OfCustomer) => ({ customer: input.customer });

function step(world: World, ctx: Context, name: string, ms: number): Promise<void> {
  return ctx.run(name, ({ signal }) => world.work(ms, signal));
}

/** The duration is chosen inside the step, so that a replay check sees the same values as the original run. */
function variedStep(world: World, ctx: Context, name: string, ms: number): Promise<void> {
  return ctx.run(name, ({ signal }) => world.work(world.vary(ms), signal));
}

/** The broken release sends an API key that the gateway does not know. */
export function billingOf(world: World, isBroken: boolean) {
  const charge = async (ctx: Context, order: Order): Promise<string> => {
    await variedStep(world, ctx, "find the card", 20);
    return ctx.run("charge", async ({ idempotencyKey }) => {
      await world.work(world.vary(300));
      if (isBroken) throw new Error(`the gateway answers 401 for ${order.id}: unknown API key`);
      world.charged.set(idempotencyKey, order.id);
      return `receipt of ${order.id}`;
    });
  };
  return service("billing", { ...KEPT, retry: PATIENT }, { charge: handler({ tags }, charge) });
}

export function searchOf(world: World, ms: number) {
  return service("search", KEPT, {
    index: (ctx, _product: string) => step(world, ctx, "write the index", ms),
  });
}

/** A service whose process is shut down while reminders for it are still scheduled. */
export function remindersOf(world: World) {
  return service("reminders", KEPT, {
    remind: handler({ tags }, (ctx, _to: OfCustomer) => variedStep(world, ctx, "send", 50)),
  });
}

/** The services that get no new release during the week. */
export function shopOf(world: World) {
  const billing = billingOf(world, false);
  const stock = object("stock", KEPT, {
    reserve: (ctx) => variedStep(world, ctx, "reserve", 30),
    count: async (ctx, onShelf: number) => ctx.state.set("onShelf", onShelf),
  });
  const mail = service("mail", KEPT, {
    send: handler({ tags }, (ctx, _to: OfCustomer) => variedStep(world, ctx, "send", 120)),
  });
  const shipping = service(
    "shipping",
    { ...KEPT, retry: PATIENT },
    {
      ship: handler({ tags }, (ctx, order: Order) =>
        ctx.run("print the label", async () => {
          await world.work(world.vary(200));
          if (order.customer === "zoë") throw new Error("the address has no postcode");
        }),
      ),
    },
  );
  const orders = workflow("orders", { ...KEPT, tags }, async (ctx, order: Order) => {
    await ctx.call(stock.reserve, `product-${order.cents % 7}`);
    if (order.cents > 90_000) throw new TerminalError("above the limit of the card");
    const receipt = await ctx.call(billing.charge, order);
    await ctx.call(shipping.ship, order);
    await ctx.send(mail.send, order);
    return receipt;
  });
  const accounts = object("accounts", KEPT, {
    note: handler({ tags }, (ctx, _of: OfCustomer) => step(world, ctx, "write", 10)),
    raiseLimit: handler({ tags }, async (ctx, _of: OfCustomer) => {
      const { promise } = ctx.awakeable();
      await step(world, ctx, "ask for approval", 80);
      await promise;
    }),
  });
  const imports = service("import", KEPT, {
    catalogue: (ctx, file: string) => step(world, ctx, "download", file === "stuck.csv" ? MONTH_MS : 4_000),
  });
  const reports = service("reports", KEPT, {
    nightly: (ctx) => variedStep(world, ctx, "add up", 40_000),
  });
  const trials = workflow("trials", { ...KEPT, tags }, (ctx, _of: OfCustomer) => ctx.sleep("14d"));
  const cleanup = service("cleanup", KEPT, {
    remove: (ctx, _project: string) => step(world, ctx, "remove", 900),
  });
  return { stock, mail, shipping, orders, accounts, imports, reports, trials, cleanup };
}
