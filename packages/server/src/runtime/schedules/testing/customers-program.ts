/**
 * A program with one schedule per customer, which a test kills repeatedly. Each execution of a run appends a line to the
 * ledger. The program exits when all schedules have ended. Arguments: directory, number of schedules, period in ms, start,
 * end.
 */
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as wait } from "node:timers/promises";

import type { ScheduleRow } from "@holdfast/engine";
import { service } from "@holdfast/sdk";

import { Holdfast } from "../../../hosts/embedded/holdfast.ts";

const [directory = "", count = "0", periodMs = "0", start = "", end = ""] = process.argv.slice(2);
const CREATED_AT_ONCE = 500;

const customers = service("customers", {
  sync: (ctx) =>
    ctx.run("note", () => {
      const line = [ctx.schedule?.name, ctx.schedule?.due.getTime(), ctx.invocationId, ctx.scope];
      appendFileSync(join(directory, "ledger"), `${line.join(" ")}\n`);
    }),
});

const engine = await Holdfast.open({ dir: join(directory, "data"), services: [customers], log: () => {} });
const seconds = Number(periodMs) / 1_000;
// Half of the schedules catch up on everything. The others miss occurrences that are more than a second late.
const create = (number: number): Promise<unknown> =>
  engine.schedules.create(`sync.${number}`, customers.sync, {
    ...(number % 3 === 0
      ? { cron: `*/${seconds} * * * * *`, zone: "Europe/Berlin" }
      : { every: `${seconds}s` }),
    ...(number % 2 === 0 ? { catchUp: "1h", overlap: "queue" } : { catchUp: "1s" }),
    ...(number % 5 === 0 ? {} : { jitter: `${seconds}s` }),
    scope: `customer-${number}`,
    start,
    end,
  });
for (
  let first = engine.engine.tables.schedules.totals.schedules;
  first < Number(count);
  first += CREATED_AT_ONCE
)
  await Promise.all(
    Array.from({ length: Math.min(CREATED_AT_ONCE, Number(count) - first) }, (_, index) =>
      create(first + index),
    ),
  );
await wait(Math.max(0, Date.parse(end) - Date.now()));
const isBusy = ({ ended, running, waiting }: Readonly<ScheduleRow>): boolean =>
  ended === undefined || running.length + waiting.length > 0;
while ([...engine.engine.tables.schedules.all()].some(isBusy)) await wait(500);
await engine.close();
