/**
 * A worker thread that stands for a handler process. Its steps block the thread until the test releases it. The thread's clock
 * then shows that a minute has passed.
 */
import { once } from "node:events";
import { createServer } from "node:http";
import { DatabaseSync } from "node:sqlite";
import { parentPort, workerData } from "node:worker_threads";

import { toNodeHandler } from "@holdfast/sdk";
import {
  fetchHandler,
  object,
  PauseError,
  serve,
  service,
  shared,
  TerminalError,
  transaction,
  workflow,
} from "@holdfast/sdk/v1";

import { listen } from "../../../base/http/testing/loopback.ts";

const { name, blocks } = workerData as { readonly name: string; readonly blocks: Int32Array };
const report = (event: string): void => parentPort.postMessage(event);

const now = performance.now.bind(performance);
let skippedMs = 0;
performance.now = () => now() + skippedMs;

/** Blocks only if the test has asked for it, so that a repeated step finishes. */
function block(label: string): string {
  report(label);
  if (Atomics.compareExchange(blocks, 0, 1, 2) === 1) {
    report("blocked");
    Atomics.wait(blocks, 0, 2);
    skippedMs += 60_000;
  }
  return `${label} in ${name}`;
}

const nextMessage = () => new Promise((resolve) => parentPort.once("message", resolve));
const THROWN = {
  terminal: () => new TerminalError("declined"),
  ordinary: () => new Error("unavailable"),
  pause: () => new PauseError("needs an operator"),
};
const db = new DatabaseSync(":memory:");

const jobs = service("jobs", {
  last: (ctx, options) => ctx.run("export", () => block("export"), options),
  middle: async (ctx) => [
    await ctx.run("before", () => report("before")),
    await ctx.run("export", async () => block("export")),
    await ctx.run("after", () => report("after")),
  ],
  throws: (ctx, { kind, options }) =>
    ctx.run("export", () => Promise.reject((block("export"), THROWN[kind]())), options),
  timesOut: (ctx) =>
    ctx.run("export", () => (block("export"), nextMessage()), { timeout: "1ms", retry: { attempts: 1 } }),
  waits: (ctx, usesAttemptSignal) =>
    ctx.run("upload", async (step) => {
      const { signal } = usesAttemptSignal ? { signal: ctx.abortSignal } : step;
      report("upload");
      await new Promise((resolve) => {
        void nextMessage().then(resolve);
        signal.addEventListener("abort", resolve);
      });
      if (signal.aborted) report("aborted");
      return signal.aborted ? "incomplete" : "uploaded";
    }),
  reserves: async (ctx) => {
    await ctx.run("reserve", () => block("reserve"), { undo: (result) => report(`undo ${result}`) });
    await ctx.sleep("1h");
  },
  undoes: async (ctx) => {
    await ctx.run("reserve", () => report("reserve"), { undo: () => block("undo") });
    throw new TerminalError("sold out");
  },
  orders: (ctx, item: string) => ctx.run("export", () => block(item)),
  setsStatus: async (ctx) => {
    await ctx.run("before", () => {});
    try {
      await new Promise(setImmediate);
      await ctx.run("set status", () => block("active"));
    } finally {
      await ctx.cleanup((cleanup) => cleanup.run("set status", () => report("closed")));
    }
  },
  commits: (ctx) => transaction(ctx, db, "book", () => block("book")),
});
const order = workflow("order", (ctx, item: string) => ctx.run("export", () => block(item)));
const render = async (ctx) => {
  const value = await ctx.state.get("value");
  return [value, await ctx.run("render", () => block(value))];
};
const profile = object("profile", {
  set: async (ctx, value: string) => ctx.state.set("value", value),
  render: shared(render),
  publish: render,
  upload: (ctx) =>
    ctx.run("upload", async ({ signal }) => {
      report("upload");
      await once(signal, "abort");
      await new Promise(setImmediate);
      report("stopped");
    }),
  remove: (ctx) => ctx.run("remove", () => report("remove")),
});

const services = [jobs, order, profile];
const options = { log: () => {}, interceptors: name === "b" ? [{ attempt: (_, next) => next() }] : [] };
const { port } = await serve({ services, port: 0, ...options });
const handle = toNodeHandler(fetchHandler(services, options));
const { url } = await listen(createServer((request, response) => void handle(request, response)));
parentPort.postMessage({ port, fetchUrl: url });
