/** How long the month's visitors have waited, and for whom. */

import { availableParallelism, loadavg } from "node:os";

import { refuse } from "./company.ts";
import { covered, type Span } from "./diary.ts";
import type { Site } from "./site.ts";

/** How long a visitor may wait, apart from what is excused. */
const REST_MS_MAX = 2_000;

/** Times are ms. Only where files are kept is a part of a wait excused. */
export interface Wait {
  readonly where: string;
  readonly keepsFiles: boolean;
  readonly all: number;
  /** The application's own stop, release command and start. */
  readonly own: number;
  /** Slipway was killed in the middle of a switch, and only the next one can finish that. */
  readonly absent: number;
  readonly rest: number;
}

interface Excuses {
  readonly diary: readonly Span[];
  readonly absences: readonly Span[];
  readonly dayOf: (at: number) => number;
}

export function waitsOf(
  { calls, keepsFiles, title }: Site,
  { diary, absences, dayOf }: Excuses,
): readonly Wait[] {
  return calls.map((call) => {
    // The time that the visitor has asked for comes last.
    const wait = { from: call.from, to: call.to - call.askedMs };
    const excused = (spans: readonly Span[]): number => (keepsFiles ? Math.round(covered(spans, wait)) : 0);
    const [all, own] = [wait.to - wait.from, excused(diary)];
    const absent = excused([...diary, ...absences]) - own;
    return {
      where: `${title}, day ${dayOf(call.from)}`,
      keepsFiles,
      all,
      own,
      absent,
      rest: all - own - absent,
    };
  });
}

export function tellWaits(waits: readonly Wait[]): readonly string[] {
  const withFiles = waits.filter(({ keepsFiles }) => keepsFiles);
  const without = waits.filter(({ keepsFiles }) => !keepsFiles);
  return [
    `The longest wait without files: ${longest(without, "all")}`,
    `The longest wait with files: ${longest(withFiles, "all")}`,
    `The longest wait for Slipway's own work there: ${longest(withFiles, "rest")}`,
  ];
}

/** Returns what holds, or fails with the longest wait of each site and day that is too long. */
export function judgeWaits(waits: readonly Wait[]): string {
  const long = Map.groupBy(
    waits.filter(({ rest }) => rest > REST_MS_MAX),
    ({ where }) => where,
  );
  refuse(
    `Visitors have waited too long, with a load of ${loadavg()[0]?.toFixed(1)} on ${availableParallelism()} processors`,
    [...long.values()].map((each) => longest(each, "rest")),
  );
  return "Nobody waited more than two seconds. Where files are kept, the application's own time and a restart of Slipway come on top.";
}

function longest(waits: readonly Wait[], part: "all" | "rest"): string {
  const { all, own, absent, where } = waits.reduce((one, other) => (other[part] > one[part] ? other : one));
  return [
    `${all} ms (${where})`,
    ...(own === 0 ? [] : [`${own} of them for its own stop, release command and start`]),
    ...(absent === 0 ? [] : [`${absent} while no Slipway ran`]),
  ].join(", ");
}
