/**
 * Finds schedules that have stopped doing their work. Schedules of one handler that have the same problem form one incident.
 *
 * Each check scans a bounded number of schedules, continuing where the last check stopped. It also reads every schedule that
 * had a problem before.
 */

import { settingsOfSchedule, type ScheduleRow } from "@holdfast/engine";
import { counted, DAY, HoldfastError, MINUTE } from "@holdfast/protocol";

import { CopiedTables } from "../engine/copied-tables.ts";
import { meanOf } from "../history/trends.ts";
import {
  failingIdentity,
  nameOf,
  pageOf,
  rank,
  short,
  type Finding,
  type Handler,
  type MissedRange,
} from "./finding.ts";
import { missedFinding, missedIdentity, missedRanges, SCHEDULES_SHOWN } from "./missed-occurrences.ts";
import {
  PREDICATES,
  problemOf,
  scheduleAction,
  type Schedule,
  type ScheduleProblem,
} from "./schedule-problems.ts";
import type { Survey } from "./survey.ts";
import { seriesOf, type Usual } from "./usual.ts";

const SCANNED_MAX = 1_000;
const TROUBLED_MAX = 1_000;
/**
 * The number of history entries read for a schedule. More are read after a missed occurrence, because catch-up runs may push
 * its entry out of the newest `ENTRIES`.
 */
const ENTRIES = 10;
const ENTRIES_AFTER_MISS = 50;
const AFTER_MISS_MS = 15 * MINUTE;
/** A schedule event older than this does not open a new incident, for example after an upgrade. */
const NEWS_MS = 7 * DAY;

type Troubled = ScheduleProblem & { readonly name: string; readonly of: Handler; readonly identity: string };

export class StoppedSchedules {
  /** The last schedule that was scanned. */
  #cursor: string | undefined;
  #troubled: readonly string[] = [];

  /** Finds stopped schedules. `others` holds the findings about invocations. For `closedAt`, see `Ledger`. */
  async find(
    survey: Survey,
    usual: Usual,
    others: readonly Finding[],
    closedAt: (identity: string) => number,
  ): Promise<Finding[]> {
    const { engine, known, now } = survey;
    const { tables } = engine;
    const troubled: Troubled[] = [];
    const missed = new Map<string, { readonly of: Handler; readonly ranges: MissedRange[] }>();
    for (const [identity, { finding }] of known) {
      const { service = "", handler = "", state } = finding;
      if (state?.missed !== undefined)
        missed.set(identity, { of: { service, handler }, ranges: [...state.missed] });
    }
    const unavailable = new Set<number | undefined>();
    for (const name of await this.#names(survey)) {
      await engine.pause();
      const row = tables.schedules.get(name);
      if (row === undefined) continue;
      const { service, handler } = settingsOfSchedule(row);
      const of = { service, handler };
      const schedule = scheduleOf(survey, usual, row, of);
      const problem = await problemOf(await withRemoteRuns(survey, schedule, unavailable));
      const identity = `schedule ${problem?.type} ${nameOf(of)}`;
      const isOld = row.ended !== undefined && now - (problem?.since ?? now) > NEWS_MS;
      const isReported =
        problem?.type === "failed" && others.some((one) => one.identity === failingIdentity(of));
      if (problem !== undefined && (known.has(identity) || (!isOld && !isReported)))
        troubled.push({ ...problem, name, of, identity });
      // Do not report missed occurrences until runs can start again, because a backfill would not work before then.
      if (
        row.counts.lastMissedAt === 0 ||
        problem?.type === "no-handler" ||
        problem?.type === "rejected" ||
        row.ended !== undefined
      )
        continue;
      const group = missed.get(missedIdentity(of)) ?? { of, ranges: [] };
      group.ranges.push(...missedRanges(schedule, Math.max(closedAt(missedIdentity(of)), now - NEWS_MS)));
      missed.set(missedIdentity(of), group);
    }
    troubled.sort((a, b) => rank(a.severity) - rank(b.severity) || a.since - b.since);
    this.#troubled = troubled.slice(0, TROUBLED_MAX).map(({ name }) => name);
    const isPart = tables.schedules.totals.schedules > SCANNED_MAX;
    return [
      ...[...Map.groupBy(troubled, ({ identity }) => identity).values()].flatMap((group) =>
        findingOf(group, isPart),
      ),
      ...[...missed.values()].flatMap(({ of, ranges }) => missedFinding(tables, of, ranges, now) ?? []),
    ];
  }

  async #names({ engine, known }: Survey): Promise<ReadonlySet<string>> {
    const names = new Set([
      ...this.#troubled,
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
  { engine: { tables }, now }: Survey,
  usual: Usual,
  row: Readonly<ScheduleRow>,
  of: Handler,
): Schedule {
  const entries = now - row.counts.lastMissedAt < AFTER_MISS_MS ? ENTRIES_AFTER_MISS : ENTRIES;
  const normalMs = async (): Promise<number | undefined> =>
    meanOf(seriesOf(await usual.week(now), "duration", of), 1) ??
    meanOf(seriesOf(await usual.recent(now), "duration", of), 1);
  return { tables, now, row, history: tables.schedules.history(row, entries), normalMs };
}

/** Adds copies of the runs in other partitions that a problem can refer to. */
async function withRemoteRuns(
  { engine }: Survey,
  schedule: Schedule,
  unavailable: Set<number | undefined>,
): Promise<Schedule> {
  const { tables, row, history } = schedule;
  if (tables.partitions.placement === undefined) return schedule;
  const isHeldUp =
    row.waiting.length > 0 || history.some(({ why }) => why === "overlap" || why === "backlog");
  const failed = history.find(({ result, by }) => result === "failed" && by === undefined);
  const copies = new CopiedTables(engine);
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
function findingOf(group: readonly Troubled[], isPart: boolean): Finding[] {
  const [first] = group;
  if (first === undefined) return [];
  const { identity, type, severity, of, name, cause, outlook, actions = [] } = first;
  const [one, several] = PREDICATES[type];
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
        : `${isPart ? "At least " : ""}${group.length} schedules of ${nameOf(of)} ${several}`,
      ...(calls === 0
        ? {}
        : {
            impact: `${group.some(({ isLowerBound }) => isLowerBound) ? "At least " : ""}${counted(calls, "occurrence")} of ${nameOf(of)} ${calls === 1 ? "is" : "are"} affected`,
          }),
      ...(cause === undefined ? {} : { cause: short(isOne ? cause : `${name}: ${cause}`) }),
      outlook,
      calls: Math.max(calls, group.length),
      schedules: group.slice(0, SCHEDULES_SHOWN).map((each) => each.name),
      // If the same schedule develops a different problem, such as a pause, this incident is reported as continued rather
      // than resolved.
      callIds: group.map((each) => `schedule ${each.name}`),
      tags: [],
      page: pageOf(isOne ? ["schedules", name] : ["schedules"]),
      actions: [
        scheduleAction(isOne ? "Inspect the schedule" : `Inspect ${name}`, "describe", name),
        ...actions,
      ],
    },
  ];
}
