import assert from "node:assert/strict";
import { it } from "node:test";

import { LEADER_TERM_HEADER } from "@holdfast/protocol";
import { serve, service } from "@holdfast/sdk";

import { dialOverHttp } from "./native-dial.ts";
import { anyAddress } from "./testing/session-harness.ts";

it("the error for a leader that handlers reject explains what to do if its log was restored", async () => {
  const endpoint = await serve({
    services: [service("greeter", { greet: async () => "Hi" })],
    port: 0,
    drainTimeout: "1ms",
  });
  const dial = dialOverHttp(anyAddress());
  const outcomeOf = (epoch: number) =>
    new Promise<string>((resolve) => {
      dial(
        { url: `http://127.0.0.1:${endpoint.port}`, headers: { [LEADER_TERM_HEADER]: `log ${epoch}` } },
        { opened: (socket) => (socket.destroy(), resolve("opened")), failed: resolve },
      );
    });
  assert.equal(await outcomeOf(2), "opened");
  assert.match(await outcomeOf(1), /returned status 409 .* restart the handlers/);
  await endpoint.close();
});
