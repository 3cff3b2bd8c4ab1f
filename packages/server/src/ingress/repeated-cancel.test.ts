import assert from "node:assert/strict";
import { it } from "node:test";

import { service } from "@holdfast/sdk";

import { HttpServer } from "../base/http/http-server.ts";
import { createTestEngine } from "../hosts/embedded/test-engine.ts";
import { createIngress } from "./ingress.ts";
import { listenOptions, send, settings } from "./testing/ingress-harness.ts";

it("a repeated cancellation of a stream does not cancel a writer that may be newer than the request", async (t) => {
  const chat = service("chat", {
    reply: async (ctx) => {
      ctx.stream("room").write("hello");
      await ctx.sleep("1d");
    },
  });
  await using tested = await createTestEngine({ services: [chat] });
  const ingress = createIngress(tested.engine, settings, assert.ifError);
  const forwarded = { requestId: "request", isRepeated: true };
  const server = await HttpServer.listen(
    listenOptions((req, res) => ingress(Object.assign(req, { forwarded }), res)),
  );
  t.after(() => server.close());
  const { invocationId } = (await send(`${server.url}/chat/reply/send`, {})).json;
  await tested.settle();
  const cancel = async (query) => (await send(`${server.url}/restate/streams/room/cancel${query}`, {})).json;
  assert.equal((await cancel("")).error, "outcome-unknown");
  assert.deepEqual(await cancel(`?invocation=${invocationId}`), { cancelled: 1 });
});
