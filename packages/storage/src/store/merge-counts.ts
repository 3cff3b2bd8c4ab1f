/** Combines the tag counts and the failure groups of several stores. Each store must have returned all of its values. */

import type { TagValueDistribution } from "@holdfast/engine";

import type { FailureGroup, FailureGroupScan, TagCounts } from "./checkpoint-store.ts";
import { largestFailureGroups, LISTED_TAG_VALUES_MAX as TOP_MAX } from "./failure-groups.ts";
import { TagValueCounter } from "./tag-counts.ts";

export function mergeTagCounts(all: readonly TagCounts[]): TagCounts {
  const tally = new TagValueCounter();
  for (const { values, without } of all) {
    for (const { value, oldest, count } of values) tally.add(value, oldest, count);
    if (without !== undefined) tally.add(undefined, without.oldest, without.count);
  }
  return tally.counts();
}

/** `all` are the results of queries with `isWhole`. */
export function mergeFailureGroups(all: readonly FailureGroupScan[]): FailureGroupScan {
  const byCause = Map.groupBy(
    all.flatMap(({ groups }) => groups),
    ({ id }) => id,
  );
  return {
    groups: largestFailureGroups([...byCause.values()].map(mergeGroups)),
    looked: all.reduce((sum, { looked }) => sum + looked, 0),
    total: all.reduce((sum, { total }) => sum + total, 0),
    completeFrom: Math.max(...all.map(({ completeFrom }) => completeFrom)),
  };
}

function mergeGroups(groups: readonly FailureGroup[]): FailureGroup {
  const sum = (valueOf: (group: FailureGroup) => number): number =>
    groups.reduce((total, group) => total + valueOf(group), 0);
  const newest = groups.reduce((a, b) => (b.newest > a.newest ? b : a));
  const deployments = new Map<string, FailureGroup["deployments"][number]>();
  for (const { id, count, first } of groups.flatMap((group) => group.deployments)) {
    const known = deployments.get(id) ?? { count: 0, first };
    deployments.set(id, { id, count: known.count + count, first: Math.min(known.first, first) });
  }
  const names = new Set(groups.flatMap(({ tags = {} }) => Object.keys(tags)));
  const valuesOf = (name: string): readonly [string, TagValueDistribution] => {
    const tally = new TagValueCounter();
    for (const { value, count } of groups.flatMap(({ tags }) => tags?.[name]?.top ?? []))
      tally.add(value, 0, count);
    return [name, tally.top(TOP_MAX)];
  };
  return {
    ...newest,
    count: sum(({ count }) => count),
    open: sum(({ open }) => open),
    repeated: sum(({ repeated }) => repeated),
    parts: newest.parts.map((_, index) => sum(({ parts }) => parts[index] ?? 0)),
    first: Math.min(...groups.map(({ first }) => first)),
    deployments: [...deployments.values()],
    ...(names.size === 0 ? {} : { tags: Object.fromEntries([...names].map(valuesOf)) }),
  };
}
