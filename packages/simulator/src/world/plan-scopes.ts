/**
 * Adds scopes and limits to a plan that has already been generated, so that plans without them stay unchanged. The resulting
 * plan has low limits, many concurrent calls, and an operator who changes the limits.
 */

import type { FlowControl } from "@holdfast/protocol";

import type { CallNode, Node, Program, SendNode } from "../programs/program.ts";
import type { Random } from "../random.ts";
import type { Operation, OperationBody, Plan } from "./plan.ts";

const LIMIT_KEYS = [undefined, undefined, "a", "a/x", "b"] as const;
const PATTERNS = ["s", "s", "*", "s/a", "s/*", "s/a/*"] as const;
/** The concurrency limits to draw from. 0 removes the limit. */
const CONCURRENCIES = [0, 1, 1, 2, 3] as const;

type Submit = Operation & { readonly kind: "submit" };

export function withScopes(random: Random, plan: Plan): Plan {
  if (random.chance(0.5)) return plan;
  const scoped = plan.operations.map((operation) =>
    operation.kind === "submit" && random.chance(0.9) ? within(random, operation) : operation,
  );
  const add = (at: number, body: OperationBody): void => {
    scoped.push({ id: scoped.length, at, ...body });
  };
  if (random.chance(0.8))
    add(0, { kind: "limit", pattern: random.pick(["s", "*"]), concurrency: random.pick([1, 1, 2]) });
  const submissions = scoped.filter((operation): operation is Submit => operation.kind === "submit");
  const crowded = submissions.filter(isCrowded);
  for (let crowd = crowded.length === 0 ? 0 : random.between(2, 5); crowd > 0; crowd--)
    drawCrowd(random, random.pick(crowded), add);
  for (let change = random.below(6); change > 0; change--) {
    const at = random.chance(0.5)
      ? random.pick(submissions).at + random.below(1_000)
      : random.below(plan.healAt);
    add(at, { kind: "limit", pattern: random.pick(PATTERNS), concurrency: random.pick(CONCURRENCIES) });
  }
  return { ...plan, operations: scoped.sort((a, b) => a.at - b.at || a.id - b.id) };
}

/** Returns true if several copies of this submission can run concurrently within a scope. */
function isCrowded({ scope, idempotencyKey, program }: Submit): boolean {
  const { target } = program;
  const isShared = target.service === "plain" || target.handler === "look";
  return scope !== undefined && idempotencyKey === undefined && isShared;
}

/**
 * Puts a submission in a scope. Workflows stay unscoped, because the requests that their handlers make address the unscoped
 * workflow.
 */
function within(random: Random, submit: Submit): Submit {
  const { program, idempotencyKey } = submit;
  const flow = program.target.service === "flow" ? {} : drawFlow(random);
  // An idempotency key is bound to one request, so its program must not change.
  if (idempotencyKey !== undefined) return { ...submit, ...flow };
  return { ...submit, ...flow, program: withScopedCalls(random, program) };
}

function drawFlow(random: Random): FlowControl {
  const limitKey = random.pick(LIMIT_KEYS);
  return { scope: random.chance(0.9) ? "s" : "t", ...(limitKey === undefined ? {} : { limitKey }) };
}

/** Puts half of a program's calls and sends in a scope too. This is often the scope in which the caller already holds a slot. */
function withScopedCalls(random: Random, program: Program): Program {
  const put = (_name: string, value: unknown): unknown =>
    isScopable(value) && random.chance(0.5) ? { ...value, ...drawFlow(random) } : value;
  return JSON.parse(JSON.stringify(program), put) as Program;
}

function isScopable(value: unknown): value is CallNode | SendNode {
  const node = value as Node | null;
  if (typeof node !== "object" || (node?.kind !== "call" && node?.kind !== "send")) return false;
  const isNamed = node.kind === "call" ? node.idempotencyKey !== undefined : node.id !== undefined;
  return !isNamed && node.program.target.service !== "flow";
}

/**
 * Adds several nearly simultaneous repeats of a submission. Shortly afterward, an operator might cancel or kill one of the
 * invocations, or change the limit.
 */
function drawCrowd(
  random: Random,
  { id: of, at }: Operation,
  add: (at: number, body: OperationBody) => void,
): void {
  const width = random.pick([1, 50, 2_000]);
  for (let count = random.between(3, 8); count > 0; count--)
    add(at + 1 + random.below(width), { kind: "again", of });
  if (random.chance(0.5))
    add(at + width + random.below(50), { kind: random.pick(["cancel", "kill"] as const), of });
  if (random.chance(0.5))
    add(at + width + random.below(random.pick([10, 1_000])), {
      kind: "limit",
      pattern: "s",
      concurrency: random.pick([0, 3]),
    });
}
