/**
 * Makes programs call `ctx.since` before their nodes. The code of these programs never changes, so the result must be true,
 * regardless of which journal entries a crash loses. Programs that do change are in `changes/`.
 */

import type { Node, Program } from "../programs/program.ts";
import type { Random } from "../random.ts";
import type { Plan } from "./plan.ts";

/** The number of distinct change names. It is large enough that most names are used once and some are repeated. */
const NAMES = 20;

export function withSince(random: Random, plan: Plan): Plan {
  const asking = (body: readonly Node[]): readonly Node[] =>
    body.map((node) => (random.chance(0.5) ? { ...node, asks: `change ${random.below(NAMES)}` } : node));
  const put = (name: string, value: unknown): unknown => {
    if (name === "branches") return (value as ReadonlyArray<readonly Node[]>).map(asking);
    return name === "body" ? asking(value as readonly Node[]) : value;
  };
  // After a crash, the result can be false on another deployment, because that deployment may have other code.
  const oneDeployment = plan.operations.filter((each) => each.kind !== "register" || each.version === 1);
  const operations = oneDeployment.map((operation) =>
    // An idempotency key is bound to one request, so its program must not change.
    operation.kind === "submit" && operation.idempotencyKey === undefined
      ? { ...operation, program: JSON.parse(JSON.stringify(operation.program), put) as Program }
      : operation,
  );
  return { ...plan, operations, tuning: { ...plan.tuning, takesPassed: true } };
}
