/** Simulates seven days of shop activity, ending with several open incidents. */
import assert from "node:assert/strict";

import { Alerts } from "../../../monitoring/alerts/alert-dispatcher.ts";
import { IncidentWatch } from "../../../monitoring/incidents/incident-watch.ts";
import { expectedFailureChange, expectedFailureId } from "../../operations/incidents/expected-failures.ts";
import { billingOf, remindersOf, searchOf, shopOf, type World } from "./company.ts";
import type { Past } from "./past.ts";

const [MINUTE, HOUR, DAY] = [60_000, 3_600_000, 86_400_000];
export const WEEK_MS = 7 * DAY;
export const BROKEN_FOR_MS = 2 * HOUR;
export const SLOW_SEARCH_MS = 900;
export const CUSTOMERS = "ada bo cy di eli fay gus hal ida jo kit lou max ned oz pia quin rue sam tex".split(
  " ",
);
export const UNPAID_ORDERS = 90;
export const BEHIND_APPROVAL = 38;
/** More frequent incident checks would only slow the simulation down. */
const CHECK_MS = 10 * MINUTE;

type Event = readonly [agoMs: number, happen: () => Promise<unknown>];

/** If `isBusy` is true, the last seven hours have enough calls to fill the charts. That takes longer to simulate. */
export async function liveThroughWeek(past: Past, world: World, isBusy = false): Promise<void> {
  const end = past.clock.now() + WEEK_MS;
  const shop = shopOf(world);
  await past.release("shop", Object.values(shop));
  await past.release("billing-1", [billingOf(world, false)]);
  await past.release("search-1", [searchOf(world, 150)]);
  await past.release("reminders", [remindersOf(world)]);
  await markRejectedOrders(past);
  using watching = new DisposableStack();
  const events: Event[] = [
    ...routine(past, world, shop),
    ...troubles(past, world, shop),
    ...(isBusy ? background(past, shop) : []),
    // Start watching after the last restart and before the import hangs. Incident checks see only checkpointed calls, so a
    // checkpoint follows.
    [BROKEN_FOR_MS + 1, async () => watching.adopt(watchIncidents(past), (watch) => watch.close())],
    [3 * CHECK_MS, () => past.engine.checkpoint()],
  ];
  for (const [agoMs, happen] of events.toSorted(([a], [b]) => b - a)) {
    await past.advanceTo(end - agoMs);
    await happen();
  }
  await past.advanceTo(end);
}

/** Orders above the limit of their card are part of the business. */
function markRejectedOrders({ engine }: Past): Promise<unknown> {
  const kind = { service: "orders", handler: "run", code: "500" };
  const mark = { id: expectedFailureId(kind), ...kind, markedAt: new Date(engine.now()).toISOString() };
  return engine.propose({ kind: "keep-documents" }, [expectedFailureChange(mark.id, mark)]);
}

/**
 * Stores the incidents, as a server running during that week would have. Otherwise the next server would not know how long a
 * step has been hanging.
 */
function watchIncidents({ engine, history }: Past): IncidentWatch {
  const common = { consoleUrl: "http://localhost/", onInternalError: assert.ifError };
  return new IncidentWatch(engine, {
    ...common,
    clock: { after: (_ms, wake) => engine.clock.after(CHECK_MS, wake) },
    history,
    problems: () => [],
    unserved: () => ({ away: new Set(), report: undefined }),
    alertsOnFirstFailure: true,
    alerts: new Alerts(engine, { ...common, receivers: [], clock: engine.clock }),
  });
}

/** Returns `count` events, evenly spaced between two times. */
function spread(
  count: number,
  fromAgo: number,
  toAgo: number,
  happen: (n: number) => Promise<unknown>,
): Event[] {
  return Array.from({ length: count }, (_, n) => [
    Math.round(fromAgo - ((fromAgo - toAgo) * (n + 0.5)) / count),
    () => happen(n),
  ]);
}

function order(past: Past, { orders }, id: string, customer: string, cents: number): Promise<unknown> {
  return past.client.send(orders, id, { id, customer, cents });
}

function routine(past: Past, world: World, shop: ReturnType<typeof shopOf>): Event[] {
  const customer = (n: number): string => CUSTOMERS[n % CUSTOMERS.length];
  const search = searchOf(world, 0);
  // There are more orders in the afternoon than at night. One in fifty is rejected.
  const orders = Array.from({ length: 7 * 24 - 3 }, (_, hour) =>
    spread(
      Math.round(2 + 1.5 * Math.sin((hour / 12) * Math.PI)),
      WEEK_MS - hour * HOUR,
      WEEK_MS - (hour + 1) * HOUR,
      (n) =>
        order(
          past,
          shop,
          `order-${hour}-${n}`,
          customer(hour + n),
          hour % 25 === 0 && n === 0 ? 99_000 : 1_000 + hour,
        ),
    ),
  );
  return [
    ...orders.flat(),
    ...spread(170, WEEK_MS, 0, (n) => past.client.send(search.index, `product-${n}`)),
    ...spread(28, WEEK_MS, 3 * HOUR, (n) => past.client.send(shop.imports.catalogue, `day-${n}.csv`)),
    ...spread(7, WEEK_MS, 0, () => past.client.send(shop.reports.nightly)),
    ...spread(12, WEEK_MS, 0, (n) => past.client.send(shop.trials, customer(n), { customer: customer(n) })),
    ...spread(5, 2 * DAY, 0, (n) => past.client.send(shop.cleanup.remove, `project-${n}`, { delay: "3d" })),
  ];
}

/** Batches of calls that succeed, and whose number varies slowly. */
function background(past: Past, { mail, stock }: ReturnType<typeof shopOf>): Event[] {
  return spread(168, 7 * HOUR, 0, (n) =>
    Promise.all(
      Array.from({ length: Math.round(22 + 6 * Math.sin(n / 14) + 3 * Math.sin(n * 1.3)) }, (_, call) =>
        call % 3 === 0
          ? past.client.send(stock.reserve, `product-${10 + call}`)
          : past.client.send(mail.send, { customer: CUSTOMERS[(n + call) % CUSTOMERS.length] }),
      ),
    ),
  );
}

function troubles(past: Past, world: World, shop: ReturnType<typeof shopOf>): Event[] {
  const { accounts, imports } = shop;
  const ada = { customer: "ada" };
  const { remind } = remindersOf(world);
  const unpaid = (n: number) => order(past, shop, `unpaid-${n}`, CUSTOMERS[n % CUSTOMERS.length], 2_000 + n);
  const rule = {
    pattern: "imports",
    rule: { concurrency: 1, description: "", disabled: false },
    expectedVersion: -1,
  };
  return [
    [5 * DAY, () => past.client.send(accounts.raiseLimit, "ada", ada)],
    ...spread(BEHIND_APPROVAL, 5 * DAY - HOUR, HOUR, () => past.client.send(accounts.note, "ada", ada)),
    [4 * DAY, () => past.release("search-2", [searchOf(world, SLOW_SEARCH_MS)])],
    ...spread(3, 3 * DAY, 2 * DAY, (n) =>
      past.client.send(remind, { customer: CUSTOMERS[n] }, { delay: "4d" }),
    ),
    [
      9 * HOUR,
      () =>
        past
          .as("night-shift", "imports slowed the database")
          .propose({ kind: "change-limit-rules", changes: [rule] }),
    ],
    [BROKEN_FOR_MS + MINUTE, () => past.release("billing-2", [billingOf(world, true)])],
    ...spread(UNPAID_ORDERS, BROKEN_FOR_MS, MINUTE, unpaid),
    [BROKEN_FOR_MS, () => past.client.send(imports.catalogue, "stuck.csv", { scope: "imports" })],
    [HOUR, () => past.client.send(imports.catalogue, "prices.csv", { scope: "imports" })],
    [DAY, () => past.client.send(shop.stock.count, "product-3", -40)],
  ].concat([[150 * MINUTE, () => order(past, shop, "poisoned", "zoë", 500)]]);
}
