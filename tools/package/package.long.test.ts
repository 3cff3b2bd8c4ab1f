/** Tests that the executable is self-contained, by running it alone in a directory with an empty environment. */
import assert from "node:assert/strict";
import { copyFileSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { before, describe, it } from "node:test";

import { serve, service } from "@holdfast/sdk";
import { Child, TemporaryDirectory, until } from "@holdfast/testkit";
import { KafkaBroker, lacksKafka } from "@holdfast/testkit/kafka";

import { ROOT } from "../source-files.ts";
import { buildExecutable, EXECUTABLE_NAME } from "./build-executable.ts";

/** A services file with the features that a user's file may have: types, a relative import, top-level await and a main guard. */
const SERVICES = `
import { service, TerminalError } from "@holdfast/sdk";
import { greeting } from "./greeting.ts";
if (import.meta.main) throw new Error("loaded as the main program");
const name: string = await Promise.resolve("greeter");
export const greeter = service(name, {
  greet: async (ctx, who: string) => {
    if (who === "") throw new TerminalError("nobody to greet");
    return ctx.run("greet", () => greeting + who);
  },
});
`;

const NO_VARIABLES = Object.fromEntries(Object.keys(process.env).map((name) => [name, undefined]));

describe("the executable", { timeout: 900_000 }, () => {
  const folder = new TemporaryDirectory().path;
  const executable = join(folder, "bin", EXECUTABLE_NAME);

  before(async () => {
    mkdirSync(join(folder, "bin"));
    copyFileSync(await buildExecutable(), executable);
  });

  function spawn(args: readonly string[], variables = {}): Child {
    const environment = { ...NO_VARIABLES, ...variables };
    return new Child({ command: executable, args, directory: join(folder, "bin"), environment });
  }

  async function run(...args: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await spawn(args).ended;
    assert.deepEqual([code, stderr], [0, ""]);
    return stdout;
  }

  /** Starts a long-running command, and returns it with a function that reads its events. */
  function launch(t, args: readonly string[], variables = {}) {
    const child = spawn([...args, "--ingress-port", "0", "--admin-port", "0", "--json"], variables);
    t.after(() => child.kill());
    const next = async (name: string) => {
      const event = await child.line(name, (line) => {
        const read = JSON.parse(line);
        return read.event === name || read.event === "failed" ? read : undefined;
      });
      assert.equal(event.event, name, JSON.stringify(event));
      return event;
    };
    return { child, next };
  }

  async function start(t, data: string) {
    // Force an early checkpoint to exercise the store's thread too.
    const { child, next } = launch(t, ["serve", "--data", data], { HOLDFAST_CHECKPOINT_INTERVAL: "100ms" });
    const { ready, ingressUrl, adminUrl } = await next("ready");
    assert.equal(ready, true);
    return { child, ingressUrl, adminUrl };
  }

  /** Waits for a checkpoint, which only the store's thread can write. */
  async function untilCheckpointed(data: string): Promise<void> {
    using database = new DatabaseSync(join(data, "checkpoint.db"), { readOnly: true });
    const position = database.prepare("SELECT applied_position AS position FROM store");
    await until(() => Number(position.get()?.["position"]) > 0, "a checkpoint", { pauseMs: 50 });
  }

  async function post(url: string, body: unknown, headers: Record<string, string> = {}): Promise<Response> {
    const options = { method: "POST", body: JSON.stringify(body) };
    return fetch(url, { ...options, headers: { "content-type": "application/json", ...headers } });
  }

  it("prints its version", async () => {
    assert.match(await run("version"), /^holdfast \d+\.\d+\.\d+ \(node\/\d+/);
  });

  it("keeps acknowledged results after it is killed and restarted", async (t) => {
    const data = join(folder, "data");
    let calls = 0;
    const greeter = service("greeter", {
      greet: async (ctx, name: string) => ctx.run("count", () => `${name} ${(calls += 1)}`),
    });
    const handlers = await serve({ services: [greeter], port: 0, log: () => {} });
    const greet = async ({ ingressUrl }): Promise<unknown> => {
      const response = await post(`${ingressUrl}/greeter/greet`, "Ada", { "idempotency-key": "once" });
      assert.equal(response.status, 200);
      return response.json();
    };
    t.after(() => handlers.close());

    const first = await start(t, data);
    await run("deployments", "register", handlers.url, "--admin-url", first.adminUrl);
    assert.equal(await greet(first), "Ada 1");
    const page = await fetch(first.adminUrl, { headers: { accept: "text/html" } });
    assert.match(await page.text(), /<title>Holdfast<\/title>/);
    await untilCheckpointed(data);
    await first.child.kill();
    const report = JSON.parse(await run("doctor", data, "--json")) as { healthy: boolean };
    assert.equal(report.healthy, true);

    const second = await start(t, data);
    assert.equal(await greet(second), "Ada 1");
    assert.equal(calls, 1);
  });

  it("runs a services file with the file's own SDK, and reloads it when it changes", async (t) => {
    const project = join(folder, "project");
    mkdirSync(join(project, "node_modules/@holdfast"), { recursive: true });
    symlinkSync(join(ROOT, "packages/sdk"), join(project, "node_modules/@holdfast/sdk"), "junction");
    const file = join(project, "services.ts");
    writeFileSync(file, SERVICES);
    writeFileSync(join(project, "greeting.ts"), 'export const greeting: string = "Hello ";');

    const dev = launch(t, ["dev", file, "--data", join(folder, "dev-data")]);
    const { ingressUrl } = await dev.next("server");
    const url = `${ingressUrl}/greeter/greet`;
    await dev.next("ready");
    assert.equal(await (await post(url, "Ada")).json(), "Hello Ada");
    // Only the SDK instance that defines a `TerminalError` treats it as terminal. Another instance would retry.
    const refused = await post(url, "");
    assert.match(await refused.text(), /nobody to greet/);

    // An enum needs the compiler that the executable contains.
    writeFileSync(
      join(project, "greeting.ts"),
      'enum Word { Welcome = "Welcome " } export const greeting = Word.Welcome;',
    );
    await dev.next("reloaded");
    assert.equal(await (await post(url, "Ada")).json(), "Welcome Ada");
  });

  it("reads compressed Kafka records with the bundled client", { skip: lacksKafka() }, async (t) => {
    const broker = await KafkaBroker.start();
    t.after(() => broker.stop());
    const names: unknown[] = [];
    const note = service("note", { take: (ctx, name) => ctx.run("note", () => void names.push(name)) });
    const endpoint = await serve({ services: [note], port: 0, log: () => {} });
    t.after(() => endpoint.close());
    const { adminUrl } = await start(t, join(folder, "kafka-data"));
    const topic = await broker.createTopic({ compression: "lz4" });
    await broker.produce(topic, [{ value: '"Ada"' }]);
    const properties = { "bootstrap.servers": broker.address, "auto.offset.reset": "earliest" };
    await post(`${adminUrl}/deployments`, { url: endpoint.url });
    await post(`${adminUrl}/kafka-clusters`, { name: "main", properties });
    const created = await post(`${adminUrl}/subscriptions`, {
      source: `kafka://main/${topic}`,
      sink: "service://note/take",
    });
    assert.equal(created.status, 201, await created.text());
    await until(() => names.length > 0);
    assert.deepEqual(names, ["Ada"]);
  });

  it("runs several partitions as copies of itself", async (t) => {
    const { next } = launch(t, ["serve", "--data", join(folder, "partitioned"), "--partitions", "2"]);
    const { adminUrl } = await next("ready");
    const { partitions } = await (await fetch(`${adminUrl}/health`)).json();
    assert.deepEqual(
      partitions.map(({ status }) => status),
      ["active", "active"],
    );
  });

  it("contains the licenses of the bundled packages", () => {
    const bytes = readFileSync(executable);
    // `pg` is bundled into a worker thread.
    for (const path of ["@uwdata/flechette/LICENSE", "jose/LICENSE.md", "pg/LICENSE"]) {
      const text = readFileSync(join(ROOT, "node_modules", path), "utf8").trim();
      assert.ok(bytes.includes(text), path);
    }
  });

  it("writes no files next to itself", () => {
    assert.deepEqual(readdirSync(join(folder, "bin")), [EXECUTABLE_NAME]);
  });
});
