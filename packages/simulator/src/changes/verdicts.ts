/** Compares the verdicts of the replay check with the actual outcomes, across many changed programs. */

import { createRandom } from "../random.ts";
import { CHANGES, losesWait, type Change } from "./change.ts";
import { Deploys, type Comparison } from "./deploys.ts";

/** The number of deploys per engine, and the number of programs that start before each deploy. */
const DEPLOYS = 5;
const PROGRAMS = 40;
/** The maximum fraction of "incompatible" verdicts that may be false positives. */
const NEEDLESS_MAX = 0.01;
const WRONG_SHOWN = 3;

const RESULTS = [
  "compatible",
  "incompatible",
  "not reached",
  "unknown",
  'wrong "compatible"',
  'needless "incompatible"',
] as const;
type Result = (typeof RESULTS)[number];

export type VerdictCounts = {
  readonly counts: ReadonlyMap<Change, Readonly<Record<Result, number>>>;
  readonly wrong: readonly string[];
};

/** Changes at least `count` programs. The worlds use the seeds `base`-0, `base`-1 and so on. */
export async function compareVerdicts(base: string, count: number): Promise<VerdictCounts> {
  const counts = new Map(
    CHANGES.map((change) => [
      change,
      Object.fromEntries(RESULTS.map((result) => [result, 0])) as Record<Result, number>,
    ]),
  );
  const wrong: string[] = [];
  for (let number = 0, done = 0; done < count; number++) {
    const world = await Deploys.open(createRandom(`${base}-${number}`));
    for (let deploy = 0; deploy < DEPLOYS && done < count; deploy++) {
      for (const comparison of await world.deploy(PROGRAMS)) {
        const [result, row] = [resultOf(comparison), counts.get(comparison.change)];
        if (row !== undefined) row[result] += 1;
        if (result === 'wrong "compatible"') wrong.push(`${base}-${number}: ${JSON.stringify(comparison)}`);
        done += 1;
      }
    }
    world.close();
  }
  return { counts, wrong };
}

function resultOf({ verdict, stop, hasFailed, isOpen, before, after }: Comparison): Result {
  if (verdict.kind === "cannot-tell") return "unknown";
  if (verdict.kind === "goes-on") return stop === undefined ? "compatible" : 'wrong "compatible"';
  if (stop !== undefined || (verdict.cause === "throws" && hasFailed)) return "incompatible";
  if (verdict.cause === "other-wait" && losesWait(before, after)) return "incompatible";
  // The look-ahead fired a timer that is still pending in the real run.
  return isOpen && (verdict.outlook?.failure?.timers ?? 0) > 0 ? "not reached" : 'needless "incompatible"';
}

export function totalOf({ counts }: VerdictCounts, result: Result): number {
  return [...counts.values()].reduce((sum, row) => sum + row[result], 0);
}

export function problemsOf(tally: VerdictCounts): readonly string[] {
  const needless = totalOf(tally, 'needless "incompatible"');
  const stops = needless + totalOf(tally, "incompatible");
  return [
    ...tally.wrong.slice(0, WRONG_SHOWN).map((text) => `FAILED: wrong "compatible" verdict in ${text}`),
    ...(needless > stops * NEEDLESS_MAX
      ? [`FAILED: ${needless} of ${stops} "incompatible" verdicts are needless`]
      : []),
  ];
}

/** Formats the tally as a Markdown table. */
export function formatVerdicts(tally: VerdictCounts): string {
  const rows = [
    ["change", ...RESULTS],
    ["---", ...RESULTS.map(() => "--:")],
    ...Array.from(tally.counts, ([change, row]) => [change, ...RESULTS.map((result) => row[result])]),
    ["all", ...RESULTS.map((result) => totalOf(tally, result))],
  ];
  return rows.map((cells) => `| ${cells.join(" | ")} |`).join("\n");
}
