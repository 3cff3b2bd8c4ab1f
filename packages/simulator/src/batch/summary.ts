/** Summarizes a batch and decides whether its coverage is sufficient for it to pass. */

import { MARKERS } from "../markers.ts";
import { themeOf } from "../themes.ts";
import type { BatchReport } from "./seed-report.ts";

/** The batch size from which full coverage is required: every marker, every invariant and nearly all verb pairs. */
export const SEEDS_FOR_COVERAGE = 250;
/** With at least this many seeds, every verb must be used. */
const SEEDS_FOR_VERBS = 100;
/** With at least this many seeds of a theme, a batch must reach the markers of that theme. */
export const SEEDS_FOR_THEME = 30;
const PAIR_PERCENT_MIN = 95;
const SPEED_MIN = 100;
const HOUR_MS = 3_600_000;
const UNCHECKED = `marker and pair coverage, which requires --seeds ${SEEDS_FOR_COVERAGE} or more`;

/** The rows of a summary, as pairs of label and value. */
export type Summary = ReadonlyArray<readonly [name: string, what: string]>;

export function summaryOf(
  report: BatchReport,
  { checksCoverage }: { readonly checksCoverage: boolean },
): Summary {
  const coverage = report.coverage.report();
  const unreached = missing(report);
  const checks = Object.values(report.checks).reduce((sum, count) => sum + count, 0);
  const faults = Object.values(report.faults).reduce((sum, count) => sum + count, 0);
  const verbs = coverage.verbsSeen + coverage.verbsMissing.length;
  const pairs = `${coverage.pairsSeen} of ${coverage.pairs}: ${coverage.percent.toFixed(1)} %`;
  const speed = `${Math.round(speedOf(report))} hours per CPU hour`;
  const busySpeed = report.cpuMs === 0 ? 0 : Math.round(report.busyMs / report.cpuMs);
  const isChecked = checksCoverage && report.seeds >= SEEDS_FOR_COVERAGE;
  return [
    ["seeds", `${report.seeds}, ${report.repeated} of them run twice: ${counts(report.bases)}`],
    ["simulated", `${hours(report.virtualMs)} hours in ${hours(report.cpuMs)} CPU hours: ${speed}`],
    ["until recovery", `${hours(report.busyMs)} of these hours: ${busySpeed} per CPU hour`],
    ["events", `${report.events}, ${Math.round(report.events / (report.cpuMs / 1_000))} per CPU second`],
    ["faults", `${faults}: ${counts(report.faults)}`],
    ["checks", `${checks} across ${Object.keys(report.checks).length} invariants`],
    ["markers", `${MARKERS.length - unreached.length} of ${MARKERS.length} reached`],
    ...(unreached.length === 0 ? [] : [["not reached", unreached.join("; ")] as const]),
    ["verbs", `${coverage.verbsSeen} of ${verbs}`],
    ["pairs", pairs],
    ...(isChecked ? [] : [["not checked", UNCHECKED] as const]),
    ["violations", String(report.failures.length)],
  ];
}

/** Returns the ways in which a batch tested too little for its size. */
export function coverageProblems(report: BatchReport): string[] {
  const problems: string[] = [];
  if (speedOf(report) < SPEED_MIN)
    problems.push(
      `the speed of ${Math.round(speedOf(report))} simulated hours per CPU hour is below the minimum of ${SPEED_MIN}`,
    );
  const coverage = report.coverage.report();
  if (report.seeds >= SEEDS_FOR_VERBS && coverage.verbsMissing.length > 0)
    problems.push(`verbs never used: ${coverage.verbsMissing.join(", ")}`);
  for (const [base, seeds] of Object.entries(report.bases)) {
    const unreached = missing(report, themeOf(`${base}-`)?.markers ?? []);
    if (seeds >= SEEDS_FOR_THEME && unreached.length > 0)
      problems.push(`markers that no seed of ${base} reached: ${unreached.join("; ")}`);
  }
  if (report.seeds < SEEDS_FOR_COVERAGE) return problems;
  const missed = missing(report);
  if (missed.length > 0) problems.push(`markers that no run reached: ${missed.join("; ")}`);
  const unchecked = Object.entries(report.checks).filter(([, count]) => count === 0);
  if (unchecked.length > 0)
    problems.push(`invariants that were never checked: ${unchecked.map(([id]) => id).join(", ")}`);
  if (coverage.percent < PAIR_PERCENT_MIN)
    problems.push(`only ${coverage.percent.toFixed(1)} % of verb pairs were covered`);
  if (coverage.messagesMissing.length > 0)
    problems.push(`journal messages never recorded: ${coverage.messagesMissing.join(", ")}`);
  return problems;
}

function missing({ markers }: BatchReport, required: readonly string[] = MARKERS): string[] {
  return required.filter((marker) => (markers[marker] ?? 0) === 0);
}

function speedOf({ virtualMs, cpuMs }: BatchReport): number {
  return cpuMs === 0 ? 0 : virtualMs / cpuMs;
}

function hours(ms: number): string {
  const value = ms / HOUR_MS;
  return value < 10 ? value.toFixed(3) : String(Math.round(value));
}

function counts(of: Readonly<Record<string, number>>): string {
  return Object.entries(of)
    .sort(([, a], [, b]) => b - a)
    .map(([name, count]) => `${count} ${name}`)
    .join(", ");
}
