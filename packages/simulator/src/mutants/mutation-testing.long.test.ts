import assert from "node:assert/strict";
import { it } from "node:test";

import { byDepth } from "@holdfast/testkit";

import { mutants } from "./mutants.ts";
import { detectMutant, isRare } from "./mutation-testing.ts";

// Rare bugs are skipped here. `npm run sim:mutants` includes them.
for (const [index, mutant] of mutants.filter((each) => !isRare(each)).entries()) {
  if (index % byDepth({ sample: 20, full: 1 }) !== 0) continue;
  it(`the simulator finds the seeded bug ${mutant.name}`, async () => {
    assert.ok(await detectMutant(mutant), `no seed fails. ${mutant.breaks}`);
  });
}
