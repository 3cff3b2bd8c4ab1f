/** Tests the routes by which a plain JSON integer reaches a handler that has `exactIntegers`. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { event, handler, parseJsonExactly, service } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";
import { z } from "zod";

import { servePartitions } from "../hosts/standalone/testing/partitions.ts";

const IDS = [1234567890123456781n, 1234567890123456782n, -9223372036854775807n, 7n];

test("webhooks, lists of events and schedules deliver every digit, but only to a handler with the option", async (t) => {
  const seen: unknown[] = [];
  const record = (ctx, { id }) => ctx.run("record", () => void seen.push(id));
  const options = { exactIntegers: ["id"], input: z.object({ id: z.bigint(), count: z.number() }) };
  const verify = ({ body }) => ({ ok: true, id: String(parseJsonExactly(body).id) });
  const orders = service("orders", {
    hook: handler({ ...options, verify }, record),
    exact: handler({ ...options, on: event("exact") }, record),
    rounding: handler({ on: event("rounding") }, record),
  });
  const {
    ingressUrls: [ingressUrl],
    adminUrl,
  } = await servePartitions(t, [orders], { "partitions.count": 2 });
  const post = async (url: string, body: string): Promise<number> => {
    const response = await fetch(url, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body,
    });
    await response.arrayBuffer();
    return response.status;
  };
  const inputOf = (id: bigint): string => `{"id":${id},"count":1}`;
  for (const id of [...IDS, ...IDS]) assert.equal(await post(`${ingressUrl}/orders/hook`, inputOf(id)), 200);
  assert.deepEqual(seen.splice(0), IDS);

  const emit = (name: string) =>
    post(`${ingressUrl}/restate/events`, `{"events":[{"name":"${name}","payload":${inputOf(IDS[0])}}]}`);
  const schedule = (name: string) =>
    post(
      `${adminUrl}/schedules`,
      `{"name":"${name}","service":"orders","handler":"${name}","cron":"0 0 29 2 *","input":${inputOf(IDS[0])}}`,
    );
  assert.deepEqual([await emit("rounding"), await schedule("rounding")], [400, 400]);
  assert.deepEqual([await emit("exact"), await schedule("exact")], [200, 200]);
  await post(`${adminUrl}/schedules/exact/run`, "{}");
  await until(() => seen.length === 2);
  assert.deepEqual(seen, [IDS[0], IDS[0]]);

  const info = await (await fetch(`${adminUrl}/services/orders`)).json();
  assert.deepEqual(
    [info, ...info.handlers].map(({ acceptsLargeNumbers }) => acceptsLargeNumbers),
    [undefined, true, true, undefined],
  );
});
