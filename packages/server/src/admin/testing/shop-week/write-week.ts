/** Writes the shop's simulated week, ending at the current time, to a data directory. */
import { setTimeout as sleep } from "node:timers/promises";

import { serve } from "@holdfast/sdk";
import { seededRandom } from "@holdfast/testkit";

import { readDiskUsage } from "../../../base/disk-usage.ts";
import { billingOf, remindersOf, searchOf, shopOf, type World } from "./company.ts";
import { Past } from "./past.ts";
import { liveThroughWeek, SLOW_SEARCH_MS, WEEK_MS } from "./week.ts";

/** The time until the disk is full at the week's rate of growth, in milliseconds. */
const DISK_LASTS_MS = 20 * 86_400_000;
/** The maximum delay of Node's timers. */
const TIMER_MS_MAX = 2 ** 31 - 1;

/** Returns the deployment ids by name, and the bank's charges. The deployments are served until `opened` is disposed. */
export async function writeWeek(opened: AsyncDisposableStack, data: string, isBusy = false) {
  const random = seededRandom(43);
  const present: World = {
    // Most executions take 70% to 130% of the typical time, and one in twelve takes up to three times as long as that.
    vary: (ms) => Math.round(ms * (0.7 + 0.6 * random()) * (random() < 1 / 12 ? 1 + 2 * random() : 1)),
    charged: new Map(),
    work: (ms, signal) => sleep(Math.min(ms, TIMER_MS_MAX), undefined, { signal, ref: false }),
  };
  const now = Date.now();
  const { freeBytes } = await readDiskUsage(data);
  const disk = () => ({
    freeBytes: freeBytes * (1 + (now - past.clock.now()) / DISK_LASTS_MS),
    usedBytes: 0,
  });
  const past = new Past(now - WEEK_MS, disk, data);
  const work = (ms) => new Promise<void>((done) => void past.clock.after(ms, done));
  await liveThroughWeek(past, { ...present, work }, isBusy);
  // Simulate the time that the simulation took, so that the charts have no gap.
  if (isBusy) await past.advanceTo(Date.now());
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
  return { deployments: ids, charged: present.charged };
}
