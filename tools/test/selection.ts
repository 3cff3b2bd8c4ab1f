// Selects the areas of long tests that CI runs for a commit. CONTRIBUTING.md describes the rules.

import { type Area, AREAS, areasOf } from "./areas.ts";
import type { History } from "./changes.ts";

/** The time budget for long tests. Together with the static checks and `npm test`, a CI run then takes 30 minutes. */
export const BUDGET_MINUTES = 22;
/** Only the areas that the latest commit changed may exceed the budget, up to this limit. */
export const LIMIT_MINUTES = 45;
/** The simulator's long tests take 40 minutes, so CI runs one of this many shards. */
const SHARDS = 5;

export interface Selection {
  /** The selected areas, each with the reason for its selection. */
  readonly selected: ReadonlyMap<Area, string>;
  /** The areas that recent commits affect but that do not fit in the budget. */
  readonly omitted: readonly Area[];
  /** The shard to run, such as "2/5". */
  readonly shard: string;
}

export function selectAreas({ changes, rotation }: History, areas: readonly Area[] = AREAS): Selection {
  const selected = new Map<Area, string>();
  let minutes = 0;
  const add = (area: Area, reason: string, minutesMax: number): void => {
    if (selected.has(area) || minutes + area.minutes > minutesMax) return;
    selected.set(area, reason);
    minutes += area.minutes;
  };

  for (const [area, reason] of changedAreas(changes[0] ?? [], areas)) add(area, reason, LIMIT_MINUTES);
  const start = rotation % areas.length;
  const rotated = [...areas.slice(start), ...areas.slice(0, start)];
  // Always run one area in rotation. Otherwise a busy repository would never test the areas that rarely change.
  const next = rotated.find((area) => !selected.has(area));
  if (next !== undefined) add(next, "rotation", Infinity);
  const affected = changes.flatMap((paths) => [
    ...changedAreas(paths, areas),
    ...dependentAreas(paths, areas),
  ]);
  for (const [area, reason] of affected) add(area, reason, BUDGET_MINUTES);
  for (const area of rotated) add(area, "rotation", BUDGET_MINUTES);

  const omitted = [...new Set(affected.map(([area]) => area))].filter((area) => !selected.has(area));
  // Independent of `start`, so that the rotation reaches every shard.
  return { selected, omitted, shard: `${(Math.floor(rotation / areas.length) % SHARDS) + 1}/${SHARDS}` };
}

type Affected = readonly [area: Area, reason: string];

/** Returns the areas that contain the changed paths, ordered by the number of changed files, highest first. */
function changedAreas(paths: readonly string[], areas: readonly Area[]): Affected[] {
  const changed = paths.flatMap((path) => areasOf(path, areas).map((area) => ({ area, path })));
  return [...Map.groupBy(changed, ({ area }) => area)]
    .toSorted(([, a], [, b]) => b.length - a.length)
    .map(([area, [first]]) => [area, `changed: ${first?.path}`] as const);
}

function dependentAreas(paths: readonly string[], areas: readonly Area[]): Affected[] {
  return areas.flatMap((area) => {
    const path = paths.find((each) => area.dependsOn.some((prefix) => each.startsWith(prefix)));
    return path === undefined ? [] : [[area, `depends on: ${path}`] as const];
  });
}

export function describeSelection({ selected, omitted, shard }: Selection): string {
  const flags = (areas: Iterable<Area>): string =>
    Array.from(areas, ({ name }) => `--area ${name}`).join(" ");
  const lines = Array.from(selected, ([{ name }, reason]) => `  ${name.padEnd(22)} ${reason}`);
  lines.push(`To repeat this selection: npm run test:long -- ${flags(selected.keys())} --shard ${shard}`);
  if (omitted.length > 0)
    lines.push(
      `Affected by recent commits, but over the time budget: npm run test:long -- ${flags(omitted)}`,
    );
  return ["Selected areas:", ...lines].join("\n");
}
