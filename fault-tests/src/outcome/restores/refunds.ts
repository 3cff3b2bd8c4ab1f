/** A refund is opened and credited once, even if it fails in between and an operator restarts it. */
import { type Context, service, TerminalError } from "@holdfast/sdk/v1";

import { RECOMMENDED } from "../applications/application.ts";
import type { Item } from "../provider.ts";
import { SECOND, TRAFFIC_MS } from "../scenario.ts";
import type { Business, RestorableApplication } from "./application.ts";

const OUTAGE_MS = 90 * SECOND;

export function refunds({ scenario, ledger, customers }: Business): RestorableApplication {
  const book = ledger.bookings(scenario);
  const subjects = scenario.subjects("refund", 4);
  const outageAt = scenario.between("refunds.outage", 0, TRAFFIC_MS - OUTAGE_MS);

  const definition = service("refunds", RECOMMENDED, {
    async refund(ctx: Context, refund: Item) {
      await book(ctx, "open", refund);
      await ctx.sleep("10s", "review");
      await ctx.run("verify account", () => {
        if (scenario.now >= outageAt && scenario.now < outageAt + OUTAGE_MS)
          throw new TerminalError("The bank is closed");
      });
      await book(ctx, "credit", refund);
    },
  });

  return {
    providers: [],
    definitions: () => [definition],
    traffic: (client) =>
      scenario.spread(subjects, (subject) =>
        customers.request(subject, () =>
          client.send(definition.refund, { subject }, { idempotencyKey: subject }),
        ),
      ),
    audit: () =>
      subjects.flatMap((subject) =>
        ["open", "credit"].flatMap((step) => [...ledger.expect(step, subject, 1)]),
      ),
    subjectIn: (evidence) => /refund-\d+/.exec(evidence)?.[0],
  };
}
