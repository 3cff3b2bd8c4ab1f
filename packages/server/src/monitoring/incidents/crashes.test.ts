import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { test } from "node:test";

import { handler, serve, service } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { WatchHarness } from "./testing/watch-harness.ts";

test("a call that keeps dropping its connection is a ticket, which suggests a pause instead of a retry", async (t) => {
  const sockets = new Set<Socket>();
  const disconnect = () => sockets.forEach((socket) => socket.destroy());
  const retry = { attempts: 100, initial: "20s", max: "20s" };
  const resize = handler({ retry }, (ctx) => {
    disconnect();
    return ctx.awakeable().promise;
  });
  const thumbs = service("thumbs", { resize });
  const harness = await WatchHarness.start(t, [thumbs]);
  const endpoint = await serve({ services: [thumbs], port: 0, log: () => {}, drainTimeout: 0 });
  t.after(() => endpoint.close());
  const proxy = createServer((socket) => {
    const upstream = connect(Number(new URL(endpoint.url).port), new URL(endpoint.url).hostname);
    for (const one of [socket, upstream]) sockets.add(one.on("error", () => {}));
    socket.pipe(upstream).pipe(socket);
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  t.after(() => {
    proxy.close();
    disconnect();
  });
  await harness.past.moveTo("first", `http://127.0.0.1:${proxy.address().port}`);

  const { invocationId } = await harness.past.client.send(thumbs.resize);
  const { cause, actions } = await until(
    async () => (await harness.after(0)).open.find(({ severity }) => severity === "ticket"),
    "the ticket",
  );
  assert.match(cause, /may be crashing the handler process/);
  assert.deepEqual(
    actions.map(({ command }) => command),
    ["describe", "pause"].map((verb) => `holdfast invocations ${verb} ${invocationId}`),
  );
});
