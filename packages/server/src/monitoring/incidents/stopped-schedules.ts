/**
 * Finds schedules that have stopped doing their work. Schedules of one handler that have the same problem form one incident.
 *
 * Each check scans a bounded number of schedules, continuing where the last check stopped. It also reads every schedule that
 * had a problem before.
 */

import { scheduleSettings, type ScheduleRow } from "@holdfast/engine";
import { countNoun, DAY, HoldfastError, MINUTE } from "@holdfast/protocol";

import { metricMean } from "../../admin/index.ts";
import { RemoteTableOverlay } from "../../runtime/index.ts";
import {
  failingIncidentKey,
  formatHandler,
  consoleHref,
  severityRank,
  shortenText,
  type Finding,
  type HandlerName,
  type MissedRuns,
} from "./finding.ts";
import type { InvocationScan } from "./invocation-scan.ts";
import { findSeries, type MetricBaselines } from "./metric-baselines.ts";
import {
  missedRunsFinding,
  missedRunsIncidentKey,
  findMissedRuns,
  LISTED_SCHEDULES_MAX,
} from "./missed-occurrences.ts";
import {
  SCHEDULE_PROBLEM_PHRASES,
  findScheduleRunProblem,
  schedulePageAction,
  type ScheduleFacts,
  type ScheduleProblem,
} from "./schedule-problems.ts";

const SCANNED_MAX = 1_000;
const FAILING_MAX = 1_000;
/**
 * The number of history entries read for a schedule. More are read after a missed occurrence, because catch-up runs may push
 * its entry out of the newest `ENTRIES`.
 */
const ENTRIES = 10;
const ENTRIES_AFTER_MISS = 50;
const AFTER_MISS_MS = 15 * MINUTE;
/** A schedule event older than this does not open a new incident, for example after an upgrade. */
const EVENT_AGE_MS_MAX = 7 * DAY;

type AffectedSchedule = ScheduleProblem & {
  readonly name: string;
  readonly of: HandlerName;
  readonly identity: string;
};

export class StoppedScheduleDetector {
  /** The last schedule that was scanned. */
  #cursor: string | undefined;
  #failing: readonly string[] = [];

  /** Finds stopped schedules. `others` holds the findings about invocations. For `closedAt`, see `Ledger`. */
  async find(
    scan: InvocationScan,
    baselines: MetricBaselines,
    others: readonly Finding[],
    closedAt: (identity: string) => number,
  ): Promise<Finding[]> {
    const { engine, known, now } = scan;
    const { tables } = engine;
    const failing: AffectedSchedule[] = [];
    const missed = new Map<string, { readonly of: HandlerName; readonly ranges: MissedRuns[] }>();
    for (const [identity, { finding }] of known) {
      const { service = "", handler = "", state } = finding;
      if (state?.missed !== undefined)
        missed.set(identity, { of: { service, handler }, ranges: [...state.missed] });
    }
    const unavailable = new Set<number | undefined>();
    for (const name of await this.#names(scan)) {
      await engine.pause();
      const row = tables.schedules.get(name);
      if (row === undefined) continue;
      const { service, handler } = scheduleSettings(row);
      const of = { service, handler };
      const schedule = scheduleOf(scan, baselines, row, of);
      const problem = await findScheduleRunProblem(await withRemoteRuns(scan, schedule, unavailable));
      const identity = `schedule ${problem?.type} ${formatHandler(of)}`;
      const isOld = row.ended !== undefined && now - (problem?.since ?? now) > EVENT_AGE_MS_MAX;
      const isReported =
        problem?.type === "failed" && others.some((one) => one.identity === failingIncidentKey(of));
      if (problem !== undefined && (known.has(identity) || (!isOld && !isReported)))
        failing.push({ ...problem, name, of, identity });
      // Do not report missed occurrences until runs can start again, because a backfill would not work before then.
      if (
        row.counts.lastMissedAt === 0 ||
        problem?.type === "no-handler" ||
        problem?.type === "rejected" ||
        row.ended !== undefined
      )
        continue;
      const group = missed.get(missedRunsIncidentKey(of)) ?? { of, ranges: [] };
      group.ranges.push(
        ...findMissedRuns(schedule, Math.max(closedAt(missedRunsIncidentKey(of)), now - EVENT_AGE_MS_MAX)),
      );
      missed.set(missedRunsIncidentKey(of), group);
    }
    failing.sort((a, b) => severityRank(a.severity) - severityRank(b.severity) || a.since - b.since);
    this.#failing = failing.slice(0, FAILING_MAX).map(({ name }) => name);
    const isPart = tables.schedules.totals.schedules > SCANNED_MAX;
    return [
      ...[...Map.groupBy(failing, ({ identity }) => identity).values()].flatMap((group) =>
        findingOf(group, isPart),
      ),
      ...[...missed.values()].flatMap(({ of, ranges }) => missedRunsFinding(tables, of, ranges, now) ?? []),
    ];
  }

  async #names({ engine, known }: InvocationScan): Promise<ReadonlySet<string>> {
    const names = new Set([
      ...this.#failing,
      ...[...known.values()].flatMap(({ finding }) => finding.schedules ?? []),
    ]);
    const after = this.#cursor;
    this.#cursor = undefined;
    let scanned = 0;
    for (const { name } of engine.tables.schedules.all("", after)) {
      if (scanned++ === SCANNED_MAX) return names;
      names.add(name);
      this.#cursor = name;
      await engine.pause();
    }
    this.#cursor = undefined;
    return names;
  }
}

function scheduleOf(
  { engine: { tables }, now }: InvocationScan,
  baselines: MetricBaselines,
  row: Readonly<ScheduleRow>,
  of: HandlerName,
): ScheduleFacts {
  const entries = now - row.counts.lastMissedAt < AFTER_MISS_MS ? ENTRIES_AFTER_MISS : ENTRIES;
  const normalMs = async (): Promise<number | undefined> =>
    metricMean(findSeries(await baselines.week(now), "duration", of), 1) ??
    metricMean(findSeries(await baselines.recent(now), "duration", of), 1);
  return { tables, now, row, history: tables.schedules.history(row, entries), normalMs };
}

/** Adds copies of the runs in other partitions that a problem can refer to. */
async function withRemoteRuns(
  { engine }: InvocationScan,
  schedule: ScheduleFacts,
  unavailable: Set<number | undefined>,
): Promise<ScheduleFacts> {
  const { tables, row, history } = schedule;
  if (tables.partitions.placement === undefined) return schedule;
  const isHeldUp =
    row.waiting.length > 0 || history.some(({ why }) => why === "overlap" || why === "backlog");
  const failed = history.find(({ result, by }) => result === "failed" && by === undefined);
  const copies = new RemoteTableOverlay(engine);
  const ids = [isHeldUp ? row.running[0]?.id : undefined, failed?.id].filter((id) => id !== undefined);
  for (const id of ids) {
    const owner = tables.partitions.remoteOwnerOf(id);
    try {
      if (!unavailable.has(owner)) await copies.load([id], "rows");
    } catch (error) {
      // An unavailable partition is reported separately. The survey waits for it only once.
      if (!(error instanceof HoldfastError)) throw error;
      unavailable.add(owner);
    }
  }
  return { ...schedule, tables: copies.tables };
}

/** Builds the finding for a group of schedules. The first schedule is the worst, and the cause and the actions refer to it. */
function findingOf(group: readonly AffectedSchedule[], isPart: boolean): Finding[] {
  const [first] = group;
  if (first === undefined) return [];
  const { identity, type, severity, of, name, cause, outlook, actions = [] } = first;
  const [one, several] = SCHEDULE_PROBLEM_PHRASES[type];
  const isOne = group.length === 1;
  const calls = group.reduce((total, { occurrences }) => total + occurrences, 0);
  return [
    {
      identity,
      kind: "schedule",
      severity,
      ...of,
      since: Math.min(...group.map(({ since }) => since)),
      title: isOne
        ? `Schedule ${name} ${one}`
        : `${isPart ? "At least " : ""}${group.length} schedules of ${formatHandler(of)} ${several}`,
      ...(calls === 0
        ? {}
        : {
            impact: `${group.some(({ isLowerBound }) => isLowerBound) ? "At least " : ""}${countNoun(calls, "occurrence")} of ${formatHandler(of)} ${calls === 1 ? "is" : "are"} affected`,
          }),
      ...(cause === undefined ? {} : { cause: shortenText(isOne ? cause : `${name}: ${cause}`) }),
      outlook,
      calls: Math.max(calls, group.length),
      schedules: group.slice(0, LISTED_SCHEDULES_MAX).map((each) => each.name),
      // If the same schedule develops a different problem, such as a pause, this incident is reported as continued rather
      // than resolved.
      callIds: group.map((each) => `schedule ${each.name}`),
      tags: [],
      page: consoleHref(isOne ? ["schedules", name] : ["schedules"]),
      actions: [
        schedulePageAction(isOne ? "Inspect the schedule" : `Inspect ${name}`, "describe", name),
        ...actions,
      ],
    },
  ];
}
