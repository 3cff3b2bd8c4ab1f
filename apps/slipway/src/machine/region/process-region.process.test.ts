import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { enableCompileCache } from "node:module";
import { join } from "node:path";
import { describe, it, type TestContext } from "node:test";

import { until, TemporaryDirectory } from "@holdfast/testkit";

import type { Address } from "../../model/interfaces/region.ts";
import { endAll } from "../../testing/end-all.ts";
import { findAllWithin } from "../process/leftovers.ts";
import { DirectoryStore } from "../store/directory-store.ts";
import { systemClock } from "../system-clock.ts";
import { lastWords } from "./last-words.ts";
import { openRegions, type RegionsOptions } from "./open-regions.ts";
import type { ProcessRegion } from "./process-region.ts";

enableCompileCache(); // Keepers inherit it, as they do from Slipway.

const HOST = "shop.localhost";
/** Long enough for a busy machine; only what waits for a failure waits this long. */
const HEALTH_TIMEOUT_MS = 60_000;

/** Answers with its process id; /die makes it exit, and /say?TEXT print a text. */
const SERVER = `
  require("node:http").createServer((request, response) => {
    if (request.url === "/die") process.exit(7);
    if (request.url.startsWith("/say?")) console.log(request.url.slice(5));
    response.end(String(process.pid));
  }).listen(process.env.PORT, "127.0.0.1");`;

const { signal } = new AbortController();

/** A region on a data directory of its own. */
async function open(t: TestContext, options: Partial<RegionsOptions> = {}) {
  const root = new TemporaryDirectory().path;
  const store = await DirectoryStore.open(join(root, "store"));
  const opened: ProcessRegion[] = [];
  t.after(async () => {
    await opened.at(-1)?.close();
    endAll(root);
  });

  /** A Slipway's view of the data directory. Another one takes over what the last has left. */
  function openRegion(): ProcessRegion {
    const { regions } = openRegions({
      names: ["fra"],
      clock: systemClock,
      store,
      dataDirectory: root,
      logPath: (_, deployment) => logOf(deployment),
      environment: process.env,
      healthTimeoutMs: HEALTH_TIMEOUT_MS,
      ...options,
    });
    const [first] = regions;
    assert.ok(first !== undefined);
    opened.push(first);
    return first;
  }

  /** Keepers end some milliseconds after they have told how their instance ended. */
  async function untilNothingRuns(): Promise<void> {
    await until(
      () => findAllWithin(root).length === 0,
      () => `the end of ${findAllWithin(root).join(", ")}`,
    );
  }

  function logOf(deployment: string): string {
    return join(root, `${deployment}.log`);
  }

  async function specOf(deployment: string, program: string) {
    const source = mkdtempSync(join(root, "source-"));
    writeFileSync(join(source, "server.cjs"), program);
    const { digest } = await store.put(source, deployment, () => false);
    return { deployment, host: HOST, artifact: digest, start: "node server.cjs" };
  }

  return { root, region: openRegion(), openRegion, untilNothingRuns, logOf, specOf };
}

function get({ host, port }: Address, path: string): Promise<string> {
  return new Promise((resolve) => {
    const visit = request({ host, port, path, agent: false }, (response) => {
      let body = "";
      response.setEncoding("utf8").on("data", (text: string) => (body += text));
      response.once("end", () => resolve(body));
    });
    visit.once("error", (error) => resolve(error.message));
    visit.end();
  });
}

// Most of their time, these wait for processes and for the pauses between restarts.
describe("a region on this machine", { concurrency: 4 }, () => {
  it("runs what is wanted, keeps what it prints, and stops what no longer is", async (t) => {
    const { root, region, untilNothingRuns, specOf } = await open(t);
    const spec = await specOf("shop-1", `console.log("ahoy"); ${SERVER}`);
    region.apply({ generation: 1, instances: [spec] });
    const address = await region.whenHealthy("shop-1", signal);
    const pid = await get(address, "/");
    assert.match(pid, /^\d+$/);
    assert.equal(readFileSync(join(root, "shop-1.log"), "utf8"), "ahoy\n");

    region.apply({ generation: 1, instances: [] });
    region.apply({ generation: 0, instances: [] });
    assert.equal(region.list()[0]?.status, "healthy");
    assert.equal(await get(address, "/"), pid, "news that is not newer changes nothing");

    region.apply({ generation: 2, instances: [] });
    await region.whenStopped("shop-1");
    await untilNothingRuns();
    assert.deepEqual(readdirSync(join(root, "apps")), []);
    await assert.rejects(
      get(address, "/").then((answer) => Promise.reject(new Error(answer))),
      /ECONNREFUSED/,
    );
  });

  it("gives up on a deployment that exits again and again, with its last words", async (t) => {
    const { region, specOf } = await open(t);
    const spec = await specOf("shop-1", `console.log("no anchor"); process.exit(3);`);
    region.apply({ generation: 1, instances: [spec] });
    await assert.rejects(region.whenHealthy("shop-1", signal), (error) => {
      assert.ok(error instanceof Error);
      assert.match(error.message, /it was started 3 times, and its process ended with exit code 3/);
      assert.match(JSON.stringify("data" in error ? error.data : undefined), /no anchor/);
      return true;
    });
    const reason = "its process ended with exit code 3";
    assert.deepEqual(region.list()[0]?.trouble, { kind: "start", reason });
    region.apply({ generation: 2, instances: [await specOf("shop-2", `console.log("bye")`)] });
    await assert.rejects(region.whenHealthy("shop-2", signal), /exit code 0\. It has to go on running\.$/);
  });

  it("tells an accident from an instance that ends again and again", async (t) => {
    const { region, specOf } = await open(t);
    region.apply({ generation: 1, instances: [await specOf("shop-1", SERVER)] });
    for (let end = 1; end <= 3; end++) {
      assert.equal(region.list()[0]?.trouble, undefined);
      await get(await region.whenHealthy("shop-1", signal), "/die");
      await until(() => region.list()[0]?.restarts === end, `restart ${end}`);
    }
    await until(() => region.list()[0]?.status === "healthy", "the last start");
    const reason = "its process ended with exit code 7";
    assert.deepEqual(region.list()[0]?.trouble, { kind: "end", reason });
  });

  it("forgets starts that failed as soon as one does not", async (t) => {
    const { region, specOf } = await open(t);
    const rest = `
      const { appendFileSync, statSync } = require("node:fs");
      appendFileSync("starts", "x");
      if (statSync("starts").size < 5) process.exit(1);`;
    region.apply({ generation: 1, instances: [await specOf("shop-1", `${rest}${SERVER}`)] });
    await until(() => region.list()[0]?.trouble?.kind === "start", "the trouble");
    await until(() => region.list()[0]?.status === "healthy", "a good start");
    assert.equal(region.list()[0]?.trouble, undefined);
  });

  it("gives up on what does not answer in time, answers 500, or speaks another protocol", async (t) => {
    const { region, specOf } = await open(t, { healthTimeoutMs: 500 });
    const parrot = `
      require("node:net").createServer((socket) => {
        socket.on("error", () => {}).once("data", () => {
          socket.write("HTTP/1.1 101 Switching\\r\\nConnection: Upgrade\\r\\nUpgrade: parrot\\r\\n\\r\\n");
        });
      }).listen(process.env.PORT, "127.0.0.1");`;
    const expected = [
      {
        program: "setInterval(() => {}, 1000)",
        reason: /within 0.5 s: (nothing listens on port \d+|it has not)/,
      },
      {
        program: SERVER.replace("response.end(", "response.writeHead(500); response.end("),
        reason: /it answers its health check with 500/,
      },
      { program: parrot, reason: /it does not answer its health check/ },
    ];
    const specs = await Promise.all(expected.map(({ program }, index) => specOf(`shop-${index}`, program)));
    region.apply({ generation: 1, instances: specs });
    for (const [index, { reason }] of expected.entries()) {
      const failure = (): Promise<unknown> => region.whenHealthy(`shop-${index}`, signal).catch(String);
      // On a busy machine, it has not begun to listen when the first time limit is over.
      await until(async () => reason.test(String(await failure())), `${reason}`);
      await until(() => region.list()[index]?.trouble?.kind === "start", "the trouble");
    }
  });

  it("rejects a wait for health when the instance is no longer wanted", async (t) => {
    const { region, specOf } = await open(t);
    region.apply({ generation: 1, instances: [await specOf("shop-1", "setInterval(() => {}, 1000)")] });
    const outcome = assert.rejects(region.whenHealthy("shop-1", signal), /it is no longer wanted/);
    region.apply({ generation: 2, instances: [] });
    await outcome;
  });

  it("does not wait for what it has never been told to run, once it has been told anything", async (t) => {
    const { region } = await open(t);
    const asked = assert.rejects(region.whenHealthy("shop-1", signal), /it is no longer wanted/);
    region.apply({ generation: 1, instances: [] });
    await asked;
  });

  it("rejects a wait for health when the region is closed, and keeps no program from ending", async (t) => {
    const { region, specOf } = await open(t);
    region.apply({ generation: 1, instances: [await specOf("shop-1", "setInterval(() => {}, 1000)")] });
    const outcome = assert.rejects(region.whenHealthy("shop-1", signal), /fra has been closed/);
    await region.close();
    await outcome;
  });

  it("ends a program that does not listen to requests to end, with all it has started", async (t) => {
    const { region, untilNothingRuns, specOf } = await open(t, { graceMs: 100 });
    const stubborn = `
      process.on("SIGTERM", () => {});
      require("node:child_process").spawn("sleep", ["1000"], { stdio: "ignore" });
      ${SERVER}`;
    region.apply({ generation: 1, instances: [await specOf("shop-1", stubborn)] });
    await region.whenHealthy("shop-1", signal);
    region.apply({ generation: 2, instances: [] });
    await region.whenStopped("shop-1");
    await untilNothingRuns();
  });

  it("does not count the wait for a worker of the version before as time to become healthy", async (t) => {
    const { region, specOf, logOf } = await open(t, { graceMs: 500, healthTimeoutMs: 50 });
    const deaf = 'process.on("SIGTERM", () => {}); console.log("at work"); setInterval(() => {}, 1000)';
    const [old, next] = [await specOf("shop-1", deaf), await specOf("shop-2", deaf)];
    region.apply({ generation: 1, instances: [{ ...old, files: "shop", worker: "mail" }] });
    await until(() => lastWords(logOf("shop-1")).includes("at work"));
    region.apply({ generation: 2, instances: [{ ...next, files: "shop" }] });
    let hasEnded = false;
    void region.whenStopped("shop-1").then(() => (hasEnded = true));
    await assert.rejects(region.whenHealthy("shop-2", signal), /within 0.05 s/);
    assert.ok(hasEnded);
  });

  it("gives a program time to finish", async (t) => {
    const { root, region, specOf } = await open(t);
    const note = join(root, "note.txt");
    const careful = `
      const finish = () => { require("node:fs").writeFileSync(${JSON.stringify(note)}, "finished"); process.exit(0); };
      process.on("SIGTERM", () => setTimeout(finish, 100));
      ${SERVER}`;
    region.apply({ generation: 1, instances: [await specOf("shop-1", careful)] });
    await region.whenHealthy("shop-1", signal);
    region.apply({ generation: 2, instances: [] });
    await region.whenStopped("shop-1");
    assert.equal(readFileSync(note, "utf8"), "finished");
  });

  it("leaves its instances to the next Slipway, which ends those that are no longer wanted", async (t) => {
    const { region, openRegion, untilNothingRuns, logOf, specOf } = await open(t);
    const specs = [
      await specOf("shop-1", SERVER),
      await specOf("blog-1", SERVER),
      await specOf("wiki-1", SERVER),
    ];
    const [shop, blog, wiki] = specs;
    assert.ok(shop !== undefined && blog !== undefined && wiki !== undefined);
    region.apply({ generation: 1, instances: specs });
    const [before, ...others] = await Promise.all(
      specs.map(({ deployment }) => region.whenHealthy(deployment, signal)),
    );
    assert.ok(before !== undefined);
    const pid = await get(before, "/");
    await region.close({ keep: true });
    assert.equal(await get(before, "/"), pid, "visitors notice nothing");
    for (const address of others) await get(address, "/die");

    const next = openRegion();
    next.apply({ generation: 1, instances: [shop, { ...blog, variables: { COLOUR: "blue" } }, wiki] });
    const after = await next.whenHealthy("shop-1", signal);
    assert.deepEqual([after, await get(after, "/")], [before, pid]);
    await get(after, "/say?ahoy");
    await until(() => lastWords(logOf("shop-1")).includes("ahoy"), "the log to go on");
    await next.whenHealthy("wiki-1", signal);
    const exit = next.list().find(({ deployment }) => deployment === "wiki-1")?.lastExit;
    assert.match(exit?.reason ?? "", /exit code 7/, "it ended while no Slipway was there");
    next.apply({ generation: 2, instances: [] });
    await Promise.all(specs.map(({ deployment }) => next.whenStopped(deployment)));
    await untilNothingRuns();
  });

  it("has an instance started again that ends while no Slipway is there, and tells the next one", async (t) => {
    const { region, openRegion, logOf, specOf } = await open(t);
    const instances = [await specOf("shop-1", SERVER)];
    region.apply({ generation: 1, instances });
    const address = await region.whenHealthy("shop-1", signal);
    const first = await get(address, "/");
    await region.close({ keep: true });
    await get(address, "/die");
    let pid = first;
    await until(async () => /^\d+$/.test((pid = await get(address, "/"))));
    assert.notEqual(pid, first);
    assert.match(readFileSync(logOf("shop-1"), "utf8"), /exit code 7\n.*started again/);

    const next = openRegion();
    next.apply({ generation: 1, instances });
    assert.equal(await get(await next.whenHealthy("shop-1", signal), "/"), pid);
    const [{ restarts, lastExit }] = next.list();
    assert.deepEqual([restarts, lastExit.reason], [1, "its process ended with exit code 7"]);
  });

  it("ends an instance by itself when no Slipway comes back in the time that was set", async (t) => {
    const { region, untilNothingRuns, specOf } = await open(t, { lingerMs: 100 });
    region.apply({ generation: 1, instances: [await specOf("shop-1", SERVER)] });
    await region.whenHealthy("shop-1", signal);
    await region.close({ keep: true });
    await untilNothingRuns();
  });

  it("restarts an instance that hangs, and says so", async (t) => {
    const { region, specOf } = await open(t, { checkMs: 50 });
    const program = SERVER.replace("/die", "/hang").replace("process.exit(7)", "for (;;);");
    region.apply({ generation: 1, instances: [await specOf("shop-1", program)] });
    const address = await region.whenHealthy("shop-1", signal);
    void get(address, "/hang");
    await until(() => region.list()[0]?.lastExit !== undefined, "the restart");
    assert.match(region.list()[0]?.lastExit?.reason ?? "", /answered none of 3 health checks/);
    await region.whenHealthy("shop-1", signal);
  });

  it("says to a program with a port of its own choice that it has to listen on PORT", async (t) => {
    if (process.platform !== "linux") {
      t.skip("ports are found in /proc");
      return;
    }
    const { region, specOf } = await open(t, { otherPortMs: 100 });
    const program = SERVER.replace("process.env.PORT", "0");
    region.apply({ generation: 1, instances: [await specOf("shop-1", program)] });
    await assert.rejects(
      region.whenHealthy("shop-1", signal),
      /it listens on port \d+\. It has to listen on the port that its environment variable PORT names/,
    );
  });

  it("runs as many instances as are asked for, which see the same files", async (t) => {
    const { region, specOf } = await open(t);
    const program = SERVER.replace(
      "response.end(",
      'require("node:fs").appendFileSync("visits", "x"); response.end(',
    );
    const spec = { ...(await specOf("shop-1", program)), count: 2, files: "shop", health: "/ready" };
    region.apply({ generation: 1, instances: [spec] });
    await region.whenHealthy("shop-1", signal);
    const addresses = region.list().map(({ address }) => address);
    assert.equal(new Set(addresses.map((address) => address?.port)).size, 2);
    assert.equal(await region.keepsFiles("shop-1"), true);
    await region.runOnce({ ...spec, deployment: "shop-2" }, "test ! -e visits", signal);
    region.apply({ generation: 2, instances: [] });
    await region.whenStopped("shop-1");
    await region.runOnce({ ...spec, deployment: "shop-2" }, 'test -s visits && test -d "$DATA_DIR"', signal);
  });

  it("runs a release command once, with the variables of its version, and says how it failed", async (t) => {
    const { root, region, specOf } = await open(t);
    const spec = { ...(await specOf("shop-1", SERVER)), variables: { SHOP: "Bakery" } };
    region.apply({ generation: 1, instances: [] });
    await region.runOnce(spec, 'echo "migrated $SHOP"', signal);
    assert.match(readFileSync(join(root, "shop-1.log"), "utf8"), /^migrated Bakery$/m);
    await assert.rejects(region.runOnce(spec, "echo no table; exit 4", signal), (error) => {
      assert.match(String(error), /failed: its process ended with exit code 4/);
      assert.ok(error instanceof Error && "data" in error);
      assert.match(JSON.stringify(error.data), /no table/);
      return true;
    });
  });
});
