/** Tests the deployment of a failed callee in another partition. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { object, serve, service, TerminalError } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { connectPartitions } from "../testing/partitions.ts";

test("a callee in another partition counts as unrepaired, and restarts on its original's deployment", async (t) => {
  const done = [];
  let isBroken = true;
  const bank = (...names) =>
    object("bank", {
      async pay(ctx) {
        for (const name of names) await ctx.run(name, () => void done.push(name));
        await ctx.run("charge", () =>
          isBroken ? Promise.reject(new TerminalError("no")) : void done.push("charge"),
        );
      },
    });
  const shop = service("shop", { buy: (ctx, key) => ctx.call(bank().pay, key, undefined) });
  const { clients, keyIn, servers } = await connectPartitions(t, [bank("reserve"), shop]);
  const [{ admin }] = clients;
  const completed = (id) => until(async () => (await admin.invocations.get(id)).status === "completed");
  const { invocationId: id } = await clients[0].send(shop.buy, keyIn(1));
  await completed(id);
  const [first] = await admin.deployments.list();
  assert.equal(first.unrepairedFailures, 2);

  const second = await serve({ services: [bank("scan", "reserve")], port: 0, log: () => {} });
  t.after(() => second.close());
  const { deployment } = await admin.deployments.register({ url: second.url });
  await until(() => servers[1].engine.tables.service("bank").deployment === deployment.id);
  isBroken = false;
  const { plan } = await admin.invocations.restart(id, { fromCommand: "failed", dryRun: true });
  assert.partialDeepStrictEqual(plan.table.deployments, [{ handler: "bank/pay", choice: "original" }]);
  const { reason, newInvocationId } = await admin.invocations.restart(id, { fromCommand: "failed" });
  assert.ok(reason.includes(`bank/pay runs on the original's deployment ${first.id}`), reason);
  await completed(newInvocationId);
  assert.deepEqual(done, ["reserve", "charge"]);
});
