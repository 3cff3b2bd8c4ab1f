/** Runs generated programs on the real engine and compares their outcomes with the predicted ones. */

import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { createRandom } from "../random.ts";
import { World } from "../testing/programs-world.ts";
import { expectedOutcome, isExpected, withoutStepNotes } from "./expected-outcome.ts";
import { generateProgram } from "./generate.ts";
import type { ProgramOptions } from "./program-builder.ts";
import type { Program } from "./program.ts";

const BATCHES = 4;
const PROGRAMS_PER_BATCH = 25;
const CRASHING_BATCHES = 4;
const CRASHES = 8;
/** The maximum number of clock alarms between two crashes. */
const ALARMS_MAX = 25;

type Submitted = { readonly program: Program; readonly id: string };

/** Submits programs that run concurrently on the same few objects. */
async function submitBatch(world: World, seed: string, options?: ProgramOptions): Promise<Submitted[]> {
  const submitted: Submitted[] = [];
  for (let index = 0; index < PROGRAMS_PER_BATCH; index++) {
    const program = generateProgram(createRandom(seed).fork(String(index)), options);
    submitted.push({ program, id: await world.submit(program) });
  }
  return submitted;
}

function checkBatch(world: World, seed: string, submitted: readonly Submitted[]): void {
  for (const [index, { program, id }] of submitted.entries()) {
    const expected = expectedOutcome(program);
    const outcome = world.outcome(id);
    assert.ok(
      expected === undefined || isExpected(expected, withoutStepNotes(program, outcome)),
      `${seed}, program ${index}: ${JSON.stringify(outcome)}\ninstead of ${show(expected)}\n${JSON.stringify(program)}`,
    );
  }
  assert.deepEqual(world.violations, []);
}

function show(pattern: unknown): string {
  return JSON.stringify(pattern, (_key, value: unknown) => (typeof value === "symbol" ? "*" : value));
}

describe("generated programs on the real engine", () => {
  it("complete as expected", async () => {
    for (let batch = 0; batch < BATCHES; batch++) {
      const world = await World.open(batch % 2 === 0 ? 1 : 2);
      const seed = `whole ${batch}`;
      const submitted = await submitBatch(world, seed, { unstable: true });
      await world.runToEnd();
      checkBatch(world, seed, submitted);
      await world.close();
    }
  });

  it("complete as expected across repeated engine crashes and version changes", async () => {
    for (let batch = 0; batch < CRASHING_BATCHES; batch++) {
      const seed = `crashing ${batch}`;
      const random = createRandom(seed);
      const world = await World.open(1);
      const submitted = await submitBatch(world, seed, { nodesMax: 25 });
      for (let crash = 0; crash < CRASHES; crash++) {
        await world.step(random.below(ALARMS_MAX));
        await world.crash(random.chance(0.5) ? 1 : 2);
      }
      await world.runToEnd();
      checkBatch(world, seed, submitted);
      await world.close();
    }
  });

  it("complete as expected when a losing branch is waiting for the id of a callee", async () => {
    const world = await World.open();
    const inner: Program = { target: { service: "plain" }, body: [{ kind: "sleep", ms: 50, named: false }] };
    const call = { kind: "call", program: inner, headers: false, askId: true, cancel: false } as const;
    const program: Program = {
      target: { service: "plain" },
      body: [{ kind: "branches", join: "race", branches: [[{ kind: "read", what: "log" }], [call]] }],
    };
    const id = await world.submit(program);
    await world.runToEnd();
    assert.deepEqual(world.outcome(id), { value: [["logged"]] });
    await world.close();
  });
});
