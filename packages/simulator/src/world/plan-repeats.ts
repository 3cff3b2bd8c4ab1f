/**
 * Generates repeated work: a key that is reused after it is released, and operators who make several attempts to repair a
 * failure.
 */
import type { Program } from "../programs/program.ts";
import type { Random } from "../random.ts";

/** The plan operations that this module generates. */
type RepeatOperation =
  | { readonly kind: "submit"; readonly mode: "send"; readonly program: Program; readonly delayMs: number }
  | { readonly kind: "again"; readonly of: number }
  | {
      readonly kind: "purge" | "cancel" | "kill" | "restart";
      readonly of: number;
      readonly how?: "from the failed step";
    }
  | { readonly kind: "restart-failed"; readonly fromFailed: true };

type Add = (at: number, body: RepeatOperation) => number;

const STEP = { kind: "run", plan: "value", times: 1, ms: 1 } as const;
const PLAIN = { service: "plain" } as const;

/** Adds the repeated work to one third of the runs. */
export function drawRepeats(random: Random, span: number, add: Add): void {
  if (random.chance(2 / 3)) return;
  const at = random.below(span);
  const send = (program: Program, delayMs = 0): number =>
    add(at, { kind: "submit", mode: "send", program, delayMs });
  // A purge releases the key, just as the end of its retention does.
  const monthly = send({ target: { service: "flow", key: "monthly", handler: "run" }, body: [STEP] });
  add(at + 2_000, { kind: "purge", of: monthly });
  add(at + 3_000, { kind: "again", of: monthly });
  const failing = { ...STEP, plan: random.pick(["exhausted", "terminal"] as const), times: 2 };
  const call = (body: Program["body"]): Program["body"][number] => ({
    kind: "call",
    program: { target: PLAIN, body },
    headers: false,
    askId: false,
    cancel: false,
  });
  const slow = { ...STEP, plan: "slow", ms: 1_500 } as const;
  const beside = random.pick([[failing], [call([STEP, failing])]]);
  const first = random.pick([STEP, { ...STEP, undo: "done" } as const]);
  const payments = send({
    target: PLAIN,
    body: [first, { kind: "branches", join: "all", branches: [[STEP], beside, [call([STEP])], [slow]] }],
  });
  add(at + 1_000, { kind: "cancel", of: send({ target: PLAIN, body: [STEP] }, 3_600_000) });
  for (let turn = 1; turn <= 4; turn++) {
    const action = random.pick<RepeatOperation>([
      { kind: "restart", of: payments, how: "from the failed step" },
      { kind: "restart", of: payments },
      { kind: "restart-failed", fromFailed: true },
      { kind: "kill", of: payments },
    ]);
    add(at + 2_000 * turn + random.below(1_000), action);
  }
}
