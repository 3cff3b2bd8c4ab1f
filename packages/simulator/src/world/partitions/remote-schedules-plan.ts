/** Runs the schedule workloads on several partitions, with links that fail while runs and their reports are in transit. */

import { toScheduleJson } from "@holdfast/protocol";

import type { Random } from "../../random.ts";
import { withSchedules } from "../plan-schedules.ts";
import type { Operation, Plan } from "../plan.ts";
import { WORLD_START_MS } from "../process-clock.ts";
import {
  drawBrokenLinks,
  drawLinkFault,
  sleep,
  STARTUP_MS,
  withLinkFaults,
  withPartitions,
} from "./partition-plan.ts";

const SECOND_MS = 1_000;
/** The time for which the busy schedules are active. */
const BUSY_MS = 9 * SECOND_MS;
/** The time after their start at which the links stall, so that the next two occurrences are not reported. */
const STALL_AT_MS = 3 * SECOND_MS - 50;

export function withRemoteSchedules(random: Random, base: Plan): Plan {
  const scheduled = withSchedules(random, withPartitions(random.fork("partitions"), base), STARTUP_MS);
  const start = STARTUP_MS + SECOND_MS * random.below(Math.ceil(base.healAt / SECOND_MS / 4));
  const plan = withBusySchedules(random.fork("busy"), scheduled, start);
  return withLinkFaults(random.fork("links"), plan, (links) => {
    for (const { kind, at } of scheduled.operations)
      if (kind === "schedule" && random.chance(0.3))
        drawLinkFault(links, Math.max(STARTUP_MS, at - random.below(50)));
    // Each fault starts just before an occurrence is due.
    const before = (second: number): number => start + SECOND_MS * second - 50;
    for (const second of [1, 2]) drawBrokenLinks(links, before(second));
    for (let partition = 0; partition < links.count; partition++)
      if (random.chance(0.7)) links.strike(start + STALL_AT_MS, partition, { kind: "link-stall", ms: 1_800 });
    for (const partition of [0, random.between(1, links.count - 1)])
      links.strike(before(random.between(5, 8)), partition, {
        kind: "engine-crash",
        how: "power",
        afterOperations: random.between(1, 12),
        downMs: random.pick([1, 1_500]),
      });
  });
}

/** Adds schedules that fire every second from `start`, and whose runs often take longer. Backfills cover their latest occurrences. */
function withBusySchedules(random: Random, plan: Plan, start: number): Plan {
  const operations: Operation[] = [...plan.operations];
  let id = Math.max(...operations.map((operation) => operation.id));
  const post = (at: number, path: string, body: object): void =>
    void operations.push({ id: ++id, at, kind: "schedule", path, body: JSON.stringify(body) });
  const [aheadMs = 0] = plan.tuning.partitions?.aheadMs ?? [];
  const iso = (at: number): string => new Date(WORLD_START_MS + aheadMs + at).toISOString();
  const end = start + BUSY_MS;
  for (const overlap of [
    "allow",
    "cancel",
    "kill",
    random.pick(["skip", "queue-one", "queue"] as const),
  ] as const) {
    const name = `busy-${overlap}`;
    const target = random.pick([
      { service: "plain" },
      { service: "thing", key: `${name}-${random.below(100)}`, handler: "go" },
    ] as const);
    const input = { target, body: [sleep(random.pick([600, 1_500, 2_500]))] };
    post(
      start + 50,
      "/schedules",
      toScheduleJson({ name, handler: "go", ...target, input, every: "1s", end: iso(end), overlap }),
    );
    for (const at of [start + STALL_AT_MS + random.between(100, 1_700), end - random.below(BUSY_MS / 2)])
      if (random.chance(0.7))
        post(at, `/schedules/${name}/backfill`, { from: iso(at - 5 * SECOND_MS), to: iso(at) });
  }
  operations.sort((a, b) => a.at - b.at || a.id - b.id);
  return { ...plan, operations, healAt: Math.max(plan.healAt, end) };
}
