/**
 * Serves the workload's `flow` and `counter` services, implemented with Restate's SDK. Usage: `restate-program.ts PORT
 * LEDGER HOST`.
 */
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";

import {
  createEndpointHandler,
  object,
  service,
  type Context,
  type ObjectContext,
} from "@restatedev/restate-sdk";

import { LedgerWriter } from "./ledger-file.ts";
import { RESTATE_SUFFIX } from "./load.ts";

const STEPS = 4;

const [port = "0", path = "", host = "127.0.0.1"] = process.argv.slice(2);
const ledger = new LedgerWriter(path);
let serial = 0;
/** Steps whose first execution has failed. */
const failed = new Set<string>();

/** Runs a step. Every execution returns a different result, so that a changed result is detected. */
async function step(ctx: Context, name: string, failsFirst = false): Promise<string> {
  const id = `${ctx.request().id}/${name}`;
  const execute = (): string => {
    ledger.add({ kind: "executed", step: id });
    if (!failsFirst || failed.has(id)) return `${process.pid}-${(serial += 1)}`;
    failed.add(id);
    throw new Error("the first execution fails");
  };
  const result = await ctx.run(name, execute, { initialRetryInterval: 50 });
  ledger.add({ kind: "observed", step: id, result });
  return result;
}

const counter = object({
  name: `counter${RESTATE_SUFFIX}`,
  handlers: {
    add: async (ctx: ObjectContext, _tag: string) => {
      const value = ((await ctx.get<number>("value")) ?? 0) + 1;
      ctx.set("value", value);
      const name = `counter${RESTATE_SUFFIX}/${ctx.key}`;
      ledger.add({ kind: "counted", invocation: ctx.request().id, counter: name, value });
      return value;
    },
  },
});

const flow = service({
  name: `flow${RESTATE_SUFFIX}`,
  handlers: {
    steps: async (ctx: Context, tag: string) => {
      const results: string[] = [];
      for (let i = 0; i < STEPS; i++) results.push(await step(ctx, `step-${i}`));
      return { tag, results };
    },
    nap: async (ctx: Context, ms: number) => {
      const due = await ctx.run("due", () => Date.now() + ms);
      await ctx.sleep(ms);
      ledger.add({ kind: "woke", invocation: ctx.request().id, early: due - Date.now() });
      return "rested";
    },
    flaky: async (ctx: Context, tag: string) => {
      await step(ctx, "flaky", true);
      return tag;
    },
    relay: async (ctx: Context, key: string) => {
      const value = await ctx.objectClient(counter, key).add("relay");
      return await ctx.run("note", () => value);
    },
  },
});

const server = createServer(createEndpointHandler({ services: [counter, flow], logger: () => {} }));
server.listen(Number(port), host, () => console.log(`listening ${(server.address() as AddressInfo).port}`));
