/**
 * Stores the run that detects each seeded bug, in a file that is named after the bug. `regressions/` has the plans of real
 * defects, which are maintained by hand. `mutant-plans/` has all others, which `npm run sim:mutants -- --write` generates.
 */

import { existsSync, readFileSync, writeFileSync } from "node:fs";

import type { SavedPlan } from "../replay.ts";
import type { Mutant } from "./mutant.ts";

export const MUTANT_PLANS: URL = new URL("../../mutant-plans/", import.meta.url);
const REGRESSIONS = new URL("../../regressions/", import.meta.url);

/** A random history of records, identified by its number. */
export type SavedHistory = { readonly history: number; readonly theme?: string | undefined };

export type Reproduction = SavedPlan | SavedHistory;

/** A generated plan takes precedence, because it is written only if the regression plan no longer detects the bug. */
export function readReproduction({ name }: Mutant): Reproduction | undefined {
  const file = [MUTANT_PLANS, REGRESSIONS]
    .map((directory) => new URL(`${name}.json`, directory))
    .find((each) => existsSync(each));
  return file === undefined ? undefined : (JSON.parse(readFileSync(file, "utf8")) as Reproduction);
}

export function writeReproduction({ name }: Mutant, reproduction: Reproduction): void {
  writeFileSync(new URL(`${name}.json`, MUTANT_PLANS), `${JSON.stringify(reproduction)}\n`);
}
