/**
 * Implements `npm run sim:mutants`, which injects each seeded bug into the product in turn. A bug is detected by a run that
 * fails with it and passes without it. That is normally its saved plan. If the plan is outdated, a search replaces it.
 */

import { fileURLToPath } from "node:url";

import { Child, OptionError } from "@holdfast/testkit";

import type { MutantRequest, MutantResponse } from "./mutant-worker.ts";
import type { Mutant } from "./mutant.ts";
import { mutants } from "./mutants.ts";
import { readReproduction, writeReproduction, type Reproduction } from "./saved-plans.ts";
import { failureOfReproduction, type Finding } from "./search.ts";

const WORKER = fileURLToPath(new URL("mutant-worker.ts", import.meta.url));

export type MutationOptions = {
  /** Selects only the bugs whose name contains this string. */
  readonly only?: string | undefined;
  /** If true, saves each plan that a search finds. */
  readonly write?: boolean;
};

export type Detection = {
  readonly reproduction: Reproduction;
  /** False if a search was necessary. */
  readonly isSaved: boolean;
  /** The first line of the failure, and the reason for the search if there was one. */
  readonly text: string;
};

export async function testMutants({ only = "", write = false }: MutationOptions): Promise<number> {
  const chosen = mutants.filter(({ name }) => name.includes(only));
  if (chosen.length === 0) throw new OptionError(`No mutant has a name that contains "${only}"`);
  let count = 0;
  let searched = 0;
  for (const mutant of chosen) {
    const found = await detectMutant(mutant, readReproduction(mutant));
    console.log(`${mutant.name}: ${found?.text ?? `NOT FOUND. ${mutant.breaks}`}`);
    if (found === undefined) continue;
    count += 1;
    if (found.isSaved) continue;
    searched += 1;
    if (write) writeReproduction(mutant, found.reproduction);
  }
  console.log(`${count} of ${chosen.length} found, ${searched} of them by a search`);
  if (searched > 0) console.log(write ? "Saved the new plans." : "To save the new plans, add --write.");
  return count === chosen.length ? 0 : 1;
}

export async function detectMutant(
  mutant: Mutant,
  saved: Reproduction | undefined,
): Promise<Detection | undefined> {
  const savedFailure = saved === undefined ? undefined : await failureOfReproduction(saved);
  if (savedFailure !== undefined)
    throw new Error(
      `The saved run of ${mutant.name} fails without its seeded bug: ${savedFailure}\n` +
        "Fix the product. If the plan is invalid, delete its file, and run: npm run sim:mutants -- --write",
    );
  const { finding, isSaved } = await runWorker({ name: mutant.name, saved });
  if (finding === undefined) return undefined;
  const { reproduction, message } = isSaved ? finding : await passingWithoutBug(finding);
  const source = isSaved ? "" : " (found by a search, because no saved plan detects the bug)";
  return { reproduction, isSaved, text: firstLine(message) + source };
}

async function runWorker(request: MutantRequest): Promise<MutantResponse> {
  await using worker = new Child({
    command: process.execPath,
    args: [WORKER],
    stdin: JSON.stringify(request),
  });
  const response = await worker.line("its response", (line) => JSON.parse(line) as MutantResponse, Infinity);
  await worker.kill();
  // Closing the output reads the real clock, which throws once this process has started a run.
  await worker.ended;
  return response;
}

/**
 * Returns the smallest form of a finding that passes without the seeded bug. Shrinking can remove an event that a program
 * waits for, so only a failure of the original run indicates a real bug.
 */
async function passingWithoutBug(finding: Finding): Promise<Finding> {
  const { reproduction, original } = finding;
  const message = await failureOfReproduction(reproduction);
  if (message === undefined) return finding;
  if (original !== undefined) return passingWithoutBug(original);
  throw new Error(`This run fails without a seeded bug: ${message}\n${JSON.stringify(reproduction)}`);
}

function firstLine(text: string): string {
  return text.split("\n", 1)[0] ?? "";
}
