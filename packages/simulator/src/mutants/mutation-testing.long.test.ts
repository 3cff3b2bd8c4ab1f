import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { byDepth, Child } from "@holdfast/testkit";

import { MAIN } from "../batch/batch.ts";
import { simulate } from "../batch/simulate.ts";
import { planOf } from "../run-seed.ts";
import { mutantNamed, mutants } from "./mutants.ts";
import { detectMutant } from "./mutation-testing.ts";
import { RARE_MUTANTS } from "./rare-mutants.ts";
import { readReproduction } from "./saved-plans.ts";

const tested = mutants.filter(({ name }) => !RARE_MUTANTS.includes(name));

for (const [index, mutant] of tested.entries()) {
  if (index % byDepth({ sample: 20, full: 1 }) !== 0) continue;
  it(`the simulator finds the seeded bug ${mutant.name}`, async (t) => {
    const found = await detectMutant(mutant, readReproduction(mutant));
    assert.ok(found, `no run fails. ${mutant.breaks}`);
    if (!found.isSaved)
      t.diagnostic(
        `NOTE: ${found.text}. To save a new plan: npm run sim:mutants -- --write --only ${mutant.name}`,
      );
  });
}

/** Almost every seed detects this bug at its first checkpoint. */
const COMMON = mutantNamed("checkpoint-position-too-high");

describe("a saved plan", () => {
  const seed = "outdated";
  const plan = planOf(seed);

  it("that no longer detects its bug is replaced by a search", async () => {
    const tuning = { ...plan.tuning, checkpoints: { dirtyRows: 1e9, logBytes: 1e12, intervalMs: 1e12 } };
    const found = await detectMutant(COMMON, {
      seed,
      plan: { tuning, operations: [], faults: [], healAt: 0 },
    });
    assert.equal(found?.isSaved, false);
    assert.match(found.text, /^LOG-7.*no saved plan detects the bug/);
    assert.equal((await detectMutant(COMMON, found.reproduction))?.isSaved, true);
  });

  it("that also fails without its bug is reported", async () => {
    const broken = { seed, plan: { ...plan, operations: undefined as never } };
    await assert.rejects(detectMutant(COMMON, broken), /fails without its seeded bug/);
  });
});

it("a failed batch names a command that repeats the failure", async () => {
  const [problem = ""] = await simulate({ base: "command", minutes: "0.01", mutant: COMMON.name });
  const [, message = "", options = ""] =
    /^seed \S+: (.*)\n {2}to reproduce: npm run sim -- (.*)$/s.exec(problem) ?? [];
  assert.match(message, /^LOG-7/, problem);
  await using repeated = new Child({
    command: process.execPath,
    args: [MAIN, ...options.split(" "), "--trace"],
  });
  const { code, stdout } = await repeated.ended;
  assert.equal(code, 1);
  assert.ok(stdout.includes(`FAILED ${message}`), stdout.slice(-2_000));
});
