/** The process that runs with a seeded bug. It reads a `MutantRequest` from stdin, and prints a `MutantResponse`. */

import { json } from "node:stream/consumers";

import { applyMutant } from "./apply-mutant.ts";
import { mutantNamed } from "./mutants.ts";
import type { Reproduction } from "./saved-plans.ts";
import type { Finding } from "./search.ts";

export type MutantRequest = {
  readonly name: string;
  /** The run to try before the search. */
  readonly saved: Reproduction | undefined;
};

export type MutantResponse = {
  /** Absent if the bug was not detected. */
  readonly finding: Finding | undefined;
  /** True if the saved run detected the bug. */
  readonly isSaved: boolean;
};

const { name, saved } = (await json(process.stdin)) as MutantRequest;
const mutant = mutantNamed(name);
// Inject the bug before any product code is loaded.
applyMutant(mutant);
const { failureOfReproduction, search } = await import("./search.ts");

async function detect(): Promise<MutantResponse> {
  if (saved !== undefined) {
    const message = await failureOfReproduction(saved);
    if (message !== undefined) return { finding: { reproduction: saved, message }, isSaved: true };
  }
  const outdated = saved !== undefined && "plan" in saved ? saved : undefined;
  return { finding: await search(mutant, outdated), isSaved: false };
}

console.log(JSON.stringify(await detect()));
