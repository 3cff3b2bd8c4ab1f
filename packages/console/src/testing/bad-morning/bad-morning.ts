/**
 * A shop after a week, on a bad morning: a release has broken payments two hours ago, a customer's calls stand behind an approval, two
 * wallets wait for each other, an import hangs, one order is poisoned, and reminders are on their way to a process that is gone.
 *
 *   node packages/console/src/testing/bad-morning/bad-morning.ts    prints the console's address, and runs until it is interrupted
 */
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

import { connect } from "@holdfast/client";
import { serve } from "@holdfast/sdk";
import { loadConfig, startServer } from "@holdfast/server";
import { TemporaryDirectory, until } from "@holdfast/testkit";
import * as restate from "@restatedev/restate-sdk";

import { diskUse } from "../../../../server/src/base/disk-use.ts";
import { billingOf, remindersOf, searchOf, shopOf, wallets, type World } from "./company.ts";
import { Past } from "./past.ts";
import { liveThroughWeek, SLOW_SEARCH_MS, WEEK_MS } from "./week.ts";

/** At the rate of the week, the disk is full after this time, ms. */
const DISK_LASTS_MS = 20 * 86_400_000;
/** Longest time that Node's timers can count. */
const TIMER_MS_MAX = 2 ** 31 - 1;

/** `settings`: of the server. Everything ends with `opened`. */
export async function badMorning(opened: AsyncDisposableStack, settings: Record<string, unknown> = {}) {
  const data = opened.use(new TemporaryDirectory()).path;
  const charged: World["charged"] = new Map();
  const work = (ms, signal) => sleep(Math.min(ms, TIMER_MS_MAX), undefined, { signal, ref: false });
  const deployments = await writePast(opened, data, { charged, work });
  const config = loadConfig({ arguments: { data, "ingress.port": 0, "admin.port": 0, ...settings } });
  const server = await startServer({ config, onLog: () => {} });
  opened.defer(() => server.close());
  const { ingressUrl: url, adminUrl } = server;
  const holdfast = connect({
    url,
    adminUrl,
    ...(config.values["admin.token"] === "" ? {} : { adminToken: config.values["admin.token"] }),
  });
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
  return { server, holdfast, deployments, charged };
}

/** Returns the ids of the deployments by their names. They are served with `present` from now on. */
async function writePast(opened: AsyncDisposableStack, data: string, present: World) {
  const now = Date.now();
  const { freeBytes } = await diskUse(data);
  const past = new Past(data, now - WEEK_MS, () => ({
    freeBytes: freeBytes * (1 + (now - past.clock.now()) / DISK_LASTS_MS),
    usedBytes: 0,
  }));
  const work = (ms) => new Promise<void>((done) => void past.clock.after(ms, done));
  await liveThroughWeek(past, { charged: present.charged, work });
  const served = {
    shop: Object.values(shopOf(present)),
    "billing-1": [billingOf(present, false)],
    "billing-2": [billingOf(present, true)],
    "search-1": [searchOf(present, 150)],
    "search-2": [searchOf(present, SLOW_SEARCH_MS)],
    reminders: [remindersOf(present)],
  };
  const ids: Record<string, string> = {};
  for (const [name, services] of Object.entries(served)) {
    const endpoint = await serve({ services, port: 0, log: () => {}, drainTimeout: 0 });
    opened.defer(() => endpoint.close());
    ids[name] = await past.moveTo(name, endpoint.url);
    if (name === "reminders") await endpoint.close();
  }
  await past.close();
  return ids;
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
