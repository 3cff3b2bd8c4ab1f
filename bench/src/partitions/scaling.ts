/** Measures the cost of more servers, more partitions and a log in MySQL. bench/README.md describes the method. */
import { writeFileSync } from "node:fs";

import { parseOptions, readInteger, readNames, runCommand, TemporaryDirectory } from "@holdfast/testkit";

import { buildCheckout } from "../contenders/packed-program.ts";
import { LoadGenerator } from "../load/load-generator.ts";
import { COMPARISONS, comparisonText, type Comparison } from "./comparisons.ts";
import { CALLERS, Installation } from "./installation.ts";
import { measureRounds, type RoundPlan, type Sample } from "./rounds.ts";

const DEFAULTS: RoundPlan = { rounds: 5, workflows: 5_000, warmUp: 25_000 };
const NAMES = COMPARISONS.map(({ name }) => name);
const HELP = `Measures CPU time, disk space and appends for ten-step workflows from ${CALLERS} callers.

  node bench/src/partitions/scaling.ts [options]

  --only NAME[,NAME]   comparisons to run: ${NAMES.join(", ")}
  --rounds N           number of alternating rounds; default ${DEFAULTS.rounds}
  --workflows N        number of workflows in each round; default ${DEFAULTS.workflows}
  --warm-up N          number of workflows before the first round; default ${DEFAULTS.warmUp}
  --json FILE          write the samples of all rounds to FILE after each comparison
  --help`;

await runCommand(HELP, main);

async function main(): Promise<number> {
  const values = parseOptions(process.argv.slice(2), {
    help: { type: "boolean", short: "h" },
    only: { type: "string" },
    rounds: { type: "string" },
    workflows: { type: "string" },
    "warm-up": { type: "string" },
    json: { type: "string" },
  });
  if (values.help === true) {
    console.log(HELP);
    return 0;
  }
  const selected = readNames("comparison", values.only ?? NAMES, NAMES);
  const plan: RoundPlan = {
    rounds: readInteger("--rounds", values.rounds, 1) ?? DEFAULTS.rounds,
    workflows: readInteger("--workflows", values.workflows, CALLERS) ?? DEFAULTS.workflows,
    warmUp: readInteger("--warm-up", values["warm-up"], CALLERS) ?? DEFAULTS.warmUp,
  };
  buildCheckout();
  console.log(`Medians and ranges of ${plan.rounds} rounds of ${plan.workflows} workflows`);
  const samples: Record<string, Sample[][]> = {};
  for (const comparison of COMPARISONS.filter(({ name }) => selected.includes(name))) {
    const absence = comparison.setups[0].database?.absence();
    if (absence !== undefined) {
      console.error(`Cannot measure ${comparison.name}: ${absence}`);
      continue;
    }
    const measured = await measure(comparison, plan);
    samples[comparison.name] = measured;
    console.log(`\n${comparisonText(comparison, measured)}`);
    if (values.json !== undefined) writeFileSync(values.json, `${JSON.stringify({ ...plan, samples })}\n`);
  }
  return Object.keys(samples).length === selected.length ? 0 : 1;
}

async function measure({ setups }: Comparison, plan: RoundPlan): Promise<Sample[][]> {
  await using opened = new AsyncDisposableStack();
  const directory = opened.use(new TemporaryDirectory());
  const generator = opened.adopt(new LoadGenerator(directory.path), (each) => each.stop());
  const installations: Installation[] = [];
  for (const setup of setups) installations.push(await Installation.start(setup, opened));
  return await measureRounds(installations, generator, plan);
}
