/** Tests a server with TypeScript handlers and an endpoint that behaves like the SDK of a language with 64-bit integers. */
import assert from "node:assert/strict";
import { it } from "node:test";

import { connect } from "@holdfast/client";
import { decodeValue, parseExactJson, stringifyMarkedJson } from "@holdfast/protocol";
import { event, handler, serve, service, workflow } from "@holdfast/sdk";
import { freePort, until } from "@holdfast/testkit";
import { z } from "zod";

import { servePartitions } from "../../server/src/hosts/standalone/testing/partitions.ts";
import { runInProcess } from "./testing/run-in-process.ts";

const ID = "9223372036854775807";
const ORDER = `{"id":${ID},"count":2}`;
/** The second integer has the digits that JavaScript writes for the number 2^60, but a different value. */
const MARKED_IDS = `[${ID}\t \t  \t,1152921504606847000\t \t  \t,2]`;
const EXACT_IDS = [BigInt(ID), 1152921504606847000n, 2];

const exactCodec = {
  encode: (value) => Buffer.from(stringifyMarkedJson(value) ?? ""),
  decode: (bytes) => (bytes.length === 0 ? undefined : parseExactJson(Buffer.from(bytes).toString())),
};

async function start(t) {
  const received: string[] = [];
  const receive = async (_ctx, input) => void received.push(JSON.stringify(input));
  const orders = service("orders", {
    load: async () => parseExactJson(ORDER),
    ids: async () => parseExactJson(MARKED_IDS),
    paid: handler({ on: [event("paid"), event("shared")] }, receive),
  });
  const shop = service("shop", {
    load: (ctx) => ctx.call(orders.load),
    ids: (ctx) => ctx.call(orders.ids),
    echo: async (_ctx, input) => input,
    shared: handler({ on: [event("shared")] }, async () => {}),
  });
  const flow = workflow("flow", { promises: { ids: z.unknown() } }, async () => {});
  const served = await servePartitions(t, [shop, flow], { "partitions.count": 2 });
  const endpoint = await serve({
    services: [orders],
    codec: exactCodec,
    port: await freePort(),
    log: () => {},
  });
  t.after(() => endpoint.close());
  const [ingressUrl] = served.ingressUrls;
  const variables = { HOLDFAST_ADMIN_URL: served.adminUrl, HOLDFAST_INGRESS_URL: ingressUrl };
  const run = (...args: string[]) => runInProcess(args, { variables, now: Date.now });
  assert.equal((await run("deployments", "register", endpoint.url)).code, 0);
  const manifests = served.servers.map(
    ({ engine: { tables } }) => tables.deployments.get(tables.service("orders").deployment).manifest,
  );
  for (const manifest of manifests) manifest.exactIntegers = true;
  const post = (path: string, body: string) =>
    fetch(ingressUrl + path, { method: "POST", headers: { "content-type": "application/json" }, body });
  return {
    client: connect({ url: ingressUrl, adminUrl: served.adminUrl }),
    orders,
    shop,
    flow,
    received,
    manifests,
    run,
    post,
  };
}

it("gives TypeScript a marked integer as a bigint in results, inputs and promises", async (t) => {
  const { client, orders, shop, flow, post } = await start(t);
  assert.deepEqual(await client.call(orders.ids), EXACT_IDS);
  assert.deepEqual(await client.call(shop.ids), EXACT_IDS);
  assert.deepEqual(decodeValue(await (await post("/shop/echo", MARKED_IDS)).bytes()), EXACT_IDS);
  await post("/restate/promises/flow/a/ids/resolve", MARKED_IDS);
  assert.deepEqual(await client.workflow(flow, "a").promise("ids").peek(), { ok: true, value: EXACT_IDS });
});

it("gives TypeScript an unmarked integer in a result as a number, as earlier releases did", async (t) => {
  const { client, orders, shop, run } = await start(t);
  assert.deepEqual(await client.call(orders.load), { id: Number(ID), count: 2 });
  assert.deepEqual(await client.call(shop.load), { id: Number(ID), count: 2 });
  assert.match((await run("call", "orders/load")).stdout, new RegExp(`"id": ?${ID}`));
});

it("accepts a large integer in an event only if all its recipients read it exactly", async (t) => {
  const { received, run, post } = await start(t);
  const sendList = (name: string) =>
    post("/restate/events", `{"events":[{"name":"${name}","payload":${ORDER}}]}`);
  for (const name of ["shared", "unsubscribed"]) {
    assert.equal((await run("events", "send", name, ORDER)).code, 2, name);
    const { error, details } = await (await sendList(name)).json();
    assert.deepEqual([error, details.oversizedNumber], ["request-invalid", ID], name);
  }
  assert.equal((await run("events", "send", "paid", ORDER)).code, 0);
  assert.equal((await sendList("paid")).status, 200);
  await until(() => received.length === 2);
  assert.deepEqual(received, [ORDER, ORDER]);
});

it("validates an input against a schema of plain JSON, and accepts 64-bit integers and tagged values", async (t) => {
  const { manifests, post } = await start(t);
  const properties = {
    id: { type: "integer", minimum: -(2 ** 63), maximum: Number(ID) },
    at: { type: "string", format: "date-time" },
    data: { type: "string" },
    labels: { type: "object", additionalProperties: { type: "string" } },
  };
  for (const { services } of manifests)
    services[0].handlers.find(({ name }) => name === "load").certain = {
      input: { schema: { type: "object", properties }, isRequired: true },
    };
  for (const [body, status] of [
    [`{"id":${ID}}`, 200],
    ['{"id":-9223372036854775808}', 200],
    [`{"id":{"$bigint":"${ID}"}}`, 200],
    ['{"at":{"$date":"2030-01-01T00:00:00.000Z"}}', 200],
    ['{"data":{ "$bytes":"aGk="}}', 200],
    ['{"labels":{"$map":[["a","b"]]}}', 200],
    [`{"id":${ID},"data":1}`, 400],
  ] as const)
    assert.equal((await post("/orders/load", body)).status, status, body);
});

it("warns once if a TypeScript handler rounds an integer in the value of an awakeable", async (t) => {
  const [ids, warnings]: string[][] = [[], []];
  const waiter = service("waiter", {
    async wait(ctx) {
      const { id, promise } = ctx.awakeable();
      await ctx.run("publish", () => void ids.push(id));
      return await promise;
    },
  });
  const { client, run, post } = await start(t);
  const log = ({ level, message }) => void (level === "warn" && warnings.push(message));
  const endpoint = await serve({ services: [waiter], port: await freePort(), log });
  t.after(() => endpoint.close());
  await run("deployments", "register", endpoint.url);
  for (let call = 0; call < 2; call++) {
    const result = client.call(waiter.wait);
    await post(`/restate/awakeables/${await until(() => ids[call])}/resolve`, ID);
    assert.equal(await result, Number(ID));
  }
  assert.equal(warnings.filter((message) => message.includes("an integer that JavaScript rounds")).length, 1);
  assert.ok(!warnings.join().includes(ID), "the integer is a payload");
});
