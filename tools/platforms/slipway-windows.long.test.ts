import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { get } from "node:http";
import { dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import { after, before, describe, it } from "node:test";

import { type Child, runProgram, TemporaryDirectory, until } from "@holdfast/testkit";

import { ROOT } from "../source-files.ts";
import { printed } from "./testing/emulator.ts";
import { NEEDS_WINE, windowsPath, Wine } from "./testing/wine.ts";

const BIN = "node_modules/slipway/bin/slipway.mjs";
const FREE_PORTS = ["--edge-port", "0", "--control-port", "0"];

function writeTree(root: string, files: Record<string, string>): string {
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), content);
  }
  return root;
}

async function fetchPage(port: number, host: string, path = "/"): Promise<string> {
  const [response] = await once(
    get({ host: "127.0.0.1", port, path, headers: { host }, agent: false }),
    "response",
  );
  return text(response);
}

/** An application that keeps a database open in its working directory. Its start script is a dependency's batch file. */
function shopFiles(version: string): Record<string, string> {
  return {
    "package.json": JSON.stringify({
      name: "shop",
      version,
      scripts: { prestart: `node -p "'pre' + 'start'"`, start: "shop-server" },
      dependencies: { "shop-server": "file:server" },
    }),
    ".npmrc": "install-links=true\noffline=true\naudit=false\n", // Wine has no junctions.
    "slipway.json": JSON.stringify({ release: "echo releasing %npm_package_version%" }),
    "server/package.json": JSON.stringify({ name: "shop-server", version, bin: "main.js" }),
    "server/main.js": `#!/usr/bin/env node
      const { PORT, HOST, GREETING, npm_package_version: version } = process.env;
      const database = new (require("node:sqlite").DatabaseSync)("shop.db");
      database.exec("PRAGMA journal_mode = WAL; CREATE TABLE IF NOT EXISTS orders (id)");
      require("node:http").createServer((request, response) => {
        if (request.url === "/order") database.exec("INSERT INTO orders VALUES (1)");
        const orders = database.prepare("SELECT * FROM orders").all().length;
        response.end(JSON.stringify({ version, orders, greeting: GREETING, pid: process.pid }));
      }).listen(PORT, HOST);`,
  };
}

describe("Slipway from its tarball on Windows", { skip: NEEDS_WINE }, () => {
  const work = new TemporaryDirectory();
  const directory = work.make("Zoë's projects");
  let wine: Wine;
  let server: Child;
  let port: number;

  const slipway = (...args: string[]) => wine.run([BIN, "--data", "data", ...args], { directory });
  const shop = async (path = "/") => JSON.parse(await fetchPage(port, "shop.localhost", path));
  /** Wine's system programs print UTF-16. */
  const runInShell = (command: string) =>
    wine.run(["-p", "child_process.execSync(process.argv[1]).toString('utf16le')", command]);
  /** Excludes the process that runs tasklist. */
  const countNodeProcesses = async () =>
    [...(await runInShell("tasklist")).matchAll(/^node\.exe/gm)].length - 1;
  const untilNodeProcesses = (count: number) =>
    until(async () => (await countNodeProcesses()) === count, `${count} Node processes`, { pauseMs: 1_000 });

  async function start(data: string): Promise<void> {
    const environment = { npm_execpath: wine.npm }; // As under npx.
    server = wine.start([BIN, "--data", data, ...FREE_PORTS], { directory, environment });
    port = Number((await printed(server, /traffic on port (\d+)/))[1]);
    await printed(server, /To quit|failed|did not restart/);
    assert.match(server.output, /To quit/);
  }

  /** Runs the command that the welcome message suggests for simulating a crash. */
  async function kill(): Promise<void> {
    await runInShell((await printed(server, /taskkill .*?\d+/))[0]);
    await server.exited;
  }

  before(async () => {
    await runProgram(process.execPath, [join(ROOT, "tools/package/slipway/main.ts"), work.path]);
    const tarball = work.file(readdirSync(work.path).find((name) => name.endsWith(".tgz")) ?? "");
    const flags = ["--os=win32", "--omit=optional", "--prefer-offline", "--no-audit"];
    await runProgram("npm", ["install", "--prefix", directory, ...flags, tarball], { directory });
    wine = await Wine.create();
    await start("data");
  });
  after(() => wine[Symbol.asyncDispose]());

  it("serves the sample, and leaves no process of it after `stop`", async () => {
    assert.match(await fetchPage(port, "sample-app.localhost"), /It floats/);
    await slipway("stop", "sample-app");
    await untilNodeProcesses(3); // The launcher, Slipway and the edge proxy.
  });

  it("leaves no process of a cancelled build", async () => {
    const build = `node -e "console.log('build', 'hangs'); setInterval(Date.now, 1000)"`;
    writeTree(join(directory, "slow"), { "package.json": JSON.stringify({ scripts: { build } }) });
    await slipway("deploy", "slow", "--detach");
    await printed(server, /build hangs/);
    await slipway("cancel", "slow");
    await untilNodeProcesses(3);
  });

  it("serves a static site", async () => {
    const files = { "my pages/index.html": "A static site", "slipway.json": '{ "static": "my pages" }' };
    await slipway("deploy", windowsPath(writeTree(join(directory, "site"), files)));
    assert.equal(await fetchPage(port, "site.localhost"), "A static site");
    await slipway("stop", "site");
  });

  it("redeploys with a variable, shows logs and rolls back, keeping the application's files", async () => {
    const greeting = `it's "100%" & more`;
    writeTree(join(directory, "shop"), shopFiles("1.0.0"));
    await slipway("deploy", "shop");
    await shop("/order");
    await slipway("env", "set", "--project", "shop", `GREETING=${greeting}`);
    writeTree(join(directory, "shop"), shopFiles("2.0.0"));
    await slipway("deploy", "shop");
    assert.partialDeepStrictEqual(await shop("/order"), { version: "2.0.0", orders: 2, greeting });
    assert.match(await slipway("logs", "shop"), /releasing 2\.0\.0[^]*prestart/);
    await slipway("rollback", "shop");
    assert.partialDeepStrictEqual(await shop(), { version: "1.0.0", orders: 2 });
  });

  it("names the features that Windows lacks", async () => {
    await assert.rejects(slipway("run", "shop", "--", "node", "-v"), /not available on Windows/);
    writeTree(join(directory, "python"), { "main.py": "" });
    await assert.rejects(slipway("deploy", "python"), /cannot build Python applications on Windows/);
  });

  it("keeps serving after a kill, and takes over the running instance", async () => {
    const expected = await shop();
    await kill();
    assert.deepEqual(await shop(), expected);
    await start("data");
    assert.deepEqual(await shop(), expected);
  });

  it("restores a backup, and leaves no process after `end-apps` or a normal exit", async () => {
    await slipway("backup", "backup.tar");
    await kill();
    await slipway("end-apps");
    await untilNodeProcesses(0);
    await wine.run([BIN, "--data", "restored", "restore", "backup.tar"], { directory });
    await start("restored");
    assert.partialDeepStrictEqual(await shop(), { version: "1.0.0", orders: 2 });
    await kill();
    await wine.run([BIN, "--data", "restored", "--once", ...FREE_PORTS], { directory });
    await untilNodeProcesses(0);
  });
});
