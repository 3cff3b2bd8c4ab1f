import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { it } from "node:test";

import { watchHealth } from "./health-watch.ts";

it("a failed health check names the other candidates only if the container uses the guessed port", async (t) => {
  const server = createServer((_, response) => response.writeHead(500).end());
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const reasonFor = async (ownPort) => {
    const spec = { host: "shop", portGuess: { port: 80, others: [8081] } };
    const ended = new AbortController();
    const clock = { now: () => 0, sleep: async () => undefined };
    await watchHealth(
      { spec, port: server.address().port, ownPort },
      { onReason: (reason) => ended.abort(reason) },
      { clock, times: {}, ended: ended.signal },
    );
    return ended.signal.reason;
  };
  assert.match(await reasonFor(80), /returned 500\. Slipway guessed that port 80 .*port 8081\. Set "port"/);
  assert.match(await reasonFor(server.address().port), /returned 500$/);
});

it("the address of a healthy container includes its own port", async (t) => {
  const server = createServer((_, response) => response.end());
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const { port } = server.address();
  const ended = new AbortController();
  await watchHealth(
    { spec: { host: "shop" }, port, ownPort: 80 },
    { onHealthy: (address) => ended.abort(address) },
    { clock: { now: () => 0, sleep: async () => undefined }, times: {}, ended: ended.signal },
  );
  assert.deepEqual(ended.signal.reason, { host: "127.0.0.1", port, ownPort: 80 });
});
