import assert from "node:assert/strict";
import { it } from "node:test";

import { connect } from "@holdfast/client";
import { object } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { serveUnpartitioned } from "../../../server/src/hosts/standalone/testing/partitions.ts";
import { connectPartitions } from "../testing/partitions.ts";

const relay = object("relay", {
  pass: async (ctx, keys: string[]) =>
    keys.length === 0 ? await ctx.sleep("1h") : await ctx.call(relay.pass, keys[0], keys.slice(1)),
  race: async (ctx, key: string) => await ctx.race([ctx.call(relay.pass, key, [ctx.key]), ctx.sleep("1h")]),
  join: async (ctx, id: string) => await ctx.attach(id),
  fork: async (ctx, key: string) => await ctx.call(relay.join, key, ctx.invocationId),
});

const failureOf = (call: Promise<unknown>) =>
  call.then(
    () => assert.fail("the call succeeded"),
    ({ code, message }) => [code, message.replaceAll(/inv_\w+/g, "ID")],
  );

it("fails the same calls with the same errors as one partition, and leaves long waits alone", async (t) => {
  const { clients, servers, keyIn, folder, handlers } = await connectPartitions(t, [relay]);
  for (const prefix of ["first", "second"])
    await clients[0].send(relay.pass, keyIn(1, prefix), [keyIn(2, "slow")]);
  const failures = (client) =>
    Promise.all(
      [
        client.call(relay.pass, keyIn(0, "a"), [keyIn(1, "a"), keyIn(2, "a"), keyIn(0, "a")]),
        // A local call closes this cycle.
        client.call(relay.pass, keyIn(1, "b"), [keyIn(2, "b"), keyIn(1, "c"), keyIn(1, "b")]),
        client.call(relay.race, keyIn(2, "d"), keyIn(0, "d")),
        client.call(relay.fork, keyIn(1, "e"), keyIn(2, "e")),
      ].map(failureOf),
    );
  const single = await serveUnpartitioned(folder.file("single"));
  try {
    const client = connect({ url: single.ingressUrl, adminUrl: single.adminUrl });
    await client.admin.deployments.register({ url: handlers.url });
    assert.deepEqual(await failures(clients[0]), await failures(client));
  } finally {
    await single.close();
  }
  assert.equal(servers[2].engine.meters.count("queued"), 1);
});

it("breaks a deadlock that formed before a restart", async (t) => {
  const { clients, servers, keyIn, stop, start } = await connectPartitions(t, [relay]);
  await stop(0);
  const { invocationId } = await clients[1].send(relay.pass, keyIn(1), [keyIn(2), keyIn(1)]);
  await until(() => servers[1].engine.meters.count("queued") === 1);
  await stop(1);
  await Promise.all([0, 1].map(start));
  await assert.rejects(clients[1].invocation(invocationId).attach(), { code: "deadlock" });
});
