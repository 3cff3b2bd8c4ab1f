/** Measures the costs of a running system. bench/README.md describes the method. */
import { basename, resolve } from "node:path";

import { parseOptions, readInteger, readNames, runCommand, TemporaryDirectory } from "@holdfast/testkit";

import { buildCheckout } from "../contenders/packed-program.ts";
import { LoadGenerator } from "../load/load-generator.ts";
import { workloadOf } from "../scenarios/load-cells.ts";
import { measureAlternately, resultsTable } from "./alternating-rounds.ts";
import { Setup, type SetupOptions } from "./setup.ts";
import { GROWTH_FACTOR, measureGrowth } from "./store-growth.ts";

const ROOT = resolve(import.meta.dirname, "../../..");
const ROUNDS = 9;
const WARM_UP_ROUNDS = 5;
/** Longer than `checkpoint.interval`, so that invocations expire from the store and not from memory. */
const RETENTION_MS = 15_000;
const RETAINED_WORKFLOWS = 20_000;
/** The operations in one round, which take two to three seconds. */
const OPERATIONS = { empty: 25_000, "steps-10": 5_000, payload: 600 } as const;
const SCENARIOS = Object.keys(OPERATIONS) as ReadonlyArray<keyof typeof OPERATIONS>;
const HELP = `Measures CPU time and store writes per operation, including checkpoints.

  node bench/src/steady-state/main.ts [options]

  --against DIRECTORY   compare with another checkout, whose dependencies are installed (repeatable)
  --expiry              also measure each checkout with a retention of ${RETENTION_MS / 1_000} seconds
  --growth              instead, compare the first and the last ${RETAINED_WORKFLOWS} of ${GROWTH_FACTOR * RETAINED_WORKFLOWS} retained workflows
  --only NAME[,NAME]    scenarios to run: ${SCENARIOS.join(", ")}
  --rounds N            number of alternating rounds; default ${ROUNDS}
  --percent N           size of each round, in percent; default 100
  --help`;

await runCommand(HELP, main);

async function main(): Promise<number> {
  const values = parseOptions(process.argv.slice(2), {
    help: { type: "boolean", short: "h" },
    against: { type: "string", multiple: true },
    expiry: { type: "boolean" },
    growth: { type: "boolean" },
    only: { type: "string" },
    rounds: { type: "string" },
    percent: { type: "string" },
  });
  if (values.help === true) {
    console.log(HELP);
    return 0;
  }
  const scenarios = readNames("scenario", values.only ?? SCENARIOS, SCENARIOS);
  const rounds = readInteger("--rounds", values.rounds, 1) ?? ROUNDS;
  const share = (readInteger("--percent", values.percent, 1) ?? 100) / 100;
  const checkouts = [...(values.against ?? []).map((path) => resolve(path)), ROOT];
  for (const checkout of new Set(checkouts)) buildCheckout(checkout);
  const options = checkouts.flatMap((checkout): SetupOptions[] => {
    const name = basename(checkout);
    const expiring = { name: `${name}, expiring`, checkout, retentionMs: RETENTION_MS };
    return [{ name, checkout }, ...(values.expiry === true ? [expiring] : [])];
  });

  if (values.growth === true)
    for (const each of options) await printGrowth(each, Math.ceil(RETAINED_WORKFLOWS * share));
  else
    for (const scenario of scenarios) {
      const operations = Math.ceil(OPERATIONS[scenario] * share);
      const plan = { workload: workloadOf(scenario), rounds, operations, warmUpRounds: WARM_UP_ROUNDS };
      const results = await withSetups(options, (setups) => measureAlternately(setups, plan));
      const names = options.map(({ name }) => name);
      console.log(`${resultsTable(scenario, names, results)}\n`);
    }
  return 0;
}

async function printGrowth(options: SetupOptions, workflows: number): Promise<void> {
  const results = await withSetups([options], async (setups) =>
    (await Promise.all(setups.map((setup) => measureGrowth(setup, workflows)))).flat(),
  );
  const names = [1, GROWTH_FACTOR].map(
    (factor) => `${(factor - 1) * workflows} to ${factor * workflows} retained`,
  );
  console.log(`${resultsTable(options.name, names, results)}\n`);
}

async function withSetups<Result>(
  options: readonly SetupOptions[],
  measure: (setups: readonly Setup[]) => Promise<Result>,
): Promise<Result> {
  using directory = new TemporaryDirectory();
  await using stack = new AsyncDisposableStack();
  const generator = stack.adopt(new LoadGenerator(directory.path), (each) => each.stop());
  const setups: Setup[] = [];
  for (const each of options)
    setups.push(stack.use(await Setup.start(each, generator, directory.file(`setup-${setups.length}`))));
  return await measure(setups);
}
