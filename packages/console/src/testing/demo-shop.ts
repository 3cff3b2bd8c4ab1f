/**
 * The "bad morning" with data for every page: live traffic, schedules, a workflow with a call tree and a bulk action.
 *
 *   node packages/console/src/testing/demo-shop.ts    prints the console's address, and runs until it is interrupted
 */
import { setTimeout as sleep } from "node:timers/promises";

import { serve, service, workflow } from "@holdfast/sdk";
import { z } from "zod";

import { startOutageScenario } from "./outage-scenario.ts";

let failuresLeft = 4;

const regions = service("regions", {
  check: (ctx, _region: string) => ctx.run("probe", () => sleep(400)),
  roll: async (ctx, region: string): Promise<void> => {
    await ctx.run("start instances", async () => {
      await sleep(600 + 100 * region.length);
      if (region === "ap-southeast" && failuresLeft-- > 0) throw new Error("no capacity in zone b");
    });
    await ctx.call(regions.check, region);
  },
});

const approval = z
  .object({ approved: z.boolean(), note: z.string().optional() })
  .describe("Switch the traffic?");

const rollout = workflow("rollout", { promises: { approval } }, async (ctx, _version: string) => {
  await ctx.run("build", () => sleep(1_200));
  await Promise.all(["eu-west", "us-east", "ap-southeast"].map((region) => ctx.call(regions.roll, region)));
  return ctx.promise("approval");
});

export async function demoShop(opened: AsyncDisposableStack) {
  const morning = await startOutageScenario(opened, {}, true);
  const { server, holdfast } = morning;
  const endpoint = await serve({ services: [regions, rollout], port: 0, log: () => {}, drainTimeout: 0 });
  opened.defer(() => endpoint.close());
  await holdfast.admin.deployments.register({ url: endpoint.url, release: "rollout-7" });
  const send = (path: string, input: unknown) =>
    fetch(`${server.ingressUrl}/${path}/send`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(input),
    }).then((response) => response.text());
  await send("rollout/shop@41/run", "41");
  await send("rollout/shop@42/run", "42");
  await holdfast.admin.settlePromise("rollout", "shop@41", "approval").resolve({ approved: true });
  const { schedules, invocations } = holdfast.admin;
  await schedules.create(
    "nightly-report",
    { service: "reports", handler: "nightly" },
    { cron: "0 3 * * *", zone: "Europe/Berlin" },
  );
  await schedules.create("reindex", { service: "search", handler: "index" }, { every: "1m", input: "all" });
  await invocations.bulk({ action: "resume", filter: { service: "shipping", status: ["backing-off"] } });
  let calls = 0;
  const traffic = setInterval(() => {
    calls += 1;
    const sent =
      calls % 3 === 0
        ? send(`stock/product-${10 + (calls % 20)}/reserve`, null)
        : send("mail/send", { customer: "cy" });
    sent.catch(() => clearInterval(traffic));
  }, 6_000);
  opened.defer(() => clearInterval(traffic));
  return morning;
}

if (import.meta.main) {
  await using opened = new AsyncDisposableStack();
  console.log("Simulating a week…");
  const { server } = await demoShop(opened);
  console.log(
    `The console is at ${server.adminUrl}\nexport HOLDFAST_ADMIN_URL=${server.adminUrl} HOLDFAST_INGRESS_URL=${server.ingressUrl}`,
  );
  await new Promise((end) => process.once("SIGINT", end).once("SIGTERM", end));
}
