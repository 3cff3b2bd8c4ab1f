/** End-to-end tests of the dashboard in a browser. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";

import { TerminalError } from "@holdfast/sdk/v1";
import { until } from "@holdfast/testkit";

import { heading, summary } from "../../../../../packages/ui/src/testing/browser-tabs.ts";
import { IN_BROWSER } from "../../../../../packages/ui/src/testing/browser.ts";
import { SlipwayClient } from "../api/client.ts";
import { DashboardHarness } from "./testing/dashboard-harness.ts";

/** Contains markup, right-to-left text, a direction override character, and a long run without spaces. */
const HOSTILE = `<img src=x onerror="document.title='taken'">שלום\u202Egnp.exe${"w".repeat(200)}`;

describe("the dashboard", IN_BROWSER, () => {
  let harness: DashboardHarness;
  let first: string;
  let second: string;
  let failed: string;

  before(async () => {
    harness = await DashboardHarness.start();
  });
  after(() => harness[Symbol.asyncDispose]());

  test("explains how to deploy when there is no project, and shows the project when it appears", async () => {
    const page = await harness.open("/");
    await page.getByText("Deploy your first application").waitFor();
    await page.getByText("npx slipway deploy path/to/your/application").waitFor();
    first = await harness.world.deploy();
    await summary(page, "Your project is healthy");
    await page.getByRole("link", { name: "shop.localhost" }).waitFor();
    await page.context().close();
  });

  test("names the command that activates passive data, until it is activated", async () => {
    const page = await harness.open("/");
    let passive: object | undefined = { backupAt: Date.now() };
    const machine = await new SlipwayClient({ url: harness.url }).machine();
    await page.route("**/v1/machine", (route) => route.fulfill({ json: { ...machine, passive } }));
    await page.reload();
    const command = page.getByRole("status").getByText("npx slipway activate");
    await command.waitFor();
    passive = undefined;
    await command.waitFor({ state: "detached" });
    await page.context().close();
  });

  test("lists failures first, with the reason and a suggested fix", async () => {
    const { builder } = harness.world.deps;
    builder.failure = new TerminalError(HOSTILE, { code: "build_command_failed" });
    failed = await harness.world.deploy({ name: "broken", origin: HOSTILE, actor: HOSTILE });
    builder.failure = undefined;
    const page = await harness.open("/");
    await summary(page, "1 project needs attention");
    await page.getByText("The latest deployment failed: The application's build failed.").waitFor();
    await page.getByRole("link", { name: "#1" }).first().click();
    await summary(page, "This deployment failed.");
    await page.getByText("Check the build log.").waitFor();
    assert.notEqual(await page.title(), "taken");
    await page.goBack();
    await summary(page, "1 project needs attention");
    await page.context().close();
  });

  test("does not show a crash-looping deployment as healthy", async () => {
    const { crashing } = harness.world.deps.regions[0];
    crashing.add(first);
    const page = await harness.open("/");
    await summary(page, "2 projects need attention");
    await page.getByText("The application keeps crashing: exit code 1.").waitFor();
    await page.getByText("Keeps crashing", { exact: true }).waitFor();
    await page.getByRole("link", { name: "shop", exact: true }).click();
    await summary(page, "shop keeps crashing");
    await page.getByText("Live, but keeps crashing").waitFor();
    crashing.clear();
    await page.context().close();
  });

  test("rolls back once for two hundred clicks, and shows which addresses change", async () => {
    second = await harness.world.deploy();
    const page = await harness.open("/projects/shop");
    await summary(page, "shop is live");
    await page.getByRole("button", { name: "Roll back…" }).click();
    const dialog = page.getByRole("dialog", { name: "Roll back to #1?" });
    await dialog.getByText("shop.localhost").waitFor();
    await dialog.getByLabel(/^Reason/).fill("prices were wrong");
    const confirmButton = dialog.getByRole("button", { name: "Roll back" });
    await confirmButton.evaluate((button: HTMLElement) => {
      for (let click = 0; click < 200; click++) button.click();
    });
    await page.getByText("Deployments up to #2 are on hold and will not go live automatically.").waitFor();
    const { id, live } = await harness.world.production();
    assert.equal(live, first);
    const switches = await harness.world.views.history(id);
    assert.equal(switches.filter(({ kind }) => kind === "rollback").length, 1);
    await page.getByRole("link", { name: "History" }).click();
    await page.getByText("prices were wrong").last().waitFor();
    await page.getByRole("button", { name: "Lift hold" }).click();
    await page.getByText("are on hold and will not go live automatically").waitFor({ state: "detached" });
    await page.context().close();
  });

  test("offers a deployment's available actions, including by keyboard", async () => {
    const page = await harness.open(`/deployments/${second}`);
    await heading(page, /^shop #2/);
    await page.getByText("Differences from the live version").waitFor();
    const promote = page.getByRole("button", { name: "Promote…" });
    await promote.focus();
    await page.keyboard.press("Enter");
    await page.getByRole("dialog", { name: "Switch traffic to #2?" }).waitFor();
    await page.keyboard.press("Escape");
    assert.equal((await harness.world.production()).live, first);
    await until(() => promote.evaluate((button) => button === document.activeElement), "the focus to return");
    await page.keyboard.press("Enter");
    await page.getByRole("button", { name: "Promote", exact: true }).click();
    await summary(page, "This deployment is live.");
    await page.context().close();
  });

  test("streams a log, searches it, and jumps to its first error", async () => {
    harness.print(
      second,
      "build",
      `> tsc\nsrc/a.ts(3,7): error TS2322: a string is not a number\n${"more\n".repeat(300)}`,
    );
    const page = await harness.open(`/deployments/${second}?log=build`);
    const log = page.getByRole("log", { name: "Log of build" });
    await log.getByText("more").last().waitFor();
    harness.print(second, "build", `${HOSTILE}\n`);
    await log.getByText("<img src=x").waitFor();
    await page.getByRole("button", { name: "First error" }).click();
    await until(
      () =>
        log
          .locator(".error")
          .first()
          .evaluate((line) => line === document.activeElement),
      "the error",
    );
    await page.getByLabel("Search the log").fill("TSC");
    await page.getByText("1 found").waitFor();
    await page.context().close();
  });

  test("sets variables without ever showing secrets, and adds a host name", async () => {
    const page = await harness.open("/projects/shop/production/variables");
    await page.getByLabel("Name").fill("STRIPE_KEY");
    await page.getByLabel("Value").fill("sk_live_1");
    await page.getByRole("button", { name: "Save" }).click();
    await page.getByRole("listitem").filter({ hasText: "STRIPE_KEY" }).getByText("secret").waitFor();
    await until(async () => (await page.getByLabel("Name").inputValue()) === "", "an empty form");
    await page.getByLabel("Value").fill("A=1\nB=two words\n");
    await page.getByRole("checkbox").uncheck();
    await page.getByRole("button", { name: "Save" }).click();
    await page.getByText("two words").last().waitFor();
    assert.doesNotMatch(await page.content(), /sk_live_1/);
    await page.getByRole("button", { name: "Remove A" }).click();
    await page.getByRole("dialog").getByRole("button", { name: "Remove" }).click();
    await page.getByRole("button", { name: "Remove A" }).waitFor({ state: "detached" });
    await page.getByRole("button", { name: "Show variables for all previews" }).click();
    await page.getByText("No variables", { exact: true }).waitFor();
    await page.getByLabel("Value").fill("PORT=3000\nMAIL=test");
    await page.getByRole("button", { name: "Save" }).click();
    await page.getByRole("button", { name: "Remove MAIL" }).waitFor();
    await page.getByText("Skipped, because Slipway sets them").waitFor();
    await page.getByRole("link", { name: "Domains" }).click();
    await page.getByLabel("Domain name").fill("http://no");
    await page.getByRole("button", { name: "Add domain" }).click();
    await page.getByText(/is not a valid host name/).waitFor();
    assert.equal(await page.getByLabel("Domain name").inputValue(), "http://no");
    await page.getByLabel("Domain name").fill("shop.example.com");
    await page.getByRole("button", { name: "Add domain" }).click();
    await page.getByText("Ordering a certificate", { exact: true }).waitFor();
    harness.world.deps.certificates.states.set("shop.example.com", {
      problem: HOSTILE,
      hint: "Its DNS entry has to lead here.",
      retryAt: Date.now() + 3_600_000,
    });
    await page.reload();
    await page.getByText("No certificate: HTTPS is unavailable").waitFor();
    await page.getByRole("button", { name: "Retry now: order a certificate for shop.example.com" }).click();
    await page.getByText("Ordering a certificate", { exact: true }).waitFor();
    harness.world.deps.certificates.states.set("shop.example.com", {
      issuer: HOSTILE,
      validUntil: Date.now() + 86_400_000,
      problem: "It expires soon, and Slipway does not renew it.",
    });
    await page.context().close();
  });

  test("deletes a project only after its name is typed, and offers to restore it on each of its pages", async () => {
    const page = await harness.open("/projects/shop/production/settings");
    await page.getByRole("button", { name: "Delete project…" }).click();
    const dialog = page.getByRole("dialog", { name: "Delete shop?" });
    const confirmButton = dialog.getByRole("button", { name: "Delete" });
    await dialog.getByLabel(/^Type shop/).fill("sho");
    assert.ok(await confirmButton.isDisabled());
    await dialog.getByLabel(/^Type shop/).fill("shop");
    await confirmButton.click();
    for (const path of ["/", `/deployments/${second}`, "/projects/shop"]) {
      await page.goto(`${harness.url}/#${path}`);
      await page.getByRole("region", { name: "Deletion of shop" }).waitFor();
    }
    await page.getByRole("button", { name: "Restore" }).click();
    await page.getByRole("region", { name: "Deletion of shop" }).waitFor({ state: "detached" });
    await summary(page, "shop is live");
    await page.context().close();
  });

  test("shows a token once, and a revoked token no longer works", async () => {
    const page = await harness.open("/tokens");
    await page.getByText("No tokens", { exact: true }).waitFor();
    await page.getByLabel("Name").fill("ci");
    await page.getByLabel("Role").selectOption("read");
    await page.getByLabel("Limit to projects").fill("shop, blog");
    await page.getByRole("button", { name: "Create token" }).click();
    const created = page.getByRole("region", { name: "Token for ci" });
    const token = await created.getByLabel("Token", { exact: true }).innerText();
    const client = new SlipwayClient({ url: harness.url, token });
    assert.deepEqual(await client.whoAmI(), { actor: "ci", role: "read", projects: ["blog", "shop"] });
    await page.reload();
    await page.getByText("read, limited to blog, shop").waitFor();
    await page.getByRole("button", { name: "Revoke ci" }).click();
    assert.ok(!(await page.content()).includes(token));
    await page.getByRole("button", { name: "Revoke token" }).click();
    await page.getByText("No tokens", { exact: true }).waitFor();
    await assert.rejects(client.whoAmI(), { code: "token_unknown" });
    await page.context().close();
  });

  test("reports a lost connection, and catches up after reconnecting", async () => {
    const page = await harness.open("/");
    await summary(page, "1 project needs attention");
    await harness.closeServer();
    await page.getByText(/^Slipway has been unreachable since/).waitFor();
    await harness.world.deploy({ name: "blog", origin: "/blog" });
    await harness.openServer();
    // The button is gone if the page has already reconnected automatically.
    await page.getByRole("button", { name: "Retry now" }).evaluateAll(([button]) => button?.click());
    await page.getByRole("link", { name: "blog", exact: true }).waitFor();
    await page.getByText(/^Slipway has been unreachable since/).waitFor({ state: "detached" });
    await page.context().close();
  });

  test("reports a database outage and its end", async () => {
    const { presence } = harness.world.deps.database;
    const page = await harness.open("/");
    await summary(page, "1 project needs attention");
    presence.lost("The database is unavailable: it is read-only.");
    const notice = page.getByText(
      /^The database is unavailable: it is read-only\. This page may be out of date/,
    );
    await notice.waitFor();
    presence.found();
    await notice.waitFor({ state: "detached" });
    await page.context().close();
  });

  test("has no page that is hard to read, inaccessible to screen readers, or wider than the window", async () => {
    const project = "/projects/shop/production";
    const tabs = ["deployments", "logs", "variables", "domains", "switches", "settings"].map(
      (tab) => `${project}/${tab}`,
    );
    const pages = ["/", "/deployments", "/machine", "/audit", "/tokens", "/nowhere", project, ...tabs];
    const all = [...pages, `/deployments/${second}?log=build`, `/deployments/${failed}`];
    assert.deepEqual(await harness.usabilityIssues(all), []);
  });

  test("caused no browser errors or warnings", () => assert.deepEqual(harness.complaints, []));
});
