/** Decides which seeds a batch runs. A rotation is a list of bases, from which the batch takes one seed each in turn. */

import { themeOf, THEMES } from "../themes.ts";
import { CLUSTER_PREFIX } from "../world/cluster/cluster-plan.ts";

/**
 * The seed prefixes of all themes. "cluster-schedules" checks that a leader change does not repeat an occurrence of a
 * schedule. "cluster-streams" checks that readers and events continue after a leader change.
 */
export const THEME_PREFIXES: readonly string[] = [
  ...Object.keys(THEMES),
  `${CLUSTER_PREFIX}schedules`,
  `${CLUSTER_PREFIX}streams`,
];

/** The number of plain single-server seeds for each cluster seed. */
const PLAIN_SEEDS = 4;

/** A base that starts with "cluster-" or with the name of a theme selects only that kind of seed. */
export function rotationOf(base: string, { withThemes }: { readonly withThemes: boolean }): string[] {
  if (base.startsWith(CLUSTER_PREFIX) || themeOf(`${base}-`) !== undefined) return [base];
  return [
    ...Array.from({ length: PLAIN_SEEDS }, () => base),
    `${CLUSTER_PREFIX}${base}`,
    ...(withThemes ? THEME_PREFIXES.map((prefix) => `${prefix}-${base}`) : []),
  ];
}

/** Returns the seed at a position of a batch. The seeds of each base are numbered consecutively from 0. */
export function seedAt(rotation: readonly string[], position: number): { base: string; seed: string } {
  const index = position % rotation.length;
  const base = rotation[index] ?? "";
  const countIn = (bases: readonly string[]): number => bases.filter((each) => each === base).length;
  const number =
    Math.floor(position / rotation.length) * countIn(rotation) + countIn(rotation.slice(0, index));
  return { base, seed: `${base}-${number}` };
}
