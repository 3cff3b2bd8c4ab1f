import assert from "node:assert/strict";
import { it } from "node:test";

import { object } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { connectPartitions } from "../testing/partitions.ts";

it("applies a new rule to the running and waiting calls of all partitions, and reports them", async (t) => {
  const started = [];
  const gate = Promise.withResolvers<void>();
  t.after(() => gate.resolve());
  const mail = object("mail", {
    send: async (ctx) => {
      started.push(ctx.key);
      await gate.promise;
    },
  });
  const { adminUrl, ingressUrls, clients, keyIn } = await connectPartitions(t, [mail]);
  const { limitRules } = clients[0].admin;
  const get = async (path: string) => await (await fetch(adminUrl + path)).json();
  const send = async (key: string): Promise<string> =>
    (await (await fetch(`${ingressUrls[0]}/mail/${key}/send/send`, { method: "POST" })).json()).invocationId;
  for (const partition of [1, 2]) await send(keyIn(partition, "early"));
  await until(() => started.length === 2);
  const body = JSON.stringify({ handler: "mail/*", concurrency: 3 });
  await fetch(`${adminUrl}/limits/rules`, {
    method: "PUT",
    headers: { "content-type": "application/json" },
    body,
  });
  await send(keyIn(1, "third"));
  await until(() => started.length === 3);
  const [waiting] = [await send(keyIn(0)), await send(keyIn(2))];
  const [{ lanes, running, waiting: queued }] = (await get("/limits/rules")).items;
  assert.deepEqual({ lanes, running, queued }, { lanes: 1, running: 3, queued: 2 });
  assert.match(
    JSON.stringify(await get(`/invocations/${waiting}`)),
    /first in this partition's queue of rule "mail\/\*" \(3 at a time\), which all partitions share/,
  );
  await limitRules.pause({ handler: "mail/*", because: "maintenance" });
  gate.resolve();
  await until(async () => (await get("/limits/rules")).items[0].running === 0);
  assert.equal(started.length, 3);
  await limitRules.resume("handler:mail/*");
  await until(() => started.length === 5);
});
