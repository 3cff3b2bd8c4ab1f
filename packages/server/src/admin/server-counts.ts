/** `GET /counts`. Every open console polls this route, so it only reads counters and never waits for a checkpoint. */

import { INVOCATION_STATUSES, type ServerCounts } from "@holdfast/protocol";

import type { Procedure } from "../engine/engine-access.ts";
import { askAll } from "../engine/partition-calls.ts";
import { readQuery, type AdminAnswer, type AdminExchange } from "./exchange.ts";
import { sumOf } from "./partitions/merge-runs.ts";

const IN_FLIGHT = INVOCATION_STATUSES.filter((status) => status !== "completed");

type OwnCounts = Pick<ServerCounts, "inFlight" | "backingOff" | "paused" | "decisions">;

export const COUNTS: Procedure<undefined, OwnCounts> = {
  name: "admin.counts",
  run({ meters, store }) {
    const inFlight = sumOf(IN_FLIGHT, (status) => meters.count(status));
    // The engine counts by status only. The store also counts by wait reason, as of the last checkpoint.
    const deciding = store.countInvocations().filter(({ reason }) => reason === "decision");
    const decisions = Math.min(
      inFlight,
      sumOf(deciding, ({ count }) => count),
    );
    return { inFlight, backingOff: meters.count("backing-off"), paused: meters.count("paused"), decisions };
  },
};

export async function getCounts(exchange: AdminExchange): Promise<AdminAnswer> {
  readQuery(exchange);
  const { tables } = exchange.engine;
  const all = await askAll(exchange.engine, COUNTS, undefined);
  const total = (name: keyof OwnCounts): number => sumOf(all, (counts) => counts[name]);
  const body: ServerCounts = {
    inFlight: total("inFlight"),
    backingOff: total("backingOff"),
    paused: total("paused"),
    services: tables.services.size,
    schedules: tables.schedules.totals.schedules,
    limitRules: tables.limitRules.size,
    runningJobs: exchange.bulk.list().filter(({ finished }) => !finished).length,
    decisions: total("decisions"),
  };
  return { body };
}
