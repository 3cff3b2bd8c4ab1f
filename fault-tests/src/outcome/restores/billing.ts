/**
 * Each minute, a run collects the unpaid invoices of that minute, and marks them as paid in an invoicing system. Invoices also arrive
 * late, so a repeated run lists others. An invoice is collected once if it is marked as paid, and otherwise not at all.
 */
import { type Context, handler, service } from "@holdfast/sdk/v1";

import { type Finding, RECOMMENDED } from "../applications/application.ts";
import type { Item } from "../provider.ts";
import { MINUTE, SECOND, TRAFFIC_MS } from "../scenario.ts";
import type { Business, RestorableApplication } from "./application.ts";

/** The evidence of a page's last transaction must still include the list. */
const PAGE_SIZE = 3;
const LIST_STEP = "list unpaid invoices";

export function billing(business: Business): RestorableApplication {
  const { scenario, ledger } = business;
  const { collector, collect } = defineCollection(business);
  const invoices = scenario.subjects("invoice", 24).map((subject) => {
    const dueAt = scenario.between(`${subject}.minute`, 1, TRAFFIC_MS / MINUTE + 1) * MINUTE;
    return {
      subject,
      dueAt,
      issuedAt: dueAt + scenario.between(`${subject}.issue`, -2 * MINUTE, MINUTE),
      isPaid: false,
    };
  });

  function listUnpaid(due: Date | undefined): string[] {
    const unpaid = invoices
      .filter(
        ({ dueAt, issuedAt, isPaid }) =>
          scenario.startedAt + dueAt === due?.getTime() && issuedAt <= scenario.now && !isPaid,
      )
      .map(({ subject }) => subject);
    scenario.trace(`unpaid at ${due?.toISOString()}`, unpaid);
    return unpaid.slice(0, PAGE_SIZE);
  }

  function markAsPaid(page: readonly string[]): void {
    for (const invoice of invoices) invoice.isPaid ||= page.includes(invoice.subject);
  }

  const definition = service("billing", RECOMMENDED, {
    run: handler(
      { schedule: { cron: "1-4 0 * * *", overlap: "queue", catchUp: "1h" } },
      async (ctx: Context) => {
        for (;;) {
          const page = await ctx.run(LIST_STEP, () => listUnpaid(ctx.schedule?.due));
          if (page.length === 0) return;
          await collect(ctx, page);
          await ctx.run("mark as paid", () => markAsPaid(page));
        }
      },
    ),
  });

  return {
    providers: [],
    definitions: () => [definition, collector],
    traffic: () => Promise.resolve(),
    *audit(): Iterable<Finding> {
      for (const { subject, dueAt, issuedAt, isPaid } of invoices) {
        yield* ledger.expect("collect", subject, Number(isPaid));
        if (!isPaid && issuedAt <= dueAt) yield { subject, problem: "the invoice is still unpaid" };
      }
    },
    // The transaction is for the first invoice that has no result yet, either in the last list or in a callee's input.
    subjectIn(evidence) {
      const sinceList = evidence.split(LIST_STEP).at(-1) ?? "";
      return sinceList.match(/invoice-\d+/g)?.[sinceList.match(/^run "collect"/gm)?.length ?? 0];
    },
  };
}

function defineCollection({ scenario, ledger }: Business) {
  const book = ledger.bookings(scenario);
  const style = scenario.pick("billing.style", ["handler", "callee", "concurrent callees"]);
  const collector = service("collector", RECOMMENDED, {
    async collect(ctx: Context, invoice: Item) {
      await ctx.sleep(`${scenario.between(`${invoice.subject}.delay`, SECOND, 10 * SECOND)}ms`, "rate limit");
      await book(ctx, "collect", invoice);
    },
  });

  async function collect(ctx: Context, page: readonly string[]): Promise<void> {
    if (style === "concurrent callees")
      await Promise.all(page.map((subject) => ctx.call(collector.collect, { subject })));
    else
      for (const subject of page) {
        await (style === "callee"
          ? ctx.call(collector.collect, { subject })
          : book(ctx, "collect", { subject }));
        await ctx.sleep("5s", "rate limit");
      }
  }

  return { collector, collect };
}
