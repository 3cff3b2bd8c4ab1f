/** Tests the search box in a browser. */
import assert from "node:assert/strict";
import { before, describe, test } from "node:test";

import { handler, service } from "@holdfast/sdk";

import { heading, press, summary } from "../../../ui/src/testing/browser-tabs.ts";
import { IN_BROWSER } from "../../../ui/src/testing/browser.ts";
import { ConsoleHarness } from "../testing/console-harness.ts";
import { HOSTILE, sampleServices } from "../testing/sample-services.ts";

const mail = service("mail", {
  send: handler({ tags: (customer: string) => ({ customer }) }, async (_ctx, _customer: string) => {}),
  digest: handler({ schedule: { cron: "0 2 1 1 *" } }, async () => {}),
});

describe("the search box", IN_BROWSER, () => {
  const harness = new ConsoleHarness([...sampleServices, mail]);
  let id: string;

  before(async () => {
    id = await harness.send(["deploy", "web@42", "run"], "web");
    await harness.send(["shop", HOSTILE, "open"]);
    await harness.send(["bank", "refuse"]);
    await harness.send(["mail", "send"], "acme");
    await harness.reaches("mail", "send", ({ status }) => status === "completed");
  });

  async function search(page, text: string): Promise<void> {
    await page.keyboard.press("Control+k");
    await page.getByRole("combobox", { name: /^Search/ }).fill(text);
  }

  test("Enter opens the best match, even before the results have arrived", async () => {
    const page = await harness.open("/");
    await search(page, ` ${id} `);
    await page.keyboard.press("Enter");
    await heading(page, "deploy/web@42/run");
    assert.equal(await page.getByRole("dialog").count(), 0);
  });

  test("finds keys, tags, services, schedules and pages", async () => {
    const page = await harness.open("/");
    const open = async (text, name) => {
      await search(page, text);
      await page.getByRole("option", { name }).click();
    };
    await open("web@", /^deploy\/web@42 Workflow/);
    await heading(page, "deploy/web@42/run");
    await open("card declined", /^Errors that contain/);
    await summary(page, "1 invocation");
    await page.getByRole("row", { name: /bank\/refuse/ }).waitFor();
    await open("acm", "customer=acme Tag");
    await page.getByRole("row", { name: /mail\/send acme/ }).waitFor();
    await open("<img", /^shop\/<img src=x/);
    await summary(page, /^Locked by open/);
    await open("BANK", "bank Service");
    await heading(page, "bank");
    await open("digest", "mail/digest Schedule");
    await heading(page, "mail/digest");
    await open("audit", "Audit log Page");
    await heading(page, "Audit log");
    assert.equal(await page.locator("img").count(), 0);
  });

  test("works with the arrow keys, and says when nothing matches", async () => {
    const page = await harness.open("/");
    await search(page, "");
    await page.keyboard.press("ArrowUp");
    await page.getByRole("option", { name: "Health Page", selected: true }).waitFor();
    await page.keyboard.type("nothing=");
    await page.getByText("No matches.").waitFor();
    await page.keyboard.press("Escape");
    await page.getByRole("dialog").waitFor({ state: "detached" });
  });

  test("passes the accessibility checks", async () => {
    await harness.checkUse(["/"], async (page) => {
      await press(page, /^Search/);
      await page.keyboard.type(id.slice(0, 10));
      await page.getByRole("option", { name: /deploy\/web@42/ }).waitFor();
    });
  });
});
