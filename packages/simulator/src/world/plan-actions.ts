/** Generates each action in the protocol's action table, together with an invocation that it applies to. */
import { CALL_ACTION_NAMES, callActionInfo, type InvocationAction } from "@holdfast/protocol";

import type { Program } from "../programs/program.ts";
import type { Random } from "../random.ts";

/** The plan operations that this module generates. */
type Drawn =
  | { readonly kind: "submit"; readonly mode: "send"; readonly program: Program; readonly delayMs: number }
  | { readonly kind: InvocationAction; readonly of: number };

/** `move` is excluded because these operations use a single deployment. The model's random histories cover the move record. */
export const DRAWN_ACTIONS: readonly InvocationAction[] = CALL_ACTION_NAMES.filter((name) => name !== "move");

const STEP = { kind: "run", plan: "value", times: 1, ms: 1 } as const;
const SLOW_STEP = { ...STEP, plan: "slow", ms: 4_000 } as const;

/** Adds the actions to one sixth of the runs. */
export function drawActions(random: Random, span: number, add: (at: number, body: Drawn) => number): void {
  if (random.chance(5 / 6)) return;
  for (const kind of DRAWN_ACTIONS) {
    const at = random.below(span);
    const status = random.pick(callActionInfo(kind).appliesTo);
    const body = status === "completed" ? [STEP] : [STEP, SLOW_STEP, STEP];
    const delayMs = status === "scheduled" ? 3_600_000 : 0;
    const of = add(at, {
      kind: "submit",
      mode: "send",
      program: { target: { service: "plain" }, body },
      delayMs,
    });
    if (status === "paused") add(at + 1_500, { kind: "pause", of });
    add(at + 2_000, { kind, of });
  }
}
