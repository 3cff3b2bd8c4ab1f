/**
 * Implements `npm run sim:mutants`, which injects each seeded bug into the product in turn and runs seeds until one fails.
 *
 * The search starts with the bug's plan in `regressions/`, or else with the seed that last detected it (`first-seeds.json`),
 * so it usually takes one run. If that run passes because the product or the generators have changed, the search continues
 * with the following seeds. A state machine bug that has neither a plan nor a seed is first tested against random histories,
 * which are much cheaper than seeds.
 */

import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

import { Child, OptionError } from "@holdfast/testkit";

import { runBatch } from "../batch/batch.ts";
import { MAIN } from "../batch/simulate.ts";
import { runTrapped } from "../batch/worker.ts";
import { failureOfHistory } from "../model/histories.ts";
import { CLUSTER_PREFIX } from "../world/cluster/cluster-plan.ts";
import type { Mutant } from "./mutant.ts";
import { clusterMutants } from "./mutants-cluster.ts";
import { mutants } from "./mutants.ts";

/** A bug counts as undetected after this many seeds have passed. */
const SEEDS_MAX = 500;
/** A bug counts as rare if detecting it took more seeds than this. */
const SEEDS_OF_COMMON_MAX = 20;
const HISTORIES_MAX = 200;
const STATE_MACHINE = /^packages\/engine\/src\/(rules|records)\//;
const VERDICT = /^(?:all invariants held|FAILED (.*))$/;
const FIRST_SEEDS = new URL("first-seeds.json", import.meta.url);
const REGRESSIONS = new URL("../../regressions/", import.meta.url);

export type MutationOptions = {
  /** Selects only the bugs whose name contains this string. */
  readonly only?: string | undefined;
  /** If true, records the seed that detected each bug in `first-seeds.json`. */
  readonly write?: boolean;
};

export type Detection = {
  /** The number of the seed, or `undefined` if a plan or a history detected the bug. */
  readonly number: number | undefined;
  /** The failing run and the first line of its message. */
  readonly text: string;
};

export async function testMutants({ only = "", write = false }: MutationOptions): Promise<number> {
  const chosen = mutants.filter(({ name }) => name.includes(only));
  if (chosen.length === 0) throw new OptionError(`No mutant has a name that contains "${only}"`);
  let count = 0;
  for (const mutant of chosen) {
    const found = await detectMutant(mutant);
    console.log(`${mutant.name}: ${found?.text ?? `NOT FOUND. ${mutant.breaks}`}`);
    if (found !== undefined) count += 1;
    if (write && found?.number !== undefined) recordFirstSeed(mutant, found.number);
  }
  console.log(`${count} of ${chosen.length} found`);
  return count === chosen.length ? 0 : 1;
}

export async function detectMutant(mutant: Mutant): Promise<Detection | undefined> {
  return (await byPlan(mutant)) ?? (await byHistories(mutant)) ?? (await bySeeds(mutant));
}

/**
 * Returns true if it takes many seeds to detect the bug. If a code change alters the random sequence, the search for such a
 * bug takes minutes and can fail by chance.
 */
export function isRare({ name }: Mutant): boolean {
  return (firstSeeds()[name] ?? 0) > SEEDS_OF_COMMON_MAX;
}

/** Tries to detect a bug with its regression plan. `simulator.slow.process.test.ts` checks that the plans pass without their bugs. */
async function byPlan({ name }: Mutant): Promise<Detection | undefined> {
  const file = fileURLToPath(new URL(`${name}.json`, REGRESSIONS));
  if (!existsSync(file)) return undefined;
  const message = await failureWith(name, ["--plan", file, "--trace"]);
  return message === undefined ? undefined : { number: undefined, text: `regression plan: ${message}` };
}

async function byHistories({ name, file, theme }: Mutant): Promise<Detection | undefined> {
  if (!STATE_MACHINE.test(file) || name in firstSeeds()) return undefined;
  // Histories have one partition, and are compared with the model, which has no slices.
  if (["slices", "backlog", "partitions"].includes(theme ?? "")) return undefined;
  const themed = theme === undefined ? [] : ["--theme", theme];
  const text = await failureWith(name, ["--histories", String(HISTORIES_MAX), ...themed]);
  if (text === undefined) return undefined;
  const number = Number(/\d+/.exec(text)?.[0]);
  const without = failureOfHistory(number, theme);
  if (without !== undefined) throw new Error(`History ${number} fails without a seeded bug: ${without}`);
  return { number: undefined, text };
}

/** Runs the simulator with a bug injected. Returns the first line of the failure, or undefined if the run passes. */
async function failureWith(name: string, options: readonly string[]): Promise<string | undefined> {
  await using run = new Child({ command: process.execPath, args: [MAIN, "--mutant", name, ...options] });
  const [, message] = await run.line("its verdict", (line) => VERDICT.exec(line) ?? undefined, Infinity);
  return message;
}

async function bySeeds(mutant: Mutant): Promise<Detection | undefined> {
  // Cluster bugs can be detected only by seeds with several servers.
  const themed = mutant.theme === undefined ? "mutants" : `${mutant.theme}-mutants`;
  const base = clusterMutants.includes(mutant) ? `${CLUSTER_PREFIX}mutants` : themed;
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

/**
 * Checks that a seed passes without the seeded bug. A seed that fails anyway has found a real bug, and proves nothing about
 * the seeded one.
 */
async function requirePassing(seed: string): Promise<void> {
  if (passing.has(seed)) return;
  const { failure } = await runTrapped(seed);
  if (failure !== undefined) throw new Error(`Seed ${seed} fails without a seeded bug: ${failure.message}`);
  passing.add(seed);
}

function firstSeeds(): Record<string, number> {
  return JSON.parse(readFileSync(FIRST_SEEDS, "utf8")) as Record<string, number>;
}

function recordFirstSeed(mutant: Mutant, number: number): void {
  const seeds = { ...firstSeeds(), [mutant.name]: number };
  const inOrder = Object.fromEntries(mutants.map(({ name }) => [name, seeds[name]]));
  writeFileSync(FIRST_SEEDS, `${JSON.stringify(inOrder, undefined, 2)}\n`);
}
