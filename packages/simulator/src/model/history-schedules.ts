/**
 * Adds schedules to random histories: every kind of operator change, deployments that declare and drop schedules, and ticks,
 * including stale ones.
 */

import { timerDueAt, type ScheduleChange, type DueOccurrences } from "@holdfast/engine";
import { OVERLAP_POLICIES, type ScheduleJson } from "@holdfast/protocol";

import type { Draws, HistoryTheme } from "../../../engine/src/testing/history-theme.ts";
import { object, service } from "../../../engine/src/testing/manifest-builders.ts";
import type { World } from "../../../engine/src/testing/test-world.ts";

const NAMES = ["a", "a", "b", "mail/send", "mail/send", "mail/send/x"];
const TARGETS = [
  { service: "mail", handler: "send" },
  { service: "mail", handler: "send", scope: "t" },
  { service: "cart", handler: "add", key: "ada" },
  { service: "flow", handler: "run" },
  { service: "hasty", handler: "go" },
];
/** The maximum number of invocations in a history. More would make the history slow to run. */
const INVOCATIONS_MAX = 24;

export const scheduleHistories: HistoryTheme = {
  step(world, draws) {
    const kind = draws.below(16);
    if (kind < 3) fire(world, draws);
    else if (kind < 5)
      draws.apply({ kind: "change-schedule", name: draws.oneOf(NAMES), change: drawChange(world, draws) });
    else if (kind === 5 && draws.below(3) === 0) deploy(world, draws);
  },
};

const BUFFER_INPUT = { input: { $bytes: "aGk=" }, encodedInput: '{ "$bytes":"aGk="}' };

function drawFields(draws: Draws): ScheduleJson {
  return {
    ...draws.oneOf([{ every: "1s" }, { cron: "* * * * *" }, { cron: "* * * * *", zone: "UTC" }]),
    overlap: draws.oneOf(["skip", ...OVERLAP_POLICIES]),
    ...draws.oneOf([{}, { pauseOnFailure: true }, { input: 7 }, BUFFER_INPUT, { catchUp: "1d" }]),
  };
}

function drawTimes(world: World, draws: Draws): DueOccurrences["times"] {
  const count =
    [...world.tables.invocations.all()].length > INVOCATIONS_MAX ? 0 : draws.oneOf([1, 1, 1, 2, 3]);
  // Use few distinct times, so that the same workflow run is sometimes requested twice.
  return Array.from({ length: count }, () => {
    // Draw some times close to the present, so that their outcome depends on when the schedule was paused.
    const due = draws.below(2) === 0 ? 1_000 * draws.below(6) : world.now + draws.oneOf([-20, 0, 1]);
    const covers = { calendar: draws.oneOf([1, 1, 1, 2]), until: due + (due < 6_000 ? 1_000 : 1) };
    return { due, covers, id: world.idOf({ service: "mail", handler: "send", key: "" }, undefined) };
  });
}

function drawChange(world: World, draws: Draws): ScheduleChange {
  const op = draws.oneOf([
    "create",
    "create",
    "create",
    "update",
    "update",
    "pause",
    "resume",
    "resume",
    "delete",
    "run",
    "backfill",
    "backfill",
  ] as const);
  switch (op) {
    case "create":
      return {
        op,
        settings: { ...draws.oneOf(TARGETS), ...drawFields(draws) },
        replace: draws.below(3) === 0,
        paused: draws.below(8) === 7,
      };
    case "update":
      return {
        op,
        set: draws.below(3) === 0 ? {} : drawFields(draws),
        unset: draws.oneOf([[], ["overlap"], ["input", "zone"]] as const),
      };
    case "pause":
      return { op, reason: draws.oneOf(["", "why"]) };
    case "backfill":
      return {
        op,
        times: drawTimes(world, draws),
        overlap: draws.oneOf(["queue", draws.oneOf(OVERLAP_POLICIES)]),
        ...draws.oneOf([{}, { once: true }] as const),
      };
    case "run":
      return {
        op,
        times: drawTimes(world, draws),
        ...draws.oneOf([{}, { overlap: draws.oneOf(OVERLAP_POLICIES) }]),
      };
    case "resume":
    case "delete":
      return { op };
  }
}

function deploy(world: World, draws: Draws): void {
  const mail = draws.below(8) === 7 ? object("mail", ["send", "list"]) : service("mail", ["send", "list"]);
  const schedules = draws.oneOf([
    [],
    [drawFields(draws)],
    [drawFields(draws), { ...drawFields(draws), name: "x" }],
  ]);
  const handlers = mail.handlers.map((each) => (each.name === "send" ? { ...each, schedules } : each));
  world.register([{ ...mail, handlers }], { breaking: true });
}

function fire(world: World, draws: Draws): void {
  const timers = [...world.tables.schedules.all()].flatMap(({ timer }) => (timer === "" ? [] : timer));
  if (timers.length === 0) return;
  const timer = draws.oneOf(timers);
  if (draws.below(4) > 0) world.advance(Math.max(0, timerDueAt(timer) - world.now));
  const due = world.now + draws.oneOf([-5, 10, 200]);
  const late = { first: 0, last: 5, count: draws.oneOf([1, 4]), isMore: false };
  const tick: DueOccurrences = {
    timer,
    times: drawTimes(world, draws),
    ...(draws.below(6) === 5 ? { late } : {}),
    ...(draws.below(3) === 2 ? { afterOutage: true } : {}),
    ...(draws.below(12) < 11
      ? { next: { due, at: due + draws.oneOf([0, 30]) } }
      : draws.oneOf([{}, { problem: "no such zone" }])),
  };
  // Sometimes duplicate the tick, as if a server that has since died had also written it.
  const again = draws.below(6) === 5 ? [{ ...tick, times: drawTimes(world, draws) }] : [];
  draws.apply({ kind: "schedules-due", ticks: [tick, ...again] });
}
