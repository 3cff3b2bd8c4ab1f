/** Tests that pages stay up to date, both with and without the connection for changes. */
import assert from "node:assert/strict";
import { connect, createServer, type Socket } from "node:net";
import { describe, test } from "node:test";

import { freePort } from "@holdfast/testkit";
import type { Page } from "playwright-core";

import { speedUpPolling, summary } from "../../../ui/src/testing/browser-tabs.ts";
import { IN_BROWSER } from "../../../ui/src/testing/browser.ts";
import { ConsoleHarness, TOKEN } from "../testing/console-harness.ts";
import { sampleServices } from "../testing/sample-services.ts";

describe("live changes", IN_BROWSER, () => {
  const harness = new ConsoleHarness(sampleServices);

  /** Advances the page's clock. After each second, gives the page time to receive its pending responses. */
  async function pass(page: Page, seconds: number): Promise<void> {
    for (let second = 0; second < seconds; second++) {
      await page.clock.runFor(1_000);
      await harness.holdfast.admin.health();
    }
  }

  test("a page refetches when something changes, and rarely otherwise", async () => {
    const page = await harness.openApart("/");
    await page.clock.install();
    await page.reload();
    await page.getByText("No invocations are in flight.").waitFor();
    const requested: string[] = [];
    page.on("request", (request) => request.url().endsWith("/health") && requested.push(request.url()));
    await pass(page, 15);
    // One request is allowed because something may have changed before the page connected, and one because the displayed
    // times go stale.
    assert.ok(requested.length <= 2, `${requested.length} times`);
    await harness.send(["shop", "a", "open"]);
    await harness.send(["shop", "a", "sell"]);
    await pass(page, 10);
    await page.getByRole("link", { name: "1 Queued for key" }).waitFor();
    await page.close();
  });

  test("an invocation's page updates until the invocation completes", async () => {
    const id = await harness.send(["deploy", "live@1", "run"], "shop");
    const page = await harness.open(`/invocations/${id}`);
    await summary(page, /^Waiting for promise/);
    await harness.holdfast.admin.settlePromise("deploy", "live@1", "approval").resolve({ ok: true });
    await summary(page, /^Succeeded after/);
  });

  test("a lost connection is shown and then restored", async () => {
    const port = Number(new URL(harness.server.adminUrl).port);
    const sockets = new Set<Socket>();
    const network = createServer((socket) => {
      const other = connect(port, "127.0.0.1");
      for (const end of [socket, other]) {
        sockets.add(end);
        end.on("error", () => {});
      }
      socket.pipe(other).pipe(socket);
    });
    const there = await freePort();
    const listen = () => new Promise<void>((resolve) => network.listen(there, "127.0.0.1", resolve));
    const cut = async (): Promise<void> => {
      const closed = new Promise((resolve) => network.close(resolve));
      for (const socket of sockets) socket.destroy();
      await closed;
    };
    await listen();
    const page = await speedUpPolling(await harness.newTab());
    await page.goto(`http://127.0.0.1:${there}/`);
    await page.getByLabel("Admin token").fill(TOKEN);
    await page.keyboard.press("Enter");
    await page.getByText("Server is healthy").waitFor();
    await cut();
    await page.getByText(/^The server has been unreachable since/).waitFor();
    await listen();
    await page.getByText("Server is healthy").waitFor();
    await page.close();
    await cut();
  });

  test("behind a proxy that drops the connection, pages poll every few seconds", async () => {
    const page = await harness.openApart("/", ["**/changes*"]);
    await page.clock.install();
    await page.reload();
    await page.getByRole("link", { name: "1 Queued for key" }).waitFor();
    await harness.holdfast.admin.invocations.bulk({ action: "kill", filter: { service: "shop" } });
    await harness.reaches("shop", "sell", ({ status }) => status === "completed");
    await pass(page, 10);
    await page.getByText("No invocations are in flight.").waitFor();
    await page.close();
  });
});
