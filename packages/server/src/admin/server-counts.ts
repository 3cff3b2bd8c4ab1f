/** `GET /counts`. Every open console polls this route, so it only reads counters and never waits for a checkpoint. */

import { INVOCATION_STATUSES, type ServerCounts } from "@holdfast/protocol";

import { readQuery, type AdminAnswer, type AdminExchange } from "./exchange.ts";

const IN_FLIGHT = INVOCATION_STATUSES.filter((status) => status !== "completed");

export function getCounts(exchange: AdminExchange): AdminAnswer {
  readQuery(exchange);
  const { meters, tables, store } = exchange.engine;
  const inFlight = IN_FLIGHT.reduce((sum, status) => sum + meters.count(status), 0);
  // The engine counts by status only. The store also counts by wait reason, as of the last checkpoint.
  const deciding = store.countInvocations().filter(({ reason }) => reason === "decision");
  const body: ServerCounts = {
    inFlight,
    backingOff: meters.count("backing-off"),
    paused: meters.count("paused"),
    services: tables.services.size,
    schedules: tables.schedules.totals.schedules,
    limitRules: tables.limitRules.size,
    runningJobs: exchange.bulk.list().filter(({ finished }) => !finished).length,
    decisions: Math.min(
      inFlight,
      deciding.reduce((sum, { count }) => sum + count, 0),
    ),
  };
  return { body };
}
