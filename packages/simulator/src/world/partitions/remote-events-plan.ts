/** Runs the event workloads on several partitions, and adds events that race with calls, timeouts and failing links. */

import type { Node } from "../../programs/program.ts";
import type { Random } from "../../random.ts";
import { draftOf, drawEventNodes, drawWaits, withSenders, type Draft } from "../plan-events.ts";
import type { Plan } from "../plan.ts";
import {
  call,
  drawBrokenLinks,
  drawLinkFault,
  flow,
  sleep,
  STARTUP_MS,
  withLinkFaults,
  withPartitions,
  type LinkFaults,
} from "./partition-plan.ts";

const RACES = 4;
/** The interval between races, in which the links recover. */
const RACE_MS = 3_000;
/** The number of workflows of each kind in a race. Their keys spread them over the partitions. */
const RACERS = 3;
/** How long before a race an event must be emitted to reach all partitions in time. */
const LEAD_MS = 400;
const SEND = { kind: "submit", mode: "send", delayMs: 0 } as const;

export function withRemoteEvents(random: Random, base: Plan): Plan {
  const draft = draftOf(random, base, {
    before: () => random.pick(drawEventNodes(random)),
    change: (step) => step,
  });
  drawWaits(draft);
  const first = LEAD_MS + random.below(base.healAt * 0.6);
  const races = Array.from({ length: RACES }, (_, index) => first + index * RACE_MS);
  for (const [index, at] of races.entries()) drawRace(draft, at, `race-${index}`);
  const plan = withPartitions(random.fork("partitions"), withSenders(draft));
  const healAt = Math.max(plan.healAt, STARTUP_MS + first + RACES * RACE_MS);
  return withLinkFaults(random.fork("links"), { ...plan, healAt }, (links) => {
    for (const [index, race] of races.entries()) {
      const at = STARTUP_MS + race;
      if (index % 2 === 0) drawBrokenLinks(links, at);
      else drawLag(links, at);
      if (index === 2)
        for (const partition of [0, random.between(1, links.count - 1)])
          links.strike(at + 100 + random.below(300), partition, {
            kind: "engine-crash",
            how: "power",
            afterOperations: random.below(6),
            downMs: random.pick([1, 500]),
          });
      drawLinkFault(links, at + random.below(600));
    }
  });
}

/** Makes one partition lag, and then loses its messages. A call that is sent again waits for the events that followed it. */
function drawLag({ random, count, strike }: LinkFaults, at: number): void {
  const partition = random.between(1, count - 1);
  strike(at, partition, { kind: "link-stall", ms: 700 });
  strike(at + 690, partition, { kind: "link-break", lateMs: random.pick([0, 500]) });
}

/** Adds workflows whose events are in transit while their calls, their timeouts and the duplicates of their events arrive. */
function drawRace({ random, add }: Draft, at: number, race: string): void {
  const submit = (after: number, body: readonly Node[]): void =>
    void add(at + after, { ...SEND, program: flow(body) });
  const wait = (key: string, timeoutMs: number): Node => ({
    kind: "wait-for",
    name: "paid",
    key,
    looksBack: false,
    timeoutMs,
  });
  add(at + 10, { kind: "emit", name: "paid", key: race, eventId: `${race}-client` });
  for (let index = 0; index < RACERS; index++) {
    const key = `${race}-${index}`;
    const emit = { kind: "emit", name: "paid", key } as const;
    // The callees must receive the second event, even if that event overtakes the calls, and must not receive the first.
    // A callee that has missed the second event receives the third, which EVT-2 reports.
    const calls = Array.from({ length: RACERS }, () => [call(flow([wait(key, 5_000)]))]);
    const branches = [...calls, [sleep(random.pick([1, 50])), emit, sleep(2_000), emit]];
    submit(-LEAD_MS, [emit, sleep(LEAD_MS + random.below(100)), { kind: "branches", join: "all", branches }]);
    submit(random.below(100), [{ kind: "emit", name: "sent", key: race, id: race }, emit]);
    submit(random.below(100) - 50, [sleep(100), wait(race, 50), wait(race, 50)]);
  }
}
