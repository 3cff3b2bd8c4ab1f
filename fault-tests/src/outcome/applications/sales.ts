/** Each subscriber handles, once, each sale that was accepted while it was subscribed. Each scheduled report is filed once. */
import type { Client } from "@holdfast/client";
import { type Context, event, handler, object, service } from "@holdfast/sdk/v1";

import { type Item, Provider } from "../provider.ts";
import { MINUTE, type Scenario, TRAFFIC_MS } from "../scenario.ts";
import {
  type Application,
  expectOnce,
  type Finding,
  providerSteps,
  RECOMMENDED,
  stepOptions,
  tags,
} from "./application.ts";

const sold = event<Item>("sale/made", { key: () => "store" });

/** Each sale is followed by a second one within the same millisecond. */
function pairOf(subject: string): string[] {
  return [subject, `${subject}-extra`];
}

/** If the provider has rejected both sales once, their second requests must arrive in the original order. */
function* auditOrderOfRepairs({ requests }: Provider, subject: string): Iterable<Finding> {
  const [first = -Infinity, second = Infinity] = pairOf(subject).map((sale) => {
    const [rejected, repeated] = requests.filter((request) => request.subject === sale);
    return repeated?.key === rejected?.key ? undefined : repeated?.at;
  });
  if (first > second) yield { subject, problem: "the repair reordered the sales of one store" };
}

export function sales(scenario: Scenario): Application {
  const points = new Provider(scenario, "loyalty", "award-points");
  const ledger = new Provider(scenario, "accounting", "post-batch");
  const reports = new Provider(scenario, "accounting", "file-report");
  const warehouse = new Provider(scenario, "analytics", "export-sale");
  const { book } = providerSteps(scenario);
  const subjects = scenario.subjects("sale", 3);
  const soldInV2: string[] = [];
  let hasV2 = false;

  const loyalty = object("loyalty", RECOMMENDED, {
    award: handler({ tags, on: sold }, (ctx: Context, sale: Item) => book(ctx, points, sale)),
  });
  const accounting = service(
    "accounting",
    {
      ...RECOMMENDED,
      retry: { attempts: 2, whenExhausted: scenario.has("accounting.kill") ? "kill" : "pause" },
    },
    {
      post: handler({ on: sold, batch: { size: 3, within: "30s" } }, (ctx: Context, batch) =>
        ctx.run(ledger.step, (step) => ledger.book(step, ...batch), stepOptions(scenario, ledger)),
      ),
      report: handler(
        { schedule: { cron: "1-4 0 * * *", overlap: "queue", catchUp: "1h" } },
        (ctx: Context) => book(ctx, reports, { subject: `report-${ctx.schedule?.due.getUTCMinutes()}` }),
      ),
    },
  );
  // Release v2 adds this service. A rollback leaves it subscribed, because v1 does not contain it.
  const analytics = service("analytics", RECOMMENDED, {
    export: handler({ tags, on: sold }, (ctx: Context, sale: Item) => book(ctx, warehouse, sale)),
  });

  async function sell(client: Client, subject: string): Promise<void> {
    if (hasV2) soldInV2.push(...pairOf(subject));
    for (const id of pairOf(subject)) await client.emit(sold, { subject: id }, { id });
    scenario.trace(`${subject} is accepted`);
    if (!scenario.has(`${subject}.duplicate`, 0.3)) return;
    await scenario.sleepUpTo(`${subject}.delay`, MINUTE);
    await client.emit(sold, { subject }, { id: subject });
  }

  return {
    providers: [points, ledger, reports, warehouse],
    definitions: (release) => [loyalty, accounting, ...(release === "v2" ? [analytics] : [])],
    onRelease: (release) => void (hasV2 ||= release === "v2"),
    traffic: (client) => scenario.spread(subjects, (subject) => sell(client, subject)),
    *audit() {
      for (const subject of subjects) yield* auditOrderOfRepairs(points, subject);
      for (const subject of subjects.flatMap(pairOf))
        yield* [...expectOnce(points, subject), ...expectOnce(ledger, subject)];
      for (const subject of soldInV2) yield* expectOnce(warehouse, subject);
      for (let minute = 1; minute <= TRAFFIC_MS / MINUTE; minute++)
        yield* expectOnce(reports, `report-${minute}`);
    },
  };
}
