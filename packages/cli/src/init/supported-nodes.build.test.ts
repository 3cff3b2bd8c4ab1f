/**
 * Tests the packed product in an empty project, on each Node in the table of docs/operations/packaging.md and on the one that
 * `holdfast init` would install. Set HOLDFAST_NODES to test the server on other versions.
 */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { after, before, describe, it } from "node:test";

import { Child, packedTarball, runProgram, TemporaryDirectory, until } from "@holdfast/testkit";

import { nodeBinPackage } from "./install-packages.ts";
import { findUnsupportedUses } from "./testing/newer-built-ins.ts";
import { AI_SDK, documentedRuntimes, testEntryPoints } from "./testing/runtimes.ts";

const ROOT = join(import.meta.dirname, "../../../..");
const { engines } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
const [NODE_PACKAGE, RANGE_OF_INIT] = nodeBinPackage(process).split("@");
const DOCUMENTED = documentedRuntimes().filter(({ name }) => name === "Node.js");
const SERVING = DOCUMENTED.filter(({ serves }) => serves).map(({ version }) => version);
const VERSIONS = process.env["HOLDFAST_NODES"]?.split(",") ?? new Set([...SERVING, RANGE_OF_INIT]);
const RUNTIMES = [
  ...DOCUMENTED.filter(({ serves }) => !serves),
  ...Array.from(VERSIONS, (version) => ({ name: "Node.js", version, embeds: true, serves: true })),
];
/** The response timeout. A call whose handler keeps failing would otherwise wait forever. */
const RESPONSE_MS = 60_000;
const FREE_PORTS = ["--ingress-port", "0", "--admin-port", "0", "--json"];

const SHOP = `import { DatabaseSync } from "node:sqlite";
import { object, service, transaction, workflow } from "holdfast";

const db = new DatabaseSync("shop.db", { timeout: 60_000 });

const address = { "~standard": { version: 1, vendor: "none", validate: (value: unknown) => ({ value }) } };

export const order = workflow("order", { promises: { address } }, async (ctx, item: string) => {
  await transaction(ctx, db, "save", (tx) => void tx.prepare("INSERT INTO orders VALUES (?)").run(item));
  // Some versions of node:sqlite end a string at a NUL character. The backup and the restarts read this invocation's key.
  await ctx.send(counter.set, "a\\0b", 1, { delay: "1d" });
  return item + " for " + (await ctx.promise("address"));
});
export const counter = object("counter", { set: async (ctx, value: number) => ctx.state.set("value", value) });
export const clock = service("clock", { tick: async () => "tick" });
`;

const HANDLERS = `import { serve } from "holdfast";
import { clock, counter, order } from "./shop.mts";

console.log((await serve({ services: [order, counter, clock], port: 0, log: () => {} })).url);
`;

/** A query of the form that `restate invocations list` sends. */
const INVOCATION_LIST = `SELECT inv.*, inv.retry_count AS num_retries, dp.id IS NOT NULL AS pinned_deployment_exists
  FROM sys_invocation inv LEFT JOIN sys_deployment dp ON dp.id = inv.pinned_deployment_id
  WHERE status != 'completed' AND target_service_name = 'order' ORDER BY inv.created_at DESC, inv.id LIMIT 100`;

/** A project directory outside the repository. Its own Node comes first on the PATH of its commands. */
class Project {
  readonly folder = new TemporaryDirectory().path;
  readonly node = join(this.folder, "node_modules", NODE_PACKAGE, "bin/node");
  readonly #children: Child[] = [];
  readonly #options = {
    directory: this.folder,
    environment: {
      PATH: [join(this.folder, "node_modules/.bin"), process.env["PATH"]].join(delimiter),
      // Otherwise the project's `node --test` reports to this process instead of printing.
      NODE_TEST_CONTEXT: undefined,
    },
  };

  async install(tarball: string, version: string): Promise<void> {
    const files = {
      "package.json": JSON.stringify({ type: "module", private: true }),
      "shop.mts": SHOP,
      "handlers.mts": HANDLERS,
    };
    for (const [name, text] of Object.entries(files)) writeFileSync(join(this.folder, name), text);
    await this.run(
      "npm",
      "install",
      "--no-audit",
      "--no-fund",
      tarball,
      AI_SDK,
      `${NODE_PACKAGE}@${version}`,
    );
  }

  run(command: string, ...args: string[]): Promise<string> {
    return runProgram(command, args, this.#options);
  }

  holdfast(...args: string[]): Promise<string> {
    return this.run("holdfast", ...args);
  }

  start(command: string, ...args: string[]): Child {
    const child = new Child({ command, args, ...this.#options });
    this.#children.push(child);
    return child;
  }

  async close(): Promise<void> {
    await Promise.all(this.#children.map((child) => child.kill()));
  }
}

describe("the packed product", { concurrency: 2, timeout: 900_000 }, () => {
  const projects = RUNTIMES.map((runtime) => ({ runtime, project: new Project() }));
  before(async () => {
    const tarball = await packedTarball();
    await Promise.all(projects.map(({ runtime, project }) => project.install(tarball, runtime.version)));
  });

  it("declares the oldest Node that the documentation names for the server", () => {
    assert.equal(`${engines.node}.0`, `>=${SERVING[0]}`);
  });

  it("uses no built-in that a supported Node lacks, unless tools/package/older-node.mjs provides it", async () => {
    const control = "packages/cli/src/init/testing/uses-newer-built-ins.ts";
    const expected = [
      "node:fs.globSync",
      "Iterator.map",
      "Set.union",
      "Array.fromAsync",
      "globalThis.WebSocket",
    ];
    assert.deepEqual(
      await findUnsupportedUses(
        projects.map(({ project }) => project.node),
        [control],
      ),
      expected.map((name) => `${control} ${name}`),
    );
  });

  for (const { runtime, project } of projects)
    describe(`on Node ${runtime.version}`, { concurrency: false }, () => {
      after(() => project.close());
      testEntryPoints(runtime, project.folder, project.node);
      if (!runtime.serves) return;
      testFirstProject(project, runtime.version);
      testServer(project);
    });
});

function testFirstProject(project: Project, version: string): void {
  it("runs on the project's own Node", async (t) => {
    const running = /node\/([\d.]+)/.exec(await project.holdfast("version"))[1];
    t.diagnostic(`Node ${running}`);
    assert.equal(`v${running}\n`, await project.run(project.node, "--version"));
    if (/^\d/.test(version)) assert.ok(`${running}.`.startsWith(`${version}.`), running);
  });

  it("init writes a workflow that passes its test and runs under `dev`", async () => {
    await project.holdfast("init", "--no-install");
    assert.match(await project.run("npm", "test"), / pass 1$/m);
    await using dev = project.start("npm", "run", "--silent", "dev", "--", ...FREE_PORTS);
    const { ingressUrl } = await event(dev, "server");
    await event(dev, "ready");
    await post(`${ingressUrl}/deploy/shop-42/run/send`);
    assert.equal((await event(dev, "log")).line, "building shop-42");
  });
}

/** Each test continues with the server and data that the previous test left. */
function testServer(project: Project): void {
  let server, handlersUrl;
  const serve = async (data) => {
    const settings = ["--data", data, "--set", "outbox.url=sqlite:shop.db", "--service-url", handlersUrl];
    const child = project.start("holdfast", "serve", ...settings, ...FREE_PORTS);
    server = { child, ...(await event(child, "ready")) };
  };
  const admin = (...words) => project.holdfast(...words, "--admin-url", server.adminUrl);
  const sql = async (query) => (await post(`${server.adminUrl}/query`, { query })).rows;
  const inShop = (text) => {
    using db = new DatabaseSync(join(project.folder, "shop.db"), { timeout: 60_000 });
    return db.prepare(text).all();
  };

  it("serves, and a row of a SQLite outbox starts a workflow that commits a transaction", async () => {
    inShop("CREATE TABLE orders (item text)");
    handlersUrl = (await project.start("node", "handlers.mts").says(/http:\S+/))[0];
    await serve("data");
    await until(() => inShop("SELECT 1 FROM sqlite_schema WHERE name = 'holdfast_outbox'").length > 0);
    inShop(`INSERT INTO holdfast_outbox (handler, object_key, input) VALUES ('order/run', 'o1', '"lamp"')`);
    await until(() => inShop("SELECT * FROM orders").length > 0, "the order is saved");
    await post(`${server.ingressUrl}/counter/c/set`, 7);
  });

  it("runs a schedule", async () => {
    await admin("schedules", "create", "ticks", "--every", "1s", "clock/tick");
    const ran =
      "SELECT id FROM sys_invocation WHERE invoked_by = 'schedule' AND completion_result = 'success'";
    await until(async () => (await sql(ran)).length > 0, "a scheduled run", { pauseMs: 250 });
  });

  it("runs SQL queries on every view, and Restate's invocation list query", async () => {
    const filled = [];
    for (const { table_schema: schema, table_name: view } of await sql("SHOW TABLES"))
      if ((await sql(`SELECT * FROM ${schema}.${view}`)).length > 0) filled.push(view);
    for (const view of ["sys_invocation", "sys_journal", "sys_deployment", "state"])
      assert.ok(filled.includes(view), view);
    assert.deepEqual(
      (await sql(INVOCATION_LIST)).map(({ target }) => target),
      ["order/o1/run"],
    );
    await assert.rejects(sql("SELECT * FROM main.invocations"), /not allowed to use/);
  });

  it("checks the in-flight invocations against a services file", async () => {
    const check = (file) => project.start("holdfast", "check", file, "--admin-url", server.adminUrl).ended;
    writeFileSync(
      join(project.folder, "changed.mts"),
      SHOP.replace("await transaction", "await ctx.sleep(1); $&"),
    );
    const [same, changed] = [await check("shop.mts"), await check("changed.mts")];
    assert.equal(same.code, 0, same.stdout + same.stderr);
    assert.notEqual(changed.code, 0);
    assert.match(changed.stdout, /order\/run/);
  });

  const finishOrder = async () => {
    await post(`${server.ingressUrl}/restate/promises/order/o1/address/resolve`, "Ada");
    const result = await fetch(`${server.ingressUrl}/restate/workflow/order/o1/attach`, {
      signal: AbortSignal.timeout(RESPONSE_MS),
    });
    assert.equal(await result.json(), "lamp for Ada");
    assert.equal(inShop("SELECT * FROM orders").length, 1);
  };

  it("takes a backup, and resumes the workflow after `kill -9` without repeating its transaction", async () => {
    await admin("backup", "backup.tar");
    await server.child.kill();
    await serve("data");
    await finishOrder();
  });

  it("resumes the workflow from the backup", async () => {
    await server.child.kill();
    await project.holdfast("restore", "backup.tar", "restored");
    await serve("restored");
    await finishOrder();
  });
}

function event(child: Child, name: string) {
  return child.line(`the event "${name}"`, (line) => {
    const read = JSON.parse(line);
    return read.event === name ? read : undefined;
  });
}

async function post(url: string, body?: unknown) {
  const headers = { "content-type": "application/json", accept: "application/json" };
  const response = await fetch(url, {
    method: "POST",
    headers,
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(RESPONSE_MS),
  });
  const text = await response.text();
  assert.ok(response.ok, `${url} ${JSON.stringify(body)}: ${text}`);
  return text === "" ? undefined : JSON.parse(text);
}
