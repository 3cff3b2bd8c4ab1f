/**
 * A demo shop with thirteen services, a week of history, and several current incidents. A release broke payments two hours
 * ago. One customer's calls are blocked by a pending approval. Two wallets are deadlocked. An import hangs and blocks the
 * next one. One order fails on every attempt, a shelf has a wrong count, and reminders are routed to a process that no
 * longer exists.
 */
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";

import { connect } from "@holdfast/client";
import { EngineProcess, TemporaryDirectory, until, type EngineOptions } from "@holdfast/testkit";
import * as restate from "@restatedev/restate-sdk";

import { writeWeek } from "../../../server/src/admin/testing/shop-week/write-week.ts";

/** A service written with Restate's SDK, which does not prevent a call from deadlocking with its own caller. */
const wallets = restate.object({
  name: "wallets",
  handlers: {
    settle: async (ctx: restate.ObjectContext, others: readonly string[]): Promise<void> => {
      const [next, ...rest] = others;
      if (next !== undefined) await ctx.objectClient<typeof wallets>({ name: "wallets" }, next).settle(rest);
    },
  },
});

/** Starts the scenario. Disposing of `opened` stops everything. */
export async function startOutageScenario(
  opened: AsyncDisposableStack,
  settings: EngineOptions["settings"] = {},
  isBusy = false,
) {
  const data = opened.use(new TemporaryDirectory()).path;
  const week = await writeWeek(opened, data, isBusy);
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
