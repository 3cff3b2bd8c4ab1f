/**
 * A shop with thirteen services after a week, on a bad morning: a release has broken payments two hours ago, a customer's calls stand
 * behind an approval, two wallets wait for each other, an import hangs and keeps the next one waiting, one order is poisoned, a shelf
 * is miscounted, and reminders are on their way to a process that is gone.
 *
 *   node packages/console/src/testing/bad-morning.ts    prints the console's address, and runs until it is interrupted
 */
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";

import { connect } from "@holdfast/client";
import { EngineProcess, TemporaryDirectory, until, type EngineOptions } from "@holdfast/testkit";
import * as restate from "@restatedev/restate-sdk";

import { writeWeek } from "../../../server/src/admin/testing/shop-week/write-week.ts";

/** Of a team that uses Restate's SDK. With it, a call may wait for its own caller. */
const wallets = restate.object({
  name: "wallets",
  handlers: {
    settle: async (ctx: restate.ObjectContext, others: readonly string[]): Promise<void> => {
      const [next, ...rest] = others;
      if (next !== undefined) await ctx.objectClient<typeof wallets>({ name: "wallets" }, next).settle(rest);
    },
  },
});

/** Everything ends with `opened`. */
export async function badMorning(opened: AsyncDisposableStack, settings: EngineOptions["settings"] = {}) {
  const data = opened.use(new TemporaryDirectory()).path;
  const week = await writeWeek(opened, data);
  const server = opened.use(await EngineProcess.start({ data, settings }));
  const { ingressUrl: url, adminUrl } = server;
  const holdfast = connect({ url, adminUrl });
  await holdfast.admin.deployments.register({ url: await serveWallets(opened) });
  await fetch(`${url}/wallets/ada/settle/send`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: '["bo","ada"]',
  });
  await until(
    async () => (await holdfast.admin.state.queue("wallets", "ada")).queued === 1,
    "the wallets wait for each other",
  );
  return { server, holdfast, ...week };
}

async function serveWallets(opened: AsyncDisposableStack): Promise<string> {
  const server = createServer(restate.createEndpointHandler({ services: [wallets], logger: () => {} }));
  server.on("session", (session) => session.unref());
  await new Promise<void>((listening) => void server.listen(0, "127.0.0.1", listening));
  opened.defer(() => void server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

if (import.meta.main) {
  await using opened = new AsyncDisposableStack();
  console.log("Living through a week…");
  const { server } = await badMorning(opened);
  console.log(
    `It is a bad morning at ${server.adminUrl}\nexport HOLDFAST_ADMIN_URL=${server.adminUrl} HOLDFAST_INGRESS_URL=${server.ingressUrl}`,
  );
  await new Promise((end) => process.once("SIGINT", end).once("SIGTERM", end));
}
