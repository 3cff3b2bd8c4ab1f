/** Finds steps that run far longer than they usually do. */

import { HOUR, MINUTE, formatDuration, type HistorySeries } from "@holdfast/protocol";

import { stepSeriesName } from "../history/engine-history.ts";
import { meanOf } from "../history/trends.ts";
import {
  cancelAction,
  describeAction,
  nameOf,
  pageOf,
  short,
  type Finding,
  type Handler,
} from "./finding.ts";
import type { Seen, Survey } from "./survey.ts";
import type { Usual } from "./usual.ts";

/** A step is slow after this many times its usual duration, but not before the first time; without a usual one, after the second. */
const FACTOR = 10;
const SLOW_MS_MIN = 5 * MINUTE;
const SLOW_MS_WITHOUT_PAST = HOUR;
/** With this many, it hangs for everybody. */
const MANY = 10;

type Running = Seen & { readonly step: string; readonly since: number };

export async function findSlowSteps(survey: Survey, usual: Usual): Promise<Finding[]> {
  const { now } = survey;
  const findings: Finding[] = [];
  for (const [handler, limit] of survey.handlers(({ status }) => status === "running")) {
    const running: Running[] = [];
    for await (const row of survey.rows(
      { ...handler, status: ["running"], createdBefore: now - SLOW_MS_MIN },
      limit,
    )) {
      if (row.status !== "running" || survey.explained.has(row.id)) continue;
      const step = [...row.open.values()].find(
        ({ kind, since }) => kind === "run" && now - since >= SLOW_MS_MIN,
      );
      // Time in which it was paused or suspended, or waited for its next attempt, is not the step's.
      const rested = row.breaks.reduce(
        (sum, { from, to }) => sum + Math.max(0, to - Math.max(from, step?.since ?? now)),
        0,
      );
      if (step !== undefined)
        running.push({ ...survey.see(row), step: step.detail, since: step.since + rested });
    }
    for (const [name, calls] of Map.groupBy(running, ({ step }) => stepSeriesName(step))) {
      const usualMs =
        meanIn(await usual.week(now), handler, name) ?? meanIn(await usual.recent(now), handler, name);
      const slowMs = usualMs === undefined ? SLOW_MS_WITHOUT_PAST : Math.max(SLOW_MS_MIN, FACTOR * usualMs);
      const slow = calls.filter(({ since }) => now - since >= slowMs).toSorted((a, b) => a.since - b.since);
      const [longest] = slow;
      if (longest !== undefined) findings.push(await findingOf(survey, handler, longest, slow, usualMs));
    }
  }
  return findings;
}

function meanIn(
  series: readonly HistorySeries[],
  { service, handler }: Handler,
  step: string,
): number | undefined {
  return meanOf(
    series.find((one) => one.step === step && one.service === service && one.handler === handler)?.points ??
      [],
  );
}

async function findingOf(
  survey: Survey,
  of: Handler,
  longest: Running,
  slow: readonly Running[],
  usualMs: number | undefined,
): Promise<Finding> {
  const { who, behind, queued: _queued, ...hit } = await survey.hit(slow, { ...of, status: "running" });
  const { id, step, since } = longest;
  const usually = usualMs === undefined ? "" : `, usually ${formatDuration(usualMs, 1)}`;
  return {
    identity: `slow-step ${nameOf(of)} ${stepSeriesName(step)}`,
    kind: "slow-step",
    severity: slow.length >= MANY ? "page" : "ticket",
    ...of,
    since,
    title: `The step "${short(step)}" of ${nameOf(of)} runs for ${formatDuration(survey.now - since, 2)}${usually}`,
    impact: who + behind,
    outlook: "It runs until it returns, or until a time-out of the step or the handler ends it",
    ...hit,
    ...(slow.length === 1 ? { page: pageOf(["invocations", id]) } : {}),
    actions: [
      describeAction("Look at it", id),
      cancelAction(slow.length === 1 ? "Cancel it" : "Cancel the longest", id),
    ],
  };
}
