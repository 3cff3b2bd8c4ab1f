/** Compares the cost of one workload in several setups. */
import { shortNumber, spreadText } from "../report/number-text.ts";
import { costsPerOperation, type Costs, type Setup, type Workload } from "./setup.ts";

export interface RoundPlan {
  readonly workload: Workload;
  readonly rounds: number;
  /** The number of operations in each round. */
  readonly operations: number;
  /** The number of rounds that only warm up. */
  readonly warmUpRounds: number;
}

export interface SetupResult {
  /** Per operation, from the first round until the last checkpoint. */
  readonly costs: Costs;
  /** The operations per second of each round. */
  readonly rates: readonly number[];
}

/**
 * Only one setup is under load at a time, and each round starts with another. CPU time is read from a setup's own threads, so a
 * checkpoint is charged to its setup whenever it runs.
 */
export async function measureAlternately(
  setups: readonly Setup[],
  { workload, rounds, operations, warmUpRounds }: RoundPlan,
): Promise<readonly SetupResult[]> {
  for (const setup of setups) await setup.run(workload, warmUpRounds * operations);
  await Promise.all(setups.map((setup) => setup.settle()));
  const runs = setups.map((setup) => ({ setup, before: setup.costs(), rates: [] as number[] }));
  for (let round = 0; round < rounds; round++) {
    const first = round % runs.length;
    for (const { setup, rates } of [...runs.slice(first), ...runs.slice(0, first)])
      rates.push(await setup.run(workload, operations));
  }
  await Promise.all(setups.map((setup) => setup.settle()));
  return runs.map(({ setup, before, rates }) => ({
    costs: costsPerOperation(before, setup.costs(), rounds * operations),
    rates,
  }));
}

/** Returns a Markdown table, with each setup's ratio to the first in parentheses. */
export function resultsTable(
  title: string,
  names: readonly string[],
  results: readonly SetupResult[],
): string {
  const [reference] = results;
  if (reference === undefined) return "";
  const costRows = Object.entries(reference.costs).map(([name, expected]) => [
    name,
    ...results.map(({ costs }, index) => {
      const value = costs[name] ?? Number.NaN;
      return shortNumber(value) + (index === 0 ? "" : ` (${shortNumber(value / expected)})`);
    }),
  ]);
  const rateRatios = ({ rates }: SetupResult): string =>
    spreadText(rates.map((rate, round) => rate / (reference.rates[round] ?? Number.NaN)));
  return [
    [title, ...names],
    ["---", ...names.map(() => "--:")],
    ...costRows,
    ["Operations per second", ...results.map(({ rates }) => spreadText(rates))],
    ["Their ratio within a round", "", ...results.slice(1).map(rateRatios)],
  ]
    .map((cells) => `| ${cells.join(" | ")} |`)
    .join("\n");
}
