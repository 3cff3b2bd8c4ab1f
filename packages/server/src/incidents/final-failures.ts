/** Finds handlers whose calls end with a failure far more often than they usually do. A refusal at its usual rate is none. */

import { failureGroupOf, failureSeen } from "@holdfast/engine";
import { HOUR, counted, type HistorySeries } from "@holdfast/protocol";

import { iso } from "../base/shown-time.ts";
import {
  mostCommon,
  nameOf,
  openAction,
  pageOf,
  pauseAction,
  short,
  type Finding,
  type Handler,
} from "./finding.ts";
import { beginningOf } from "./release.ts";
import { failingIdentity } from "./stopped-calls.ts";
import { tagsOf, whose, type Survey } from "./survey.ts";
import { RECENT_MS, type Usual } from "./usual.ts";

/** Failures below this number say nothing. Shares are taken of the second number of calls, if there are as many. */
const FAILED_MIN = 5;
const ENDED_MIN = 20;
/** The share that is unusual at least, and the one that is where nothing is known of the past. */
const SHARE_MIN = 0.2;
const SHARE_WITHOUT_PAST = 0.9;
/** Standard deviations by which chance does not miss the usual share. */
const DEVIATIONS = 5;
/** Handlers whose failures one look reads, and how many of each. */
const HANDLERS_MAX = 20;
const ROWS = 200;

type Ended = { readonly at: number; readonly ended: number; readonly failed: number };
type Surge = Ended & { readonly share: number; readonly usualShare: number | undefined };

/** Adds to `findings`, which has the handlers whose open calls fail. */
export async function addFinalFailures(survey: Survey, usual: Usual, findings: Finding[]): Promise<void> {
  const isKnown = [...survey.known.keys()].some((identity) => identity.startsWith("failing "));
  if (!isKnown && [...survey.engine.meters.all()].every(({ ended }) => ended.failed === 0)) return;
  const recent = await usual.recent(survey.now);
  const surges: Array<readonly [Handler, Surge]> = [];
  for (const { kind, service = "", handler = "" } of recent) {
    if (kind !== "failed" || survey.engine.tables.service(service) === undefined) continue;
    await survey.engine.pause();
    const of = { service, handler };
    const known = survey.known.get(failingIdentity(of));
    const before = Math.min(survey.now - RECENT_MS, known ?? Infinity) - HOUR;
    const older = endedOf(await usual.week(survey.now), of).filter(({ at }) => at <= before);
    const surge = surgeIn(endedOf(recent, of), older, known);
    if (surge !== undefined) surges.push([of, surge]);
  }
  const broken = new Set(surges.map(([of]) => `call ${nameOf(of)}`));
  for (const [of, surge] of surges.slice(0, HANDLERS_MAX)) {
    const found = await findingOf(survey, of, surge, broken);
    if (found === undefined) continue;
    const place = findings.findIndex(({ identity }) => identity === found.identity);
    const open = findings[place];
    if (open === undefined) findings.push(found);
    else
      findings[place] = {
        ...open,
        calls: open.calls + found.calls,
        impact: `${open.impact}; ${found.impact}`,
      };
  }
}

function endedOf(series: readonly HistorySeries[], { service, handler }: Handler): Ended[] {
  const points = (kind: string) =>
    series.find((one) => one.kind === kind && one.service === service && one.handler === handler)?.points ??
    [];
  const failed = new Map(points("failed").map(([at, count]) => [at, count]));
  return points("duration").map(([at, ended]) => ({ at, ended, failed: failed.get(at) ?? 0 }));
}

function sumOf(intervals: readonly Ended[]): Ended {
  const sum = (field: "ended" | "failed"): number => intervals.reduce((total, one) => total + one[field], 0);
  return { at: intervals[0]?.at ?? 0, ended: sum("ended"), failed: sum("failed") };
}

/** Compares the newest intervals with all before them. `known`: the beginning of the incident, from which on nothing is usual. */
function surgeIn(recent: readonly Ended[], older: readonly Ended[], known = Infinity): Surge | undefined {
  for (let from = recent.length - 1; from >= 0; from--) {
    const { at, ended, failed } = sumOf(recent.slice(from));
    const since = Math.min(at, known);
    const past = sumOf([...older, ...recent.filter((one) => one.at < since)]);
    const usualShare = past.ended < ENDED_MIN ? undefined : past.failed / past.ended;
    if (failed >= FAILED_MIN && failed >= ended * unusualShare(usualShare, ended))
      return {
        ...sumOf(recent.filter((one) => one.at >= since)),
        at: since,
        share: failed / ended,
        usualShare,
      };
    if (ended >= (failed === 0 ? ENDED_MIN / 2 : ENDED_MIN)) break;
  }
  return undefined;
}

function unusualShare(usual: number | undefined, ended: number): number {
  if (usual === undefined) return SHARE_WITHOUT_PAST;
  const byChance = usual + DEVIATIONS * Math.sqrt((usual * (1 - usual)) / ended);
  // Of a handler that always refuses, no share is unusual.
  return Math.max(usual + SHARE_MIN, byChance);
}

/** Undefined if they were cancelled, or only pass on the failure of a handler in `broken`. */
async function findingOf(
  survey: Survey,
  of: Handler,
  surge: Surge,
  broken: ReadonlySet<string>,
): Promise<Finding | undefined> {
  const { tables } = survey.engine;
  const read = [];
  for await (const row of survey.rows({ ...of, result: "failure" }, ROWS, "newest")) {
    const seen = row.completedAt < surge.at ? undefined : failureSeen(row, () => tables.journalFromEnd(row));
    if (seen === undefined) continue;
    const { deployment = "", extras, createdAt } = row;
    read.push({ ...seen, group: failureGroupOf(row, seen), deployment, tags: extras?.tags, createdAt });
  }
  const usual = mostCommon(read, ({ group }) => group);
  const [newest] = usual;
  const isPassedOn =
    newest !== undefined && broken.has(newest.where) && newest.where !== `call ${nameOf(of)}`;
  if (newest?.byRequest === true || isPassedOn) return undefined;
  const first = Math.min(survey.now, ...usual.map(({ at }) => at));
  const began = read.length > 0 && read.length < ROWS ? first : surge.at;
  const { words, rollBack } = await beginningOf(
    survey,
    of,
    usual.map(({ deployment }) => deployment),
    began,
  );
  const createdAfter = iso(Math.min(surge.at, ...read.map(({ createdAt }) => createdAt - 1)));
  const list = { ...of, result: "failure", createdAfter };
  const tags = tagsOf(read, list);
  const percent = (share: number): string => `${Math.round(100 * share)}%`;
  const usually = surge.usualShare === undefined ? "" : `, usually ${percent(surge.usualShare)}`;
  const { service } = of;
  return {
    identity: failingIdentity(of),
    kind: "failing",
    severity: surge.share >= 0.5 ? "page" : "ticket",
    ...of,
    since: surge.at,
    title: `${nameOf(of)} fails ${words}`,
    impact: `${counted(surge.failed, "call")}${whose(tags, read.length < surge.failed)} have failed for good: ${percent(surge.share)} of the newest${usually}`,
    ...(newest === undefined
      ? {}
      : { cause: short(newest.where === "" ? newest.message : `${newest.where}: ${newest.message}`) }),
    outlook: "Their callers have got the error, and nothing tries them again",
    calls: surge.failed,
    tags,
    page: pageOf(["invocations"], list),
    actions: [
      ...(rollBack === undefined ? [] : [rollBack]),
      pauseAction(service),
      openAction(
        "Run them again",
        pageOf(["failures"], { service }),
        "invocations",
        "failures",
        "--service",
        service,
      ),
    ],
  };
}
