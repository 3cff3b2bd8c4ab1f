/** Tests the incidents of the "bad morning" scenario on a real server: in the API, at the webhook and in the browser. */
import assert from "node:assert/strict";
import { createServer } from "node:http";
import { test } from "node:test";

import { until } from "@holdfast/testkit";

import { press, summary } from "../../../ui/src/testing/browser-tabs.ts";
import { IN_BROWSER, launch } from "../../../ui/src/testing/browser.ts";
import { startOutageScenario } from "../testing/outage-scenario.ts";

test(
  "the bad morning has five incidents and a poisoned order; five alerts are sent, and one is urgent",
  IN_BROWSER,
  async () => {
    await using opened = new AsyncDisposableStack();
    const sent = [];
    const take = async (request, response) => {
      sent.push(JSON.parse(Buffer.concat(await request.toArray()).toString()));
      response.writeHead(200, { connection: "close" }).end();
    };
    const receiver = createServer((request, response) => void take(request, response));
    await new Promise((listening) => receiver.listen(0, "127.0.0.1", listening));
    opened.defer(() => void receiver.close());
    const webhook = `http://127.0.0.1:${receiver.address().port}/secret-path`;
    const { holdfast, deployments } = await startOutageScenario(opened, { "incidents.webhook": webhook });
    // The test machine's own disk may also raise an incident.
    const ofShop = (all) => all.filter(({ service }) => service !== undefined);
    const names = (all) => ofShop(all).map(({ severity, kind, service }) => `${severity} ${kind} ${service}`);

    await until(() => ofShop(sent).length >= 5, "five messages", { pauseMs: 200 });
    await until(async () => names((await holdfast.admin.incidents()).open).includes("note failed orders"));
    const { headline, open } = await holdfast.admin.incidents();
    const needSomeone = [
      "page failing billing",
      "ticket deadlock wallets",
      "ticket queue accounts",
      "ticket slow-step import",
      "ticket unserved reminders",
    ];
    assert.deepEqual(names(sent).toSorted(), needSomeone);
    assert.deepEqual(names(open).toSorted(), [
      "note failed orders",
      "note poisoned shipping",
      ...needSomeone,
    ]);
    assert.match(headline, /^billing\/charge has been failing since the release at /);
    assert.equal(
      open[0].impact,
      "90 calls from 20 customers are failing; 90 calls to orders are blocked by them",
    );
    assert.equal(open[0].actions[0].to, deployments["billing-1"]);
    assert.doesNotMatch(JSON.stringify(await holdfast.admin.config()), /secret-path/);

    const browser = opened.adopt(await launch(), (one) => one.close());
    const page = await browser.newPage();
    await page.goto(sent.find(({ service }) => service === "billing").url);
    await page
      .getByRole("heading", { name: /^billing\/charge has been failing since the release at .*\d\d:\d\d$/ })
      .waitFor();
    const header = page.getByRole("banner");
    const timeline = page.getByRole("region", { name: "Timeline" });
    await page.getByRole("figure", { name: "Failure rate" }).getByText("Incident began").waitFor();
    await timeline.getByText(/delivered to/).waitFor();
    await header.getByText("1 urgent incident").waitFor();
    await press(page, "Acknowledge…");
    await page.getByLabel("Note").fill("calling the gateway");
    await press(page, "Acknowledge");
    await page.getByText(/^Acknowledged at .*: calling the gateway$/).waitFor();
    await timeline.getByText("Acknowledged: calling the gateway").waitFor();
    await header.getByText(/non-urgent incidents|problem/).waitFor();
    await press(page, "Unacknowledge");
    await header.getByText("1 urgent incident").waitFor();
    await press(page, "CLI command: Review a rollback");
    await page.getByText(/^holdfast services rollback billing/).waitFor();
    await page.getByRole("link", { name: "ada 5" }).click();
    await summary(page, "5 invocations");
    await page.getByRole("link", { name: "Overview" }).click();
    await page.getByRole("row", { name: /^billing Failing/ }).waitFor();
    await page.getByRole("link", { name: "wallets/ada and wallets/bo are waiting for each other" }).click();
    await press(page, "Cancel one of the calls…");
    await page.getByRole("button", { name: "Cancel 1" }).click();
    await summary(page, /^Lasted from .* to /);
  },
);
