/** Adds call trees that fail or are cancelled, with strict handlers, cleanup, races, and callees that need the root's key. */

import type { CallNode, Node, Program, Target } from "../programs/program.ts";
import type { Random } from "../random.ts";
import { withGrowth, withPartitions } from "./partitions/partition-plan.ts";
import type { OperationBody, Plan } from "./plan.ts";

const PLAIN: Target = { service: "plain" };
const STEP = { kind: "run", plan: "value", times: 1, ms: 1 } as const;

type Tree = { readonly random: Random; readonly root: string };

export function withCallees(random: Random, plan: Plan): Plan {
  const operations = [...plan.operations];
  let id = Math.max(...operations.map((operation) => operation.id));
  const add = (at: number, body: OperationBody): number => {
    operations.push({ id: ++id, at, ...body });
    return id;
  };
  for (let count = random.between(3, 6); count > 0; count--) {
    const at = Math.floor(plan.healAt * 0.2) + random.below(plan.healAt * 0.5);
    const root = `tree-${count}`;
    const program = drawProgram({ random, root }, root, 2);
    const of = add(at, { kind: "submit", mode: "send", delayMs: 0, program });
    for (const kind of ["cancel", "cancel", "abandon-calls"] as const)
      if (random.chance(0.35)) add(at + random.below(random.pick([100, 3_000])), { kind, of });
  }
  return { ...plan, operations: operations.sort((a, b) => a.at - b.at || a.id - b.id) };
}

/** The outcomes of the trees are not predictable, because they depend on when a cancellation arrives. */
export function withRemoteCallees(random: Random, base: Plan): Plan {
  const plan = withCallees(random.fork("trees"), random.pick([withPartitions, withGrowth])(random, base));
  const { partitions } = plan.tuning;
  if (partitions === undefined) return plan;
  return { ...plan, tuning: { ...plan.tuning, partitions: { ...partitions, isPredictable: false } } };
}

function drawProgram(tree: Tree, key: string, depth: number): Program {
  const { random, root } = tree;
  const handler = random.pick(["go", "strict"] as const);
  const target: Target = key !== root && random.chance(0.3) ? PLAIN : { service: "thing", key, handler };
  const cleanup = (node: Node): Node[] => [
    target !== PLAIN && handler === "strict" ? { kind: "cleanup", body: [node] } : node,
  ];
  if (depth === 0) {
    const report = call({ target: { service: "thing", key: root, handler: "go" }, body: [] });
    const rescue = cleanup(random.pick([report, STEP, sleep(2_000)]));
    return { target, body: [{ kind: "try", body: [sleep(random.pick([50, 5_000]))], rescue }] };
  }
  const branches = Array.from({ length: random.between(1, 3) }, (_, at) => [
    drawWait(tree, `${key}.${at}`, depth),
  ]);
  if (random.chance(0.6))
    branches.push([sleep(random.pick([1, 300])), { kind: "throw", error: "terminal", times: 1 }]);
  const work: Node = { kind: "branches", join: "all", branches };
  const always = cleanup(call({ target: PLAIN, body: [sleep(500)] }));
  return {
    target,
    body: [{ ...STEP, undo: "done" }, random.chance(0.5) ? work : { kind: "try", body: [work], always }],
  };
}

function drawWait(tree: Tree, key: string, depth: number): Node {
  const { random, root } = tree;
  if (random.chance(0.25)) return { ...call({ target: PLAIN, body: [sleep(5_000)] }), idempotencyKey: root };
  const program = drawProgram(tree, key, random.below(depth));
  if (random.chance(0.7)) return call(program);
  return { kind: "recorded-race", program, ms: random.pick([20, 400]), stepMs: random.pick([100, 1_000]) };
}

function call(program: Program): CallNode {
  return { kind: "call", program, headers: false, askId: false, cancel: false };
}

function sleep(ms: number): Node {
  return { kind: "sleep", ms, named: false };
}
