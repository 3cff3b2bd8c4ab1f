/** Serves the caller of `growth-fetch-fan-out` to Holdfast, with one HTTP/1.1 request for each attempt. */
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";

import { fetchHandler, service, toNodeHandler } from "@holdfast/sdk";

import { startControl } from "./control.ts";
import { STAGGER_MS } from "./growth-values.ts";
import { delayed } from "./holdfast-growth.ts";

process.on("disconnect", () => process.exit());

const control = await startControl();

const caller = service("caller", {
  fan: async (ctx, count: number) => {
    control.count("attempts");
    const calls = Array.from({ length: count }, (_, index) => ctx.call(delayed.respond, index * STAGGER_MS));
    const results = await Promise.all(calls);
    return results.filter((ms, index) => ms === index * STAGGER_MS).length;
  },
});

const listener = toNodeHandler(fetchHandler([caller]));
const server = createServer((request, response) => void listener(request, response));
server.listen(0, "127.0.0.1", () => {
  const { port } = server.address() as AddressInfo;
  process.send?.({ url: `http://127.0.0.1:${port}`, controlPort: control.port });
});
