/** Pages follow what happens, over one connection, and without it. */
import assert from "node:assert/strict";
import { connect, createServer, type Socket } from "node:net";
import { after, before, describe, test } from "node:test";

import { freePort } from "@holdfast/testkit";
import type { Page } from "playwright-core";

import { IN_BROWSER } from "../testing/browser.ts";
import { ConsoleRig, TOKEN } from "../testing/console-rig.ts";
import { sampleServices } from "../testing/sample-services.ts";
import { heading } from "../testing/tabs.ts";

describe("live changes", IN_BROWSER, () => {
  let rig: ConsoleRig;

  before(async () => {
    rig = await ConsoleRig.start(sampleServices);
  });
  after(() => rig[Symbol.asyncDispose]());

  /** Paths of the requests that the page sends within a time. */
  async function requests(page: Page, ms: number): Promise<readonly string[]> {
    const paths: string[] = [];
    page.on("request", (request) => paths.push(new URL(request.url()).pathname));
    await page.waitForTimeout(ms);
    return paths;
  }

  test("a page asks when something has changed, and otherwise hardly ever", async () => {
    const page = await rig.open("/");
    await heading(page, "Nothing is open");
    // Once more, because something may have changed before it was connected, and once because times on the page grow old.
    const asked = (await requests(page, 15_000)).filter((path) => path === "/health");
    assert.ok(asked.length <= 2, `${asked.length} times`);
    await rig.send(["shop", "a", "open"]);
    await rig.send(["shop", "a", "sell"]);
    await heading(page, "1 waits until others are done");
    await page.context().close();
  });

  test("the page of one invocation follows it to its end", async () => {
    const id = await rig.send(["deploy", "live@1", "run"], "shop");
    const page = await rig.open(`/invocations/${id}`);
    await heading(page, /^Waits for promise/);
    await rig.holdfast.admin.settlePromise("deploy", "live@1", "approval").resolve({ ok: true });
    await heading(page, /^Done after/);
    await page.context().close();
  });

  test("a lost connection is shown, and taken up again", async () => {
    const port = Number(new URL(rig.server.adminUrl).port);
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
    const page = await rig.browser.newPage();
    await page.goto(`http://127.0.0.1:${there}/`);
    await page.getByLabel("Admin token").fill(TOKEN);
    await page.keyboard.press("Enter");
    await page.getByText("Healthy").waitFor();
    await cut();
    await page.getByText(/^No answer from the server since/).waitFor();
    await listen();
    await page.getByText("Healthy").waitFor();
    await page.close();
    await cut();
  });

  test("behind a proxy that cuts the connection, pages ask every few seconds", async () => {
    const page = await rig.open("/invocations/none", undefined, undefined, ["**/changes*"]);
    await page.goto(`${rig.server.adminUrl}/#/`);
    await heading(page, /until others are done/);
    await rig.holdfast.admin.invocations.bulk({ action: "kill", filter: { service: "shop" } });
    await heading(page, "Nothing is open");
    await page.context().close();
  });
});
