/**
 * Serves a provider that is subject to limit rules. Before each request, the handler appends a line of JSON to the ledger.
 * Usage: `rated-program.ts PORT LEDGER HOST`.
 */
import { openSync, writeSync } from "node:fs";
import { setTimeout as wait } from "node:timers/promises";

import { serve, service } from "@holdfast/sdk";

export type Request = {
  readonly call: number;
  readonly tenant: string;
  readonly at: number;
  /** The number of requests in flight, including this one: in total (`all`) and for the same tenant (`ofTenant`). */
  readonly all: number;
  readonly ofTenant: number;
};

const REQUEST_MS = 5;

const [port = "0", ledger = "", host = "127.0.0.1"] = process.argv.slice(2);
const file = openSync(ledger, "a");
const inFlight = new Map<number, string>();

const provider = service("provider", {
  request: (ctx, call: number) =>
    ctx.run("request", async () => {
      const tenant = ctx.scope ?? "";
      inFlight.set(call, tenant);
      const ofTenant = [...inFlight.values()].filter((each) => each === tenant).length;
      const request: Request = { call, tenant, at: Date.now(), all: inFlight.size, ofTenant };
      writeSync(file, `${JSON.stringify(request)}\n`);
      await wait(REQUEST_MS);
      inFlight.delete(call);
    }),
});

const endpoint = await serve({ services: [provider], host, port: Number(port), log: () => {} });
console.log(`listening ${endpoint.port}`);
