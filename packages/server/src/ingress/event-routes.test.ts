/** Tests events that a follower forwards more than once, and lists that are accepted in part. */

import assert from "node:assert/strict";
import { it } from "node:test";

import { HoldfastError } from "@holdfast/protocol";
import { event, handler, service } from "@holdfast/sdk";

import { HttpServer } from "../base/http/http-server.ts";
import { createTestEngine } from "../hosts/embedded/test-engine.ts";
import { proposeEvents } from "../runtime/engine/send-events.ts";
import { createIngress } from "./ingress.ts";
import { listenOptions, send, settings } from "./testing/ingress-harness.ts";

it("accepts a forwarded event without an ID once, however often the request is repeated", async (t) => {
  const seen = [];
  const sink = service("sink", {
    take: handler({ on: event("e") }, (ctx, value) => ctx.run("note", () => void seen.push(value))),
  });
  await using tested = await createTestEngine({ services: [sink] });
  const ingress = createIngress(tested.engine, settings, assert.ifError);
  const forwarded = (req) => ({ requestId: req.headers["x-request"], isRepeated: true });
  const server = await HttpServer.listen(
    listenOptions((req, res) => ingress(Object.assign(req, { forwarded: forwarded(req) }), res)),
  );
  t.after(() => server.close());
  const events = [2, 3].map((payload) => ({ name: "e", payload }));
  for (const request of ["a", "a", "b"]) {
    await send(`${server.url}/restate/events/e`, { json: 1, headers: { "x-request": `one-${request}` } });
    await send(`${server.url}/restate/events`, { json: { events }, headers: { "x-request": request } });
  }
  await tested.settle();
  assert.deepEqual(seen, [1, 2, 3, 1, 2, 3]);
});

it("rejects a whole list only if no event can have been accepted", async (t) => {
  await using tested = await createTestEngine({ services: [] });
  const { engine } = tested;
  const propose = engine.propose.bind(engine);
  t.mock.method(engine, "propose", (record) =>
    record.event.name === "ok" ? propose(record) : Promise.reject(new HoldfastError(record.event.name)),
  );
  const list = (...names) => names.map((name) => ({ name, key: "", value: new Uint8Array(0) }));
  assert.partialDeepStrictEqual(await proposeEvents(engine, list("ok", "overloaded")), [
    { status: "Accepted" },
    { status: "Rejected", error: "overloaded" },
  ]);
  await assert.rejects(proposeEvents(engine, list("overloaded", "overloaded")), { code: "overloaded" });
  await assert.rejects(proposeEvents(engine, list("ok", "outcome-unknown")), { code: "outcome-unknown" });
  await assert.rejects(proposeEvents(engine, list("ok", "overloaded"), true), { code: "outcome-unknown" });
});
