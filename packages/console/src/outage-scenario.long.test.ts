/**
 * Tests an operator on call during the "bad morning" scenario. Each of the operator's questions must be answered correctly
 * within three clicks of the overview, on a phone and a desktop, with the mouse and the keyboard. The operator then contains
 * and repairs the damage.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { after, afterEach, before, describe, test } from "node:test";

import { toReleaseId, localizeTimes } from "@holdfast/protocol";
import { until } from "@holdfast/testkit";

import { BEHIND_APPROVAL, CUSTOMERS, UNPAID_ORDERS } from "../../server/src/admin/testing/shop-week/week.ts";
import { findUsabilityIssues, openTab, press, summary } from "../../ui/src/testing/browser-tabs.ts";
import { IN_BROWSER, launch } from "../../ui/src/testing/browser.ts";
import { Operator } from "./testing/operator.ts";
import { startOutageScenario } from "./testing/outage-scenario.ts";

const CLICKS_MAX = 3;
const PHONE = { width: 390, height: 844 };
const DESKTOP = { width: 1360, height: 900 };

const opened = new AsyncDisposableStack();
const complaints: string[] = [];
let morning: Awaited<ReturnType<typeof startOutageScenario>>;
let browser;
/** Maps each idempotency key that the console has shown for the "charge" step to its order. */
const keysSeen = new Map<string, string>();

const incidents = (you) => you.page.getByRole("list", { name: "Incidents" });
const incident = (you, name) => incidents(you).getByRole("link", { name });
const openPayments = (you) => you.link(/^billing\/charge has been failing/, incidents(you));
const dialog = (you) => you.page.getByRole("dialog");
const list = (you) => you.page.getByRole("table", { name: "Invocations" });

async function operator(viewport, usesKeys): Promise<Operator> {
  const page = await openTab({ browser, complaints, look: { viewport } });
  return new Operator(page, morning.server.adminUrl, usesKeys);
}

/**
 * The navigation paths that answer each question. Each path starts at the overview. A question with several parts has one
 * path per part.
 */
const QUESTIONS: Record<string, ReadonlyArray<(you: Operator) => Promise<void>>> = {
  "What needs someone right now?": [
    async (you) => {
      const titles = await incidents(you)
        .getByRole("listitem")
        .filter({ hasText: /^(Urgent|Non-urgent)/ })
        .allInnerTexts();
      assert.match(titles[0], /^Urgent\s+billing\/charge has been failing/);
      for (const title of [/accounts\/ada/, /waiting for each other/, /"download" of import/, /reminders/])
        assert.equal(titles.filter((each) => title.test(each)).length, 1, `${title} in ${titles}`);
      // A single poisoned order is not urgent, and a sleeping invocation is not an incident.
      assert.doesNotMatch(titles.join(), /shipping|trials|cleanup/);
      await you.link("View all incidents");
      await you.sees(/shipping\/ship/, you.page.getByRole("list", { name: "Open incidents" }));
    },
  ],
  "When did it begin, and with which release?": [
    async (you) => {
      const { createdAt } = await morning.holdfast.admin.deployments.get(morning.deployments["billing-2"]);
      const time = localizeTimes(createdAt.replace(/:\d\d\.\d+Z$/, "Z"), Date.now());
      await summary(you.page, `billing/charge has been failing since the release at ${time}`);
      await openPayments(you);
      await you.sees(/^Released /, you.page.getByRole("region", { name: "Timeline" }));
      await you.button("Review a rollback…");
      await you.sees(`instead of ${toReleaseId(2)}.`, dialog(you));
    },
  ],
  "Whose orders are affected?": [
    async (you) => {
      await openPayments(you);
      await you.link(new RegExp(`^${UNPAID_ORDERS} calls from ${CUSTOMERS.length} customers`));
      await you.button("Count by customer");
      const counted = you.page.locator(".by-tag").getByRole("link");
      await counted.first().waitFor();
      assert.deepEqual((await counted.allInnerTexts()).toSorted(), CUSTOMERS.toSorted());
    },
  ],
  "Why has this customer's payment not gone through?": [
    async (you) => {
      await openPayments(you);
      await you.link("bo 5");
      await summary(you.page, "5 invocations");
      await you.link("billing/charge", list(you));
      await summary(
        you.page,
        /step "charge" failed \d+ times, next attempt .*401 for unpaid-\d*1: unknown API key/i,
      );
    },
  ],
  "Who is in whose way?": [
    (you) => incident(you, "wallets/ada and wallets/bo are waiting for each other").waitFor(),
    async (you) => {
      await you.link("Lock holders");
      await you.link("accounts/ada");
      await summary(
        you.page,
        new RegExp(`^Locked by raiseLimit for 5.*, with ${BEHIND_APPROVAL} invocations waiting$`),
      );
      await you.sees(/held by accounts\/ada\/raiseLimit, which is waiting for awakeable/);
    },
    async (you) => {
      await you.link("1 Queued by limit");
      await you.link("import/catalogue", list(you));
      await you.link("import/catalogue", you.page.locator("h2:text('Concurrency slot holders') + ul"));
      await summary(you.page, /^Running step "download" \(2h so far\)/);
    },
  ],
  "What happens if no operator acts?": [
    async (you) => {
      await openPayments(you);
      await you.sees(/Retries run out between .*\d\d:\d\d and .*\d\d:\d\d\. Each call is then paused/);
    },
    async (you) => {
      await you.goTo("Invocations");
      await you.link("Delayed");
      await summary(you.page, "8 invocations");
      // All reminders were sent before the first removal, but their start times alternate.
      const [remind, remove] = ["reminders/remind", "cleanup/remove"];
      const shown = async () => (await list(you).locator(".of").allTextContents()).join();
      const soonestFirst = [remind, remove, remind, remove, remind, remove, remove, remove].join();
      await until(async () => (await shown()) === soonestFirst, "the delayed sends, by their start");
    },
  ],
  "Can just these be tried again, on code that works?": [
    async (you) => {
      await openPayments(you);
      await you.button("Review a rollback…");
      await you.sees(
        `New calls to billing go to ${toReleaseId(1)} (${morning.deployments["billing-1"]}`,
        dialog(you),
      );
      await you.sees(
        `${UNPAID_ORDERS} in-flight invocations move to that deployment (customer: ada, bo, cy,`,
        dialog(you),
      );
      await you.sees(/retried immediately/, dialog(you));
    },
  ],
  "What keeps a card from being charged twice?": [
    async (you) => {
      await openPayments(you);
      await you.link("ada 5");
      await you.link("billing/charge", list(you));
      const told = await you.page.getByText(/^Executed \d+ times, with the idempotency key/).innerText();
      const order = /unpaid-\d+/.exec(await you.page.getByRole("main").innerText())[0];
      keysSeen.set(/idempotency key ([\w:]+)/.exec(told)[1], order);
    },
  ],
  "How is the damage stopped?": [
    async (you) => {
      await openPayments(you);
      await you.button("Pause billing/charge…");
      await you.sees("No new attempts start", dialog(you));
      await you.sees("Reject new calls with 503", dialog(you));
    },
  ],
  "What did the night shift change?": [
    async (you) => {
      await you.goTo("Audit log");
      const entry = you.page.getByRole("listitem").filter({ hasText: "night-shift" });
      assert.match(
        await entry.innerText(),
        /set the limit for imports: concurrency 1\s+imports slowed the database/,
      );
    },
  ],
  "Is the server itself well, and how long does its disk last?": [
    async (you) => {
      await you.goTo("Health");
      await summary(you.page, /^The server is (healthy|running)/);
      await you.sees(/At this rate, the disk will be full in (1[7-9]|2[0-2]) ?d/);
    },
  ],
  "Where is a wrong value put right?": [
    async (you) => {
      await you.link("Lock holders");
      await you.link("stock/product-3");
      await you.button("Edit onShelf");
      assert.equal(await you.page.getByLabel("onShelf as JSON").inputValue(), "-40");
    },
  ],
  "What takes longer than it should, and in which step?": [
    (you) =>
      incident(you, /Step "download" of import\/catalogue has been running for 2h.*, normally 4s/).waitFor(),
    async (you) => {
      await you.link("View all services");
      await you.link("search");
      await you.link("7d");
      const chart = you.page.getByRole("figure", { name: "write the index" });
      await you.sees(/9\d\dms since the release at .*, previously 150ms/, chart);
    },
  ],
};

describe("the bad morning", IN_BROWSER, () => {
  before(async () => {
    const library = join(import.meta.dirname, "../../../tools/package/library.mjs");
    execFileSync(process.execPath, [library, "console"]);
    morning = await startOutageScenario(opened);
    browser = opened.use(await launch());
    const needSomeone = async () =>
      (await morning.holdfast.admin.incidents()).open.filter(
        ({ severity, service }) => service && severity !== "note",
      );
    await until(async () => (await needSomeone()).length === 5, "five incidents", { msMax: 240_000 });
  });
  afterEach(() => assert.deepEqual(complaints.splice(0), []));
  after(() => opened.disposeAsync());

  for (const viewport of [PHONE, DESKTOP]) {
    for (const usesKeys of [false, true]) {
      test(`${viewport.width} pixels, ${usesKeys ? "keyboard" : "mouse"}`, async (t) => {
        const you = await operator(viewport, usesKeys);
        t.after(() => you.page.context().close());
        const counts: string[] = [];
        for (const [question, ways] of Object.entries(QUESTIONS)) {
          await t.test(question, async () => {
            const clicks: number[] = [];
            for (const way of ways) {
              await you.begin();
              await way(you);
              clicks.push(you.clicks);
            }
            assert.ok(Math.max(...clicks) <= CLICKS_MAX, `${clicks} clicks`);
            counts.push(clicks.join("/"));
          });
        }
        t.diagnostic(`clicks: ${counts.join(" ")}`);
      });
    }
  }

  test("every incident, plot and dialog is legible, works with a screen reader and fits the window", async () => {
    const { admin } = morning.holdfast;
    const [{ id }] = (await admin.incidents()).open;
    const [waiting] = (await admin.invocations.list({ status: ["ready"] })).items;
    const dialogs = { "/services/billing": "Roll back…", "/services/mail": "Pause service…" };
    const pages = [
      "/",
      "/?last=7d",
      "/incidents",
      "/services",
      `/incidents/${id}`,
      `/invocations/${waiting.id}`,
      "/objects/accounts/ada",
      "/services/search",
      "/health",
    ];
    const open = async (look) => {
      const page = await openTab({ browser, complaints, look, blocked: ["**/changes*"] });
      await page.goto(morning.server.adminUrl);
      return page;
    };
    const found = await findUsabilityIssues(
      open,
      morning.server.adminUrl,
      [...pages, ...Object.keys(dialogs)],
      async (page, path) => {
        if (path in dialogs) await press(page, dialogs[path]);
      },
    );
    assert.deepEqual(found, []);
  });

  test("the wrong value can be fixed with the keyboard", async () => {
    const you = await operator(DESKTOP, true);
    await you.begin();
    await QUESTIONS["Where is a wrong value put right?"][0](you);
    await you.type(you.page.getByLabel("onShelf as JSON"), "40");
    await you.button("Save");
    await until(
      async () => (await morning.holdfast.admin.state.get("stock", "product-3")).entries.onShelf === 40,
    );
  });

  test("after a pause and a rollback, done by keyboard on a phone, every order is paid once", async () => {
    const { holdfast, charged } = morning;
    const paid = () => [...charged.values()].filter((order) => order.startsWith("unpaid-"));
    const you = await operator(PHONE, true);
    // The server does not keep an incident that lasted less than a minute.
    const metrics = async () => (await fetch(`${morning.server.adminUrl}/metrics`)).text();
    await until(async () => /^holdfast_incident\{.*"billing"/m.test(await metrics()), "the incident counts");
    await you.begin();
    await openPayments(you);
    await you.button("Pause billing/charge…");
    await you.type(dialog(you).getByLabel(/^Reason/), "the gateway refuses our key");
    await you.button("Pause", dialog(you));
    await you.sees("billing/charge is paused: the gateway refuses our key");

    await you.button("Review a rollback…");
    await you.sees(`${UNPAID_ORDERS} in-flight invocations move to that deployment`, dialog(you));
    await you.type(dialog(you).getByLabel(/^Reason/), "payments fail since the release");
    await you.button("Roll back", dialog(you));
    await you.sees("Rolled back billing", dialog(you));
    await dialog(you).getByRole("button", { name: "Undo…" }).waitFor();
    assert.deepEqual(paid(), []);
    // The earlier release is not blamed for the calls that are now waiting on it.
    const worst = async () => (await holdfast.admin.incidents()).open[0];
    await until(
      async () => (await worst()).actions.every(({ kind }) => kind !== "roll-back"),
      "no rollback is offered",
    );
    assert.match((await worst()).title, /^billing\/charge has been failing since the release at /);
    await you.button("Resume billing/charge", dialog(you));
    await you.button("Close", dialog(you));

    const orders = Array.from({ length: UNPAID_ORDERS }, (_, n) => `unpaid-${n}`);
    const open = async () =>
      (await holdfast.admin.invocations.list({ service: "orders", status: ["running", "suspended"] })).items;
    await until(
      async () => (await open()).map(({ key }) => key).join() === "poisoned",
      "only the poisoned order is open",
    );
    // The bank charges once per key, so an order with two keys would appear twice.
    assert.deepEqual(paid().toSorted(), orders.toSorted());
    assert.equal(new Set(charged.values()).size, charged.size);
    assert.ok(keysSeen.size > 0);
    for (const [key, order] of keysSeen) assert.equal(charged.get(key), order);

    await summary(you.page, /^Lasted from .* to /);
    await you.sees(/^Resolved$/, you.page.locator(".page-head"));
    await you.sees("billing/charge was failing");
    await you.sees(/calls were affected at the peak/);
    await you.sees(/^Rolled back billing/, you.page.getByRole("region", { name: "Timeline" }));
    const { items } = await holdfast.admin.audit({ limit: 3 });
    assert.deepEqual(
      items.map(({ action, reason }) => [action, reason]),
      [
        ["resume calls", undefined],
        ["roll back", "payments fail since the release"],
        ["pause calls", "the gateway refuses our key"],
      ],
    );
  });
});
