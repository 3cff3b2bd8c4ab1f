/** A server, a series of releases of one triggered handler, and a record of what that handler has done. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { TestContext } from "node:test";

import { connect } from "@holdfast/client";
import { OPEN_STATUSES } from "@holdfast/protocol";
import { fetchHandler, handler, service, TerminalError, toNodeHandler } from "@holdfast/sdk";
import { loadConfig, startServer } from "@holdfast/server";
import { EngineProcess, TemporaryDirectory, until } from "@holdfast/testkit";

import { addressesOf, commandsWith, served } from "./command-harness.ts";

const POLLING = { pauseMs: 100 };

/** Rejects each event of a batch separately, because a batch that is rejected as a whole pauses instead of failing. */
function issuesOf(input: unknown) {
  const message = "is wrong";
  return Array.isArray(input) ? input.map((_, index) => ({ message, path: [index] })) : [{ message }];
}

export type Mode = "server" | "process" | "partitions" | "fetchHandler" | "embedded";

/** One kind of trigger. It starts the handler that the first release calls mail/send. */
export type TriggerKind = {
  /** The `kind` in the comparison of triggers. */
  readonly kind: string;
  readonly options: object;
  /** Set if the trigger is stored under the handler's name, instead of being declared by the handler. */
  readonly isStored?: true;
  readonly setUp?: (world: TriggerHarness) => Promise<unknown>;
  /** Absent for a schedule, which fires every second. */
  readonly send?: (world: TriggerHarness, item: number) => Promise<unknown>;
};

export type Release = {
  readonly service?: string;
  readonly handler?: string;
  /** Declares the names as a rename of mail/send. */
  readonly isRename?: boolean;
};

export class TriggerHarness implements AsyncDisposable {
  readonly cli = commandsWith(() => addressesOf(this.server));
  readonly folder = new TemporaryDirectory();
  /** The items in the order in which they were handled: a number that was sent, or the second of an occurrence. */
  readonly handled: Array<{ readonly item: number; readonly release: number; readonly id: string }> = [];
  readonly trigger: TriggerKind;
  /** What goes wrong with new items. */
  fault: "throws" | "hangs" | "schema" | undefined;
  sent = 0;
  server!: { readonly ingressUrl: string; readonly adminUrl: string };
  data = this.folder.file("data");
  readonly #mode: Mode;
  readonly #endpoints = new AsyncDisposableStack();
  #stop: () => Promise<unknown> = async () => {};
  #releases = 0;

  private constructor(trigger: TriggerKind, mode: Mode) {
    this.trigger = trigger;
    this.#mode = mode;
  }

  static async start(t: TestContext, trigger: TriggerKind, mode: Mode): Promise<TriggerHarness> {
    const world = new TriggerHarness(trigger, mode);
    t.after(() => world[Symbol.asyncDispose]());
    if (mode !== "embedded") await world.restart();
    await world.deploy({});
    await trigger.setUp?.(world);
    return world;
  }

  get admin() {
    return connect({ url: this.server.ingressUrl, adminUrl: this.server.adminUrl }).admin;
  }

  /** Stops the server and starts it again. A server in its own process is killed. */
  async restart(services = []): Promise<void> {
    await this.#stop();
    if (this.#mode === "process" || this.#mode === "partitions") {
      const settings = this.#mode === "partitions" ? { "partitions.count": 2 } : {};
      const server = await EngineProcess.start({ data: this.data, settings });
      [this.server, this.#stop] = [server, () => (this.#mode === "process" ? server.kill() : server.stop())];
      return;
    }
    const config = loadConfig({ arguments: { data: this.data, "ingress.port": 0, "admin.port": 0 } });
    const server = await startServer({ config, services, onLog: () => {} });
    [this.server, this.#stop] = [server, () => server.close()];
  }

  #services({ service: name = "mail", handler: handlerName = "send", isRename = false }: Release) {
    const release = (this.#releases += 1);
    const validate = (value) => (this.fault === "schema" ? { issues: issuesOf(value) } : { value });
    const input = { "~standard": { version: 1, vendor: "test", validate } };
    const options = {
      ...this.trigger.options,
      input,
      ...(isRename && handlerName !== "send" && { renamedFrom: "send" }),
    };
    const triggered = handler(options, async (ctx, value) => {
      const fault = await ctx.run("fault", () => this.fault ?? null);
      if (fault === "throws") throw new TerminalError("failed on purpose");
      if (fault === "hangs") await ctx.sleep("1h");
      const items = this.trigger.send === undefined ? [Number(ctx.schedule.due) / 1000] : [value].flat();
      const id = ctx.invocationId;
      await ctx.run("handle", () => {
        // A step that was running when the server stopped can run again, but only in the same invocation.
        if (!this.handled.some((each) => each.id === id))
          this.handled.push(...items.map((item) => ({ item, release, id })));
      });
    });
    const renamed = isRename && name !== "mail" ? { renamedFrom: "mail" } : {};
    return [service("shop", { ping: async () => {} }), service(name, renamed, { [handlerName]: triggered })];
  }

  async serve(release: Release): Promise<string> {
    const services = this.#services(release);
    if (this.#mode !== "fetchHandler") return this.#endpoints.use(await served(services)).url;
    const route = toNodeHandler(fetchHandler(services, { log: () => {} }));
    const endpoint = createServer((request, response) => void route(request, response)).listen(
      0,
      "127.0.0.1",
    );
    this.#endpoints.defer(() => endpoint.close().closeAllConnections());
    await once(endpoint, "listening");
    return `http://127.0.0.1:${endpoint.address().port}`;
  }

  /** Returns the output of the registration. An embedded engine has none, because it restarts with the new code. */
  async deploy(release: Release, ...flags: string[]) {
    if (this.#mode === "embedded") return await this.restart(this.#services(release));
    return await this.cli.json("deployments", "register", await this.serve(release), ...flags);
  }

  /** Returns the output of the rollback to the first release. */
  async rollBack(...flags: string[]) {
    if (this.#mode === "embedded") return await this.deploy({});
    const [first] = (await this.admin.deployments.list()).toSorted((a, b) =>
      a.createdAt.localeCompare(b.createdAt),
    );
    return await this.cli.json(
      "services",
      "rollback",
      "shop",
      "--to",
      first.id,
      "--reason",
      "test",
      "--yes",
      ...flags,
    );
  }

  /** Sends the next item, without waiting for its handler. */
  async send(): Promise<void> {
    await this.trigger.send?.(this, (this.sent += 1));
  }

  /** Sends an item or waits for an occurrence, and returns the release that handles it. */
  async fire(): Promise<number> {
    const now = Math.ceil(Date.now() / 1000);
    await this.send();
    const find = () =>
      this.handled.find(({ item }) => (this.trigger.send === undefined ? item > now : item === this.sent));
    await until(() => find() !== undefined, "the trigger to start its handler");
    return find().release;
  }

  async ids(...filter: string[]): Promise<string[]> {
    return (await this.cli.lines("invocations", "list", ...filter)).map(({ id }) => id);
  }

  /** Waits for an invocation that matches the filter, and returns its ID. */
  invocation(...filter: string[]): Promise<string> {
    return until(
      async () => (await this.ids(...filter))[0],
      `an invocation with ${filter.join(" ")}`,
      POLLING,
    );
  }

  /** Waits until nothing is in flight, and returns the handled items in ascending order. */
  async items(): Promise<number[]> {
    await until(
      async () => (await this.ids("--status", OPEN_STATUSES.join())).length === 0,
      "all invocations to complete",
      POLLING,
    );
    return this.handled.map(({ item }) => item).toSorted((a, b) => a - b);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#stop();
    await this.#endpoints.disposeAsync();
    this.folder[Symbol.dispose]();
  }
}
