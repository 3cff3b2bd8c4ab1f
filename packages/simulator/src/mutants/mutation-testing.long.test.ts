import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { byDepth } from "@holdfast/testkit";

import { planOf } from "../run-seed.ts";
import { mutantNamed, mutants } from "./mutants.ts";
import { detectMutant } from "./mutation-testing.ts";
import { RARE_MUTANTS } from "./rare-mutants.ts";
import { readReproduction } from "./saved-plans.ts";

const tested = mutants.filter(
  (each) => readReproduction(each) !== undefined || !RARE_MUTANTS.includes(each.name),
);

for (const [index, mutant] of tested.entries()) {
  if (index % byDepth({ sample: 20, full: 1 }) !== 0) continue;
  it(`the simulator finds the seeded bug ${mutant.name}`, async (t) => {
    const found = await detectMutant(mutant, readReproduction(mutant));
    assert.ok(found, `no run fails. ${mutant.breaks}`);
    if (!found.isSaved)
      t.diagnostic(`${found.text}. To save a new plan: npm run sim:mutants -- --write --only ${mutant.name}`);
  });
}

/** Almost every seed detects this bug at its first checkpoint. */
const COMMON = mutantNamed("checkpoint-position-too-high");

describe("a search replaces a saved plan", () => {
  const seed = "outdated";
  const plan = planOf(seed);

  it("that no longer detects its bug", async () => {
    const tuning = { ...plan.tuning, checkpoints: { dirtyRows: 1e9, logBytes: 1e12, intervalMs: 1e12 } };
    const found = await detectMutant(COMMON, {
      seed,
      plan: { tuning, operations: [], faults: [], healAt: 0 },
    });
    assert.equal(found?.isSaved, false);
    assert.match(found.text, /^LOG-7.*no saved plan detects the bug/);
    assert.equal((await detectMutant(COMMON, found.reproduction))?.isSaved, true);
  });

  it("that also fails without its bug", async () => {
    const found = await detectMutant(COMMON, { seed, plan: { ...plan, operations: undefined as never } });
    assert.equal(found?.isSaved, false);
    assert.match(found.text, /^LOG-7.*the saved plan fails without the bug/);
  });
});
