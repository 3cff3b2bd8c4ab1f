/** Tests the console behind a reverse proxy. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, request } from "node:http";
import { describe, test, type TestContext } from "node:test";

import { ADMIN_TOKEN_HEADER } from "@holdfast/protocol";
import { service } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";
import type { Page } from "playwright-core";

import { IN_BROWSER } from "../../../ui/src/testing/browser.ts";
import { ConsoleHarness, TOKEN } from "../testing/console-harness.ts";

const PREFIX = "/ops/holdfast";
const LOGIN = { username: "ada", password: "secret" };

describe("behind a proxy, the console", IN_BROWSER, () => {
  const harness = new ConsoleHarness([service("notes", { add: async () => {} })]);

  /** Serves the admin port under `PREFIX`, and returns a tab and the requests that the proxy has passed on. */
  async function openProxy(t: TestContext, hasLogin: boolean) {
    const passed = [];
    const proxy = createServer((req, res) => {
      const { url, method, headers } = req;
      if (!url.startsWith(PREFIX)) return void res.writeHead(404).end();
      if (hasLogin && headers.authorization !== `Basic ${btoa(`${LOGIN.username}:${LOGIN.password}`)}`)
        return void res.writeHead(401, { "www-authenticate": 'Basic realm="ops"' }).end();
      const path = url.slice(PREFIX.length).replace(/^\/?(index\.html)?/, "/");
      passed.push({ path, headers });
      const upstream = request(harness.server.adminUrl + path, { method, headers }, (response) =>
        response.pipe(res.writeHead(response.statusCode, response.headers)),
      );
      req.pipe(upstream).on("error", () => res.destroy());
      res.on("close", () => upstream.destroy());
    });
    await once(proxy.listen(0, "127.0.0.1"), "listening");
    const page = await harness.newTab();
    t.after(async () => {
      await page.context().close();
      proxy.close().closeAllConnections();
    });
    return { page, passed, url: `http://127.0.0.1:${proxy.address().port}${PREFIX}` };
  }

  async function signIn(page: Page, token: string): Promise<void> {
    await page.getByLabel("Admin token").fill(token);
    await page.getByRole("button", { name: "Sign in" }).click();
  }

  for (const suffix of ["", "/", "/index.html"])
    test(`works at ${PREFIX}${suffix}, and sends a bearer token`, async (t) => {
      const { page, passed, url } = await openProxy(t, false);
      await page.goto(`${url}${suffix}#/services`);
      await signIn(page, TOKEN);
      await page.getByRole("link", { name: "notes" }).first().waitFor();
      assert.ok(passed.every(({ headers }) => headers[ADMIN_TOKEN_HEADER] === undefined));
    });

  test("signs in with Basic authentication, and asks for the proxy's password only once", async (t) => {
    const { page, passed, url } = await openProxy(t, true);
    const browser = await page.context().newCDPSession(page);
    let dialogs = 0;
    // A request can be cancelled before it is continued.
    const send = (...args) => void browser.send(...args).catch(() => undefined);
    browser.on("Fetch.requestPaused", ({ requestId }) => send("Fetch.continueRequest", { requestId }));
    browser.on("Fetch.authRequired", ({ requestId }) => {
      dialogs += 1;
      const authChallengeResponse = { response: "ProvideCredentials", ...LOGIN };
      send("Fetch.continueWithAuth", { requestId, authChallengeResponse });
    });
    await browser.send("Fetch.enable", { handleAuthRequests: true });

    await page.goto(`${url}#/services`);
    await signIn(page, "wrong");
    await page.getByText("This token is not valid.").waitFor();
    await signIn(page, TOKEN);
    await page.getByRole("link", { name: "notes" }).first().waitFor();
    await until(() =>
      passed.some(
        ({ path, headers }) => path.startsWith("/changes") && headers[ADMIN_TOKEN_HEADER] === TOKEN,
      ),
    );
    assert.equal(dialogs, 1);
  });
});
