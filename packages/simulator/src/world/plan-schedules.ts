/** Adds schedules to a plan. Each runs one of the plan's programs at most a dozen times, while operators interfere with it. */

import { SCHEDULE_HISTORY_MAX } from "@holdfast/engine";
import { OVERLAP_POLICIES, toScheduleJson } from "@holdfast/protocol";

import type { Random } from "../random.ts";
import type { Operation, OperationBody, Plan } from "./plan.ts";
import { WORLD_START_MS } from "./process-clock.ts";

type Add = (at: number, body: OperationBody) => void;
type Submit = Operation & { readonly kind: "submit" };
/** The schedules are active for `span` milliseconds. All times of a schedule's operations are relative to `start`. */
type Timeline = { readonly start: number; readonly span: number; readonly outageEnds: readonly number[] };

/** The periods divide a minute or an hour evenly, so that the monitor can compute the occurrences without a calendar. */
const CRONS = [
  ["* * * * * *", 1],
  ["*/5 * * * * *", 5],
  ["*/30 * * * * *", 30],
  ["0 */15 * * * *", 900],
] as const;

/** Returns the period of one of this theme's schedules, in milliseconds. */
export function periodOf({ cron, every }: { readonly cron?: unknown; readonly every?: string }): number {
  return 1_000 * (CRONS.find(([text]) => text === cron)?.[1] ?? Number.parseInt(every ?? "", 10));
}

/** `start` is the time from which the plan accepts operations, in milliseconds. */
export function withSchedules(random: Random, plan: Plan, start = 0): Plan {
  const operations = [...plan.operations];
  let id = Math.max(...operations.map((operation) => operation.id));
  const add: Add = (at, body) => operations.push({ id: ++id, at: start + at, ...body });
  const submissions = plan.operations.filter(
    (each): each is Submit => each.kind === "submit" && each.program.target.service !== "flow",
  );
  const outageEnds = plan.faults.flatMap((fault) =>
    fault.kind === "engine-crash" || fault.kind === "engine-stop" ? fault.at + fault.downMs - start : [],
  );
  for (let count = submissions.length === 0 ? 0 : random.between(1, 3); count > 0; count--)
    drawSchedule(
      random,
      `schedule-${count}`,
      random.pick(submissions),
      { start, span: Math.max(plan.healAt - start, 8_000), outageEnds },
      add,
    );
  return { ...plan, operations: operations.sort((a, b) => a.at - b.at || a.id - b.id) };
}

function drawSchedule(
  random: Random,
  name: string,
  submit: Submit,
  { start, span, outageEnds }: Timeline,
  add: Add,
): void {
  const { program, scope, limitKey } = submit;
  const { target } = program;
  const iso = (at: number): string => new Date(WORLD_START_MS + start + at).toISOString();
  const drawTiming = (): { cron?: string; zone?: string; every?: string } => {
    const seconds = Math.ceil(span / random.between(3, 12) / 1_000);
    const cron = CRONS.find(([, period]) => period >= seconds)?.[0];
    return cron !== undefined && random.chance(0.4)
      ? { cron, zone: "Europe/Berlin" }
      : { every: `${seconds}s` };
  };
  const settings = toScheduleJson({
    name,
    ...(target.service === "plain" ? { service: "plain", handler: "go" } : target),
    input: program,
    scope,
    limitKey,
    end: iso(span),
    overlap: random.pick(OVERLAP_POLICIES),
    jitter: random.pick([undefined, undefined, "1s", "1h"]),
    catchUp: random.pick([undefined, undefined, "1s", "1d"]),
    pauseOnFailure: random.chance(0.2),
  });
  const ask = (at: number, path: string, body: object = {}): void =>
    add(at, { kind: "schedule", path, body: JSON.stringify(body) });
  const timing = drawTiming();
  ask(50 + random.below(Math.floor(span / 4)), "/schedules", { ...settings, ...timing });
  for (let count = random.below(5); count > 0; count--) {
    const at = random.below(Math.floor(span));
    const verb = random.pick(["pause", "run", "backfill", "replace"] as const);
    if (verb === "replace") ask(at, "/schedules", { ...settings, ...drawTiming(), replace: true });
    else
      ask(
        at,
        `/schedules/${name}/${verb}`,
        verb === "backfill" ? { from: iso(at - span / 3), to: iso(at) } : {},
      );
    if (verb === "pause") ask(at + random.below(Math.floor(span / 2)), `/schedules/${name}/resume`);
  }
  for (const at of outageEnds)
    if (at < span && random.chance(0.3))
      ask(at, "/schedules", { ...settings, ...drawTiming(), replace: true });
  if (random.chance(0.4)) {
    // The first backfill skips enough occurrences to push all others out of the history. The next two overlap each other.
    const at = Math.floor(span / 2) + random.below(Math.floor(span / 2));
    ask(at, `/schedules/${name}/backfill`, {
      from: iso(-SCHEDULE_HISTORY_MAX * 1.2 * periodOf(timing)),
      to: iso(0),
      overlap: "skip",
    });
    for (const from of [0, span / 4])
      ask(at + 100, `/schedules/${name}/backfill`, { from: iso(from), to: iso(at) });
  }
}
