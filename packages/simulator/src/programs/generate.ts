/**
 * Generates random programs. Every program completes once the faults stop: no invocation deadlocks or waits indefinitely for
 * an event that might never arrive.
 */

import type { Random } from "../random.ts";
import { ProgramBuilder, handlerContext, type ProgramOptions } from "./program-builder.ts";
import { FRESH_KEY, THING_KEYS, type Program, type Target } from "./program.ts";
import { blockRecipes } from "./recipes-blocks.ts";
import { callRecipes } from "./recipes-calls.ts";
import { leafRecipes } from "./recipes-leaves.ts";

const RECIPES = [...leafRecipes, ...callRecipes, ...blockRecipes];

const DEFAULTS: Required<ProgramOptions> = {
  nodesMax: 60,
  depthMax: 4,
  pauses: true,
  unstable: false,
  stepMsMax: 240_000,
  resultSizeMax: 100_000,
};

/** The fraction of programs that end in a failure, which undoes the preceding steps. */
const FAILING = 0.25;
/** The fraction of programs whose first attempts fail before doing anything. */
const FAILING_FIRST = 0.05;

/**
 * Generates a program. The same generator state and options produce the same program. If the target is a workflow with the
 * key `FRESH_KEY`, the client substitutes its own key.
 */
export function generateProgram(random: Random, options: ProgramOptions = {}, given?: Target): Program {
  const builder = new ProgramBuilder(random, { ...DEFAULTS, ...options }, RECIPES);
  const target = given ?? drawTarget(random);
  const body = builder.body(builder.options.nodesMax, handlerContext(target, 0, 0));
  if (random.chance(FAILING_FIRST))
    body.unshift({ kind: "throw", error: "ordinary", times: random.between(1, 2), first: true });
  if (random.chance(FAILING)) body.push({ kind: "throw", error: "terminal", times: 1 });
  return { target, body };
}

/** Draws a target. It favors workflows, because their main handlers can do nearly everything that other handlers can. */
function drawTarget(random: Random): Target {
  if (random.chance(0.5)) return { service: "flow", key: FRESH_KEY, handler: "run" };
  if (random.chance(0.4)) return { service: "plain" };
  return { service: "thing", key: random.pick(THING_KEYS), handler: random.pick(["go", "pull", "look"]) };
}
