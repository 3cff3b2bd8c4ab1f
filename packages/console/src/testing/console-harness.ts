/** A real server with real handlers and a browser, for the tests of the console. Each file of tests has its own. */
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

import { launch } from "../../../ui/src/testing/browser.ts";
import { findHardToUse, hurried, openTab } from "../../../ui/src/testing/tabs.ts";

const ROOT = join(import.meta.dirname, "../../../..");
export const TOKEN = "a token, with spaces";
/** Of people with other roles, by their names. */
export const TOKENS = { "vera:viewer": "to look", "otto:operator": "to act" } as const;
const HASHED = Object.entries(TOKENS).map(
  ([who, token]) => `${who}=${createHash("sha256").update(token).digest("hex")}`,
);

export const TOKEN_SETTINGS = {
  HOLDFAST_ADMIN_TOKEN: TOKEN,
  HOLDFAST_ADMIN_TOKENS: HASHED.join(","),
} as const;

export class ConsoleHarness {
  /** These are there from the first `before` of the tests on. */
  handlers!: ServedEndpoint;
  server!: EngineProcess;
  holdfast!: Client;
  #browser!: Browser;
  /** Of all tests: loading it again takes a third of the time that a new one takes. */
  #tab: Page | undefined;
  /** What the browser complained about. It fails the test in which it comes. */
  readonly #complaints: string[] = [];
  readonly #opened = new AsyncDisposableStack();

  /** Call it in a `describe`: it starts before the tests, with the services registered, and ends after them. */
  constructor(services: readonly Servable[], settings: () => EngineOptions["settings"] = () => ({})) {
    before(() => this.#start(services, settings()));
    afterEach(() => assert.deepEqual(this.#complaints.splice(0), []));
    after(() => this.#opened.disposeAsync());
  }

  async #start(services: readonly Servable[], settings: EngineOptions["settings"] = {}): Promise<void> {
    // The server may run from the sources, and then it reads the page that was built last.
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

  /** Handlers at an address of their own, which is not registered. */
  async serve(services: readonly Servable[]): Promise<ServedEndpoint> {
    const endpoint = await serve({ services, port: 0, log: () => {} });
    return this.#opened.adopt(endpoint, () => endpoint.close());
  }

  /** Serves and registers handlers. Returns the id of the deployment. */
  async deploy(services: readonly Servable[]): Promise<string> {
    const { url } = await this.serve(services);
    return (await this.holdfast.admin.deployments.register({ url })).deployment?.id ?? "";
  }

  /** Sends to a handler: `["deploy", "shop@42", "run"]`. Returns the id of the invocation. */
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

  /** The newest invocation of a handler. */
  async find(service: string, handler: string) {
    const [found] = (await this.holdfast.admin.invocations.list({ service, handler })).items;
    if (found === undefined) throw new Error(`${service}/${handler} was not called`);
    return found;
  }

  /** Waits until the newest invocation of a handler is like this. */
  async reaches(
    service: string,
    handler: string,
    isThere: (found: InvocationSummary) => boolean,
  ): Promise<void> {
    await until(async () => isThere(await this.find(service, handler)), `${service}/${handler}: ${isThere}`);
  }

  /** The console at the place behind "#", signed in, as a browser shows it that has never been there. */
  async open(hash: string, token: string = TOKEN): Promise<Page> {
    this.#tab ??= await hurried(await this.newTab());
    return this.#signIn(this.#tab, hash, token);
  }

  /** Like `open`, in a tab that the test may change, and has to close. Requests for `blocked` addresses fail, as behind some proxies. */
  async openApart(hash: string, blocked: readonly string[] = []): Promise<Page> {
    return this.#signIn(await this.newTab(blocked), hash, TOKEN);
  }

  newTab(blocked: readonly string[] = []): Promise<Page> {
    return openTab({ browser: this.#browser, complaints: this.#complaints, blocked });
  }

  async #signIn(page: Page, hash: string, token: string): Promise<Page> {
    // A page of the same origin without scripts, so that the console that was open does nothing more.
    await page.goto(`${this.server.adminUrl}/livez`);
    await page.evaluate((value) => {
      localStorage.clear();
      sessionStorage.setItem("holdfast.adminToken", value);
    }, token);
    await page.goto(`${this.server.adminUrl}/#${hash}`);
    await page.getByRole("navigation").waitFor();
    return page;
  }

  /** Fails with what `findHardToUse` finds. */
  async checkUse(
    paths: readonly string[],
    prepare?: (page: Page, path: string) => Promise<void>,
  ): Promise<void> {
    // The stream of changes never ends, and what is waited for is that nothing is under way.
    const open = (): Promise<Page> => this.openApart("/", ["**/changes*"]);
    assert.deepEqual(await findHardToUse(open, this.server.adminUrl, paths, prepare), []);
  }
}
