/** The harness for console tests: a real server, real handlers and a browser. Each test file creates its own. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { join } from "node:path";
import { after, afterEach, before } from "node:test";

import { connect, type Client } from "@holdfast/client";
import type { InvocationSummary } from "@holdfast/protocol";
import { serve, type Servable, type ServedEndpoint } from "@holdfast/sdk";
import { EngineProcess, TemporaryDirectory, until, type EngineOptions } from "@holdfast/testkit";
import type { Browser, Page } from "playwright-core";

import { findUsabilityIssues, speedUpPolling, openTab } from "../../../ui/src/testing/browser-tabs.ts";
import { launch } from "../../../ui/src/testing/browser.ts";

const ROOT = join(import.meta.dirname, "../../../..");
export const TOKEN = "a token, with spaces";
/** The tokens of users with other roles, keyed by name and role. */
export const TOKENS = { "vera:viewer": "to look", "otto:operator": "to act" } as const;
const HASHED = Object.entries(TOKENS).map(
  ([who, token]) => `${who}=${createHash("sha256").update(token).digest("hex")}`,
);

export const TOKEN_SETTINGS = {
  HOLDFAST_ADMIN_TOKEN: TOKEN,
  HOLDFAST_ADMIN_TOKENS: HASHED.join(","),
} as const;

export class ConsoleHarness {
  /** These fields are set in the suite's first `before` hook. */
  handlers!: ServedEndpoint;
  server!: EngineProcess;
  holdfast!: Client;
  #browser!: Browser;
  /** The tab that all tests share. Reloading it takes a third as long as opening a new one. */
  #tab: Page | undefined;
  /** The errors that the browser has reported. Any error fails the test that is running at the time. */
  readonly #complaints: string[] = [];
  readonly #opened = new AsyncDisposableStack();

  /**
   * Call this inside a `describe`. The harness starts and registers the services before the tests, and shuts down after the
   * tests.
   */
  constructor(services: readonly Servable[], settings: () => EngineOptions["settings"] = () => ({})) {
    before(() => this.#start(services, settings()));
    afterEach(() => assert.deepEqual(this.#complaints.splice(0), []));
    after(() => this.#opened.disposeAsync());
  }

  async #start(services: readonly Servable[], settings: EngineOptions["settings"] = {}): Promise<void> {
    // A server that runs from source serves the most recent build of the console, so build it first.
    execFileSync(process.execPath, [join(ROOT, "tools/package/library.mjs"), "console"]);
    const data = this.#opened.use(new TemporaryDirectory()).path;
    this.handlers = await this.serve(services);
    this.server = this.#opened.use(
      await EngineProcess.start({ data, settings, environment: TOKEN_SETTINGS }),
    );
    this.#browser = this.#opened.use(await launch());
    const { ingressUrl: url, adminUrl } = this.server;
    this.holdfast = connect({ url, adminUrl, adminToken: TOKEN });
    await this.holdfast.admin.deployments.register({ url: this.handlers.url });
  }

  /** Serves handlers at a new address without registering them. */
  async serve(services: readonly Servable[]): Promise<ServedEndpoint> {
    const endpoint = await serve({ services, port: 0, log: () => {} });
    return this.#opened.adopt(endpoint, () => endpoint.close());
  }

  /** Serves and registers handlers. Returns the id of the deployment. */
  async deploy(services: readonly Servable[]): Promise<string> {
    const { url } = await this.serve(services);
    return (await this.holdfast.admin.deployments.register({ url })).deployment?.id ?? "";
  }

  /** Sends a call to a handler, such as `["deploy", "shop@42", "run"]`. Returns the invocation id. */
  async send(address: readonly string[], input?: unknown): Promise<string> {
    const response = await fetch(
      `${this.server.ingressUrl}/${address.map(encodeURIComponent).join("/")}/send`,
      {
        method: "POST",
        headers: { "content-type": "application/json" },
        ...(input === undefined ? {} : { body: JSON.stringify(input) }),
      },
    );
    const text = await response.text();
    if (response.status !== 202) throw new Error(text);
    return (JSON.parse(text) as { readonly invocationId: string }).invocationId;
  }

  /** Returns the most recent invocation of a handler. */
  async find(service: string, handler: string) {
    const [found] = (await this.holdfast.admin.invocations.list({ service, handler })).items;
    if (found === undefined) throw new Error(`${service}/${handler} was not called`);
    return found;
  }

  /** Waits until the most recent invocation of a handler satisfies `isThere`. */
  async reaches(
    service: string,
    handler: string,
    isThere: (found: InvocationSummary) => boolean,
  ): Promise<void> {
    await until(async () => isThere(await this.find(service, handler)), `${service}/${handler}: ${isThere}`);
  }

  /** Opens the console at the given URL fragment, signed in and with empty local storage. */
  async open(hash: string, token: string = TOKEN): Promise<Page> {
    this.#tab ??= await speedUpPolling(await this.newTab());
    return this.#signIn(this.#tab, hash, token);
  }

  /**
   * Like `open`, but uses a separate tab that the test may modify and must close. Requests to `blocked` URLs fail, as they
   * do behind some proxies.
   */
  async openApart(hash: string, blocked: readonly string[] = []): Promise<Page> {
    return this.#signIn(await this.newTab(blocked), hash, TOKEN);
  }

  newTab(blocked: readonly string[] = []): Promise<Page> {
    return openTab({ browser: this.#browser, complaints: this.#complaints, blocked });
  }

  async #signIn(page: Page, hash: string, token: string): Promise<Page> {
    // Load a same-origin page without scripts, to stop the console that was open before.
    await page.goto(`${this.server.adminUrl}/livez`);
    await page.evaluate((value) => {
      localStorage.clear();
      sessionStorage.setItem("holdfast.adminToken", value);
    }, token);
    await page.goto(`${this.server.adminUrl}/#${hash}`);
    await page.getByRole("navigation").waitFor();
    return page;
  }

  /** Fails if `findUsabilityIssues` reports any problems. */
  async checkUse(
    paths: readonly string[],
    prepare?: (page: Page, path: string) => Promise<void>,
  ): Promise<void> {
    // Block the change stream. It never ends, and the check waits for the network to be idle.
    const open = (): Promise<Page> => this.openApart("/", ["**/changes*"]);
    assert.deepEqual(await findUsabilityIssues(open, this.server.adminUrl, paths, prepare), []);
  }
}
