/**
 * The program that `holdfast.long.test.ts` kills. It runs an embedded engine under load, and records its actions and the
 * responses it got in a ledger. The ledger survives the kill, because each line is written with a single system call.
 *
 * Arguments: directory, ledger, and "load", "finish" or "nap".
 */

import { openSync, writeSync } from "node:fs";

import { verifyTables } from "@holdfast/engine";
import { object, service, workflow } from "@holdfast/sdk";

import { Holdfast } from "../holdfast.ts";

const [dir = "", ledgerPath = "", mode = "load"] = process.argv.slice(2);
const ledger = openSync(ledgerPath, "a");

function note(...words: ReadonlyArray<string | number>): void {
  writeSync(ledger, `${words.join(" ")}\n`);
}

const KEYS = ["red", "green", "blue"];
/** The number of concurrent flows. */
const FLOWS_AT_ONCE = 8;
const SLEEP_MS = 20;
const STEPS = 3;

const counter = object("counter", {
  add: async (ctx, by: number) => {
    const count = ((await ctx.state.get<number>("count")) ?? 0) + by;
    ctx.state.set("count", count);
    await ctx.run("look aside", ({ idempotencyKey }) => note("ran", idempotencyKey));
    return count;
  },
});

const later = service("later", {
  check: async (_ctx, due: number) => note("sent", due, Date.now()),
});

const flow = workflow("flow", {}, async (ctx, key: string) => {
  let results = "";
  for (let step = 1; step <= STEPS; step++) {
    const name = `${ctx.invocationId}:${step}`;
    results += await ctx.run(`step ${step}`, async ({ idempotencyKey }) => {
      note("ran", idempotencyKey);
      await new Promise<void>((resolve) => void setImmediate(resolve));
      return step;
    });
    // The await has returned, so the step's result is durable and the step must never run again.
    note("passed", name);
  }
  const due = await ctx.run("when", () => Date.now() + SLEEP_MS);
  await ctx.sleep(`${SLEEP_MS}ms`);
  note("woke", ctx.key, due, Date.now());
  await ctx.send(later.check, due + SLEEP_MS, { delay: `${SLEEP_MS}ms` });
  await ctx.call(counter.add, key, 1);
  return results;
});

const napper = service("napper", {
  nap: async (ctx) => {
    await ctx.sleep("100ms");
    return "rested";
  },
});

note("opening", process.pid);
const engine = await Holdfast.open({
  dir,
  services: [counter, later, flow, napper],
  // Disable crash-loop detection. The test kills the process many times in a row, and no invocation should be blamed for
  // that.
  limits: { crashesMax: 1_000_000 },
});
note("opened", process.pid);
if (mode === "load") await load();
else if (mode === "finish") await finish();
else await nap();

/** Calls a handler that only sleeps. */
async function nap(): Promise<void> {
  console.log(await engine.call(napper.nap));
  await engine.close();
}

/** Starts flows until the process is killed. */
async function load(): Promise<void> {
  let next = 0;
  const keepBusy = async (): Promise<void> => {
    for (;;) {
      const name = `${process.pid}-${next++}`;
      const key = KEYS[next % KEYS.length] ?? "";
      const handle = await engine.send(flow, name, key);
      note("acknowledged", name, key);
      await handle.attach();
      note("ended", name);
    }
  };
  await Promise.all(Array.from({ length: FLOWS_AT_ONCE }, keepBusy));
}

/** Waits until all started flows have completed, and prints a summary. */
async function finish(): Promise<void> {
  const { tables } = engine.engine;
  const isOver = (): boolean => {
    for (const [, row] of tables.invocations.all()) if (row.status !== "completed") return false;
    return true;
  };
  while (!isOver()) await new Promise((resolve) => setTimeout(resolve, 20));
  const flows: Record<string, string> = {};
  for (const [id, row] of Array.from(tables.invocations.all())) {
    if (row.target.service !== "flow") continue;
    const outcome = await engine.handle<string>(id).attach();
    flows[row.target.key] = `${outcome}`;
  }
  const counts: Record<string, number> = {};
  for (const key of KEYS) counts[key] = await engine.call(counter.add, key, 0);
  await engine.engine.checkpoint();
  const { problems } = verifyTables(tables);
  console.log(JSON.stringify({ flows, counts, problems }));
  await engine.close();
}
