/**
 * Tests an embedded engine whose process is repeatedly killed at arbitrary moments. The handlers and the engine die
 * together. The invariants of the program's ledger must hold regardless of when the kills happen.
 */

import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { fileURLToPath } from "node:url";

import { service } from "@holdfast/sdk";
import { DirectoryLockedError } from "@holdfast/storage/data-directory";
import { Child, TemporaryDirectory, until } from "@holdfast/testkit";

import { loadConfig } from "../standalone/config.ts";
import { startServer } from "../standalone/server.ts";
import { Holdfast } from "./holdfast.ts";

const PROGRAM = fileURLToPath(new URL("testing/crash-program.ts", import.meta.url));

const folder = new TemporaryDirectory().path;
const dir = join(folder, "data");
const ledger = join(folder, "ledger");

function start(mode: "load" | "finish" | "nap", directory = dir): Child {
  return new Child({ command: process.execPath, args: [PROGRAM, directory, ledger, mode] });
}

async function kill(child: Child): Promise<void> {
  child.signalAll("SIGKILL");
  const { signal, stderr } = await child.ended;
  assert.equal(signal, "SIGKILL", `it ended by itself: ${stderr}`);
}

function lines(): string[][] {
  if (!existsSync(ledger)) return [];
  const text = readFileSync(ledger, "utf8");
  return text
    .slice(0, text.lastIndexOf("\n") + 1)
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => line.split(" "));
}

/** Waits until the ledger has `count` lines or the program exits, so that the test does not depend on the machine's speed. */
async function linesBeyond(count: number, child: Child): Promise<void> {
  let hasEnded = false;
  void child.exited.then(() => (hasEnded = true));
  await until(() => hasEnded || lines().length >= count);
}

/** Waits for a program to exit, and returns its standard output. */
async function outputOf(child: Child): Promise<string> {
  const { code, stdout, stderr } = await child.ended;
  assert.equal(code, 0, stderr);
  return stdout;
}

/** Returns the invariant violations that the ledger shows. */
function violations(): string[] {
  const found: string[] = [];
  const passed = new Set<string>();
  for (const [event = "", name = "", due = "", now = ""] of lines()) {
    if (event === "passed") passed.add(name);
    if (event === "ran" && passed.has(name))
      found.push(`${name} ran again although its result had been used`);
    if (event === "woke" && Number(now) < Number(due))
      found.push(`${name} woke ${Number(due) - Number(now)} ms early`);
    if (event === "sent" && Number(due) < Number(name))
      found.push(`a send due at ${name} was there at ${due}`);
  }
  return found;
}

/** The number of lines to wait for before each kill. The program writes its first line just before it opens its directory. */
const MOMENTS = [1, 2, 4, 1, 12, 40, 90, 1, 300, 1_000];
const KILLS_MAX = 50;

/** Returns true once the ledger is meaningful: many flows have completed, and a kill interrupted a step that then ran again. */
function hasTriedEnough(): boolean {
  const named = (wanted: string) => lines().flatMap(([event, name]) => (event === wanted ? [name] : []));
  const ran = named("ran");
  return named("ended").length >= 8 && ran.length > new Set(ran).size;
}

describe("a program that is killed repeatedly", () => {
  it("loses nothing that was acknowledged, and repeats no recorded step", async () => {
    for (let round = 0; round < MOMENTS.length || !hasTriedEnough(); round++) {
      assert.ok(round < KILLS_MAX, "too little has happened");
      const before = lines().length;
      await using child = start("load");
      await linesBeyond(before + MOMENTS[round % MOMENTS.length], child);
      await kill(child);
    }
    const { flows, counts, problems } = JSON.parse(await outputOf(start("finish")));
    const acknowledged = lines().filter(([event]) => event === "acknowledged");
    const keys = new Map(acknowledged.map(([, name = "", key = ""]) => [name, key]));
    const isDue = (name: string): boolean => flows[name] === undefined;
    assert.deepEqual([...keys.keys()].filter(isDue), [], "acknowledged and lost");
    for (const [name, outcome] of Object.entries(flows)) assert.equal(outcome, "123", name);
    const total = Object.values(counts).reduce((sum, count) => sum + count, 0);
    assert.equal(total, Object.keys(flows).length, "each flow has counted once");
    assert.deepEqual(problems, []);
    assert.deepEqual(violations(), []);
  });

  it("locks its directory while it runs, and the lock error identifies the owner", async () => {
    const before = lines().length;
    await using child = start("load");
    await linesBeyond(before + 5, child);
    await assert.rejects(Holdfast.open({ dir, services: [] }), (error: Error) => {
      assert.ok(error instanceof DirectoryLockedError);
      assert.ok(error.message.includes(dir));
      assert.match(error.message, new RegExp(`process ${child.pid}\\b`));
      return true;
    });
    await kill(child);
    const next = await Holdfast.open({ dir, services: [], onWarning: () => {} });
    await next.close();
  });

  it("leaves a directory that the server can take over", async () => {
    const config = loadConfig({ arguments: { data: dir, "ingress.port": 0, "admin.port": 0 } });
    const server = await startServer({ config, onWarning: () => {} });
    try {
      const health = (await (await fetch(`${server.adminUrl}/health`)).json()) as { readonly status: string };
      assert.equal(health.status, "ok");
      const [, name] = lines().find(([event]) => event === "ended");
      const response = await fetch(`${server.ingressUrl}/restate/workflow/flow/${name}/output`);
      assert.equal(response.status, 200);
      assert.equal(await response.json(), "123");
    } finally {
      await server.close();
    }
  });
});

describe("a program that only waits", () => {
  it("gets a warning if it closes the engine while it is still awaiting a result", async () => {
    using directory = new TemporaryDirectory();
    const sleeper = service("sleeper", { sleep: (ctx) => ctx.sleep("1d") });
    const warnings = [];
    const onWarning = (message) => void warnings.push(message);
    const engine = await Holdfast.open({ dir: directory.path, services: [sleeper], onWarning });
    const handle = await engine.send(sleeper.sleep);
    assert.equal(await handle.output(), undefined);
    void handle.attach();
    await engine.close();
    assert.match(warnings.join("\n"), /with 1 awaited result still pending.* Check for a missing `await`/);
  });

  it("stays alive until the awaited result arrives, and exits after it closes the engine", async () => {
    assert.equal(await outputOf(start("nap", join(folder, "nap"))), "rested\n");
  });
});
