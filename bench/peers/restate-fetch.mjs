// The caller of `growth-fetch-fan-out` for Restate, whose SDK uses its request-response mode over HTTP/1.1.
// It mirrors ../src/handlers/holdfast-fetch.ts.

import { createServer } from "node:http";

import * as restate from "@restatedev/restate-sdk";

import { startControl } from "../src/handlers/control.ts";
import { STAGGER_MS } from "../src/handlers/growth-values.ts";
import { delayed } from "./restate-growth.mjs";

process.on("disconnect", () => process.exit());

const control = await startControl();

const caller = restate.service({
  name: "caller",
  handlers: {
    fan: async (ctx, count) => {
      control.count("attempts");
      const client = ctx.serviceClient(delayed);
      const calls = Array.from({ length: count }, (_, index) => client.respond(index * STAGGER_MS));
      const results = await restate.RestatePromise.all(calls);
      return results.filter((ms, index) => ms === index * STAGGER_MS).length;
    },
  },
});

const server = createServer(restate.createEndpointHandler({ services: [caller] }));
server.listen(0, "127.0.0.1", () =>
  process.send?.({ url: `http://127.0.0.1:${server.address().port}`, controlPort: control.port }),
);
