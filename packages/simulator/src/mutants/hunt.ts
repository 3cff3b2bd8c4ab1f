/**
 * `npm run sim:mutants`: puts each seeded bug into the product, one at a time, and runs seeds until one fails.
 *
 * A bug's hunt begins with its plan in `regressions/`, or else with the seed that found it last time (`first-seeds.json`). So it
 * usually takes one run. When the product or the generators have changed and that run passes, the hunt goes on with the next seeds.
 * A bug of the fold that has neither is first looked for in random histories, which cost far less than seeds.
 */

import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

import { Child, OptionError } from "@holdfast/testkit";

import { runBatch } from "../batch/batch.ts";
import { MAIN } from "../batch/simulate.ts";
import { runTrapped } from "../batch/worker.ts";
import { failureOfHistory } from "../model/histories.ts";
import { CLUSTER } from "../world/cluster/cluster-plan.ts";
import type { Mutant } from "./mutant.ts";
import { clusterMutants } from "./mutants-cluster.ts";
import { mutants } from "./mutants.ts";

/** A bug that passes so many seeds has escaped. */
const SEEDS_MAX = 500;
/** A bug that needed more seeds than this is rare. */
const SEEDS_OF_COMMON_MAX = 20;
const HISTORIES_MAX = 200;
const FOLD = /^packages\/engine\/src\/(rules|records)\//;
const VERDICT = /^(?:all invariants held|FAILED (.*))$/;
const FIRST_SEEDS = new URL("first-seeds.json", import.meta.url);
const REGRESSIONS = new URL("../../regressions/", import.meta.url);

export type HuntOptions = {
  /** Only the bugs whose name contains it. */
  readonly only?: string | undefined;
  /** Notes in `first-seeds.json` which seed found each. */
  readonly write?: boolean;
};

export type Found = {
  /** Number of the seed; `undefined` if it was a plan or a history. */
  readonly number: number | undefined;
  /** The run that failed, and the first line of its message. */
  readonly text: string;
};

export async function huntMutants({ only = "", write = false }: HuntOptions): Promise<number> {
  const chosen = mutants.filter(({ name }) => name.includes(only));
  if (chosen.length === 0) throw new OptionError(`No mutant's name contains "${only}"`);
  let count = 0;
  for (const mutant of chosen) {
    const found = await hunt(mutant);
    console.log(`${mutant.name}: ${found?.text ?? `NOT FOUND. ${mutant.breaks}`}`);
    if (found !== undefined) count += 1;
    if (write && found?.number !== undefined) noteFirstSeed(mutant, found.number);
  }
  console.log(`${count} of ${chosen.length} found`);
  return count === chosen.length ? 0 : 1;
}

export async function hunt(mutant: Mutant): Promise<Found | undefined> {
  return (await byPlan(mutant)) ?? (await byHistories(mutant)) ?? (await bySeeds(mutant));
}

/** When the draws have shifted, the search for a rare bug takes minutes, and can fail by bad luck. */
export function isRare({ name }: Mutant): boolean {
  return (firstSeeds()[name] ?? 0) > SEEDS_OF_COMMON_MAX;
}

/** `simulator.process.test.ts` checks that these plans pass without their bugs. */
async function byPlan({ name }: Mutant): Promise<Found | undefined> {
  const file = fileURLToPath(new URL(`${name}.json`, REGRESSIONS));
  if (!existsSync(file)) return undefined;
  const message = await failureWith(name, ["--plan", file, "--trace"]);
  return message === undefined ? undefined : { number: undefined, text: `its plan: ${message}` };
}

async function byHistories({ name, file, theme }: Mutant): Promise<Found | undefined> {
  if (!FOLD.test(file) || name in firstSeeds()) return undefined;
  const themed = theme === undefined ? [] : ["--theme", theme];
  const text = await failureWith(name, ["--histories", String(HISTORIES_MAX), ...themed]);
  if (text === undefined) return undefined;
  const number = Number(/\d+/.exec(text)?.[0]);
  const without = failureOfHistory(number, theme);
  if (without !== undefined) throw new Error(`History ${number} fails without a seeded bug: ${without}`);
  return { number: undefined, text };
}

/** Runs the simulator's command with a bug. Returns the first line of its failure, if it fails. */
async function failureWith(name: string, options: readonly string[]): Promise<string | undefined> {
  await using run = new Child({ command: process.execPath, args: [MAIN, "--mutant", name, ...options] });
  const [, message] = await run.line("its verdict", (line) => VERDICT.exec(line) ?? undefined, Infinity);
  return message;
}

async function bySeeds(mutant: Mutant): Promise<Found | undefined> {
  // A single server cannot make the mistakes of several.
  const themed = mutant.theme === undefined ? "mutants" : `${mutant.theme}-mutants`;
  const base = clusterMutants.includes(mutant) ? `${CLUSTER}mutants` : themed;
  const first = firstSeeds()[mutant.name] ?? 0;
  const share = { main: MAIN, base, seeds: first + SEEDS_MAX, seconds: Number.MAX_SAFE_INTEGER, jobs: 1 };
  const { failures } = await runBatch({
    ...share,
    first,
    failuresMax: 1,
    mutant: mutant.name,
    onFailure() {},
  });
  if (failures[0] === undefined) return undefined;
  const { seed, message } = failures[0];
  await requirePassing(seed);
  return { number: Number(seed.slice(base.length + 1)), text: `${seed}: ${message.split("\n", 1)[0] ?? ""}` };
}

const passing = new Set<string>();

/** A seed that fails without the bug says nothing about the bug, and shows another. */
async function requirePassing(seed: string): Promise<void> {
  if (passing.has(seed)) return;
  const { failure } = await runTrapped(seed);
  if (failure !== undefined) throw new Error(`Seed ${seed} fails without a seeded bug: ${failure.message}`);
  passing.add(seed);
}

function firstSeeds(): Record<string, number> {
  return JSON.parse(readFileSync(FIRST_SEEDS, "utf8")) as Record<string, number>;
}

function noteFirstSeed(mutant: Mutant, number: number): void {
  const seeds = { ...firstSeeds(), [mutant.name]: number };
  const inOrder = Object.fromEntries(mutants.map(({ name }) => [name, seeds[name]]));
  writeFileSync(FIRST_SEEDS, `${JSON.stringify(inOrder, undefined, 2)}\n`);
}
