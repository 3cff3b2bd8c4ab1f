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
    (await get(`/invocations/${waiting}`)).reason.text,
    /first in this partition's queue of rule "mail\/\*" \(3 at a time\), which all partitions share/,
  );
  await limitRules.pause({ handler: "mail/*", because: "maintenance" });
  gate.resolve();
  await until(async () => (await get("/limits/rules")).items[0].running === 0);
  assert.equal(started.length, 3);
  await limitRules.resume("handler:mail/*");
  await until(() => started.length === 5);
});

it("counts the sleeping invocations of all partitions toward a new in-flight limit", async (t) => {
  const started = [];
  const builds = object("builds", {
    build: async (ctx) => {
      await ctx.run("start", () => void started.push(ctx.invocationId));
      await ctx.sleep("1d");
    },
  });
  const { clients, keyIn } = await connectPartitions(t, [builds]);
  const { limitRules, invocations } = clients[0].admin;
  for (const partition of [1, 2]) {
    const { invocationId } = await clients[0].send(builds.build, keyIn(partition, "early"));
    await until(async () => (await invocations.get(invocationId)).status === "suspended");
  }
  await limitRules.set({ handler: "builds/build", inFlight: 3 });
  for (const partition of [0, 1, 2]) await clients[0].send(builds.build, keyIn(partition));
  for (const killed of [0, 1, 2]) {
    await until(() => started.length >= 3 + killed);
    assert.partialDeepStrictEqual(await limitRules.list(), [{ inFlightCount: 3, waiting: 2 - killed }]);
    await invocations.kill(started[killed]);
  }
});
