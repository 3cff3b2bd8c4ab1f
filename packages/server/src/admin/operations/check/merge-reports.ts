/** Merges the check reports of several partitions. */

import { findingGroupKey, type IncompatibleGroup, type CompatibilityReport } from "@holdfast/protocol";

import { sumBy } from "../pagination/merge-pages.ts";

/** The maximum length of each list in a report. */
const LISTED_MAX = 1_000;

type TagCounts = IncompatibleGroup["tags"];

/** The first report must be the one of partition 0, which has all schedules. */
export function mergeCompatReports(reports: readonly CompatibilityReport[]): CompatibilityReport {
  const sum = (valueOf: (report: CompatibilityReport) => number): number => sumBy(reports, valueOf);
  const compatible = sum((report) => report.compatible);
  const incompatible = sum((report) => report.incompatible);
  const unknown = sum((report) => report.unknown);
  const others = Map.groupBy(
    reports.flatMap(({ otherServices }) => Object.entries(otherServices)),
    ([service]) => service,
  );
  const notChecked = [...new Set(reports.flatMap((report) => report.notChecked ?? []))];
  return {
    total: compatible + incompatible + unknown,
    compatible,
    incompatible,
    unknown,
    goOn: compatible,
    stop: incompatible,
    cannotTell: unknown,
    upToWait: sum(({ upToWait }) => upToWait),
    valuesNotCompared: compatible,
    ...(notChecked.length > 0 && { notChecked }),
    alreadyFailing: {
      count: sum(({ alreadyFailing }) => alreadyFailing.count),
      invocations: reports.flatMap(({ alreadyFailing }) => alreadyFailing.invocations).slice(0, LISTED_MAX),
    },
    groups: mergeCompatGroups(reports.flatMap(({ groups }) => groups)),
    otherServices: Object.fromEntries(
      Array.from(others, ([service, counts]) => [service, sumBy(counts, ([, count]) => count)]),
    ),
    schedules: (reports[0] as CompatibilityReport).schedules,
  };
}

export function mergeCompatGroups(groups: readonly IncompatibleGroup[]): IncompatibleGroup[] {
  return Array.from(Map.groupBy(groups, findingGroupKey).values(), (parts) => ({
    ...(parts[0] as IncompatibleGroup),
    count: sumBy(parts, ({ count }) => count),
    invocations: parts.flatMap(({ invocations }) => invocations).slice(0, LISTED_MAX),
    tags: mergeCheckTags(parts.flatMap(({ tags }) => tags)),
  })).toSorted((a, b) => Number(b.kind === "stops") - Number(a.kind === "stops") || b.count - a.count);
}

/** `distinct` is a lower bound if a partition had more values than it listed. */
export function mergeCheckTags(tags: TagCounts): TagCounts {
  return Array.from(
    Map.groupBy(tags, ({ name }) => name),
    ([name, parts]) => {
      const byValue = Map.groupBy(
        parts.flatMap(({ values }) => values),
        ({ value }) => value,
      );
      return {
        name,
        distinct: Math.max(byValue.size, ...parts.map(({ distinct }) => distinct)),
        values: Array.from(byValue, ([value, same]) => ({ value, count: sumBy(same, ({ count }) => count) }))
          .toSorted((a, b) => b.count - a.count || (a.value < b.value ? -1 : 1))
          .slice(0, LISTED_MAX),
      };
    },
  );
}
