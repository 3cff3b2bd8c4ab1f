/** Prevents an operator from giving one of the SDK's own steps a result of another type. */

import { HoldfastError, isEncrypted, MessageType, type StepRole } from "@holdfast/protocol";

import type { Step } from "./journal-step.ts";

type FixedResult = { readonly type: string; readonly purpose: string; readonly fix: string };

const TICKET: FixedResult = {
  type: "string",
  purpose: "issues a transaction's ticket",
  fix: "Set the result of the transaction's own step",
};

const FIXED_RESULTS: Partial<Record<StepRole, FixedResult>> = {
  clock: { type: "number", purpose: "reads the clock", fix: "Use whole milliseconds since the Unix epoch" },
  ticket: TICKET,
  "undo-ticket": TICKET,
};

/** Throws if `value` has the wrong type for the step. The SDK checks the values that only its codec can read. */
export function checkStepResultType(
  step: Step,
  value: Uint8Array,
  action: "restart" | "complete-step",
): void {
  const { command, index } = step;
  // `step.role` can come from the name, but a user's step in a Restate SDK may also be named `now`.
  const fixed = command.type === MessageType.Run ? FIXED_RESULTS[command.role ?? "step"] : undefined;
  if (fixed === undefined || isEncrypted(value)) return;
  // The old result shows how a custom codec wraps the value. Without one, any object or array may be such a wrapper.
  const encodedType = step.value === undefined ? "object" : jsonTypeOf(step.value);
  const type = jsonTypeOf(value);
  if (type === fixed.type || type === encodedType) return;
  const rerun =
    action === "restart"
      ? `restart with --from ${index - 1}, which repeats this command and all later steps`
      : "resume the invocation to run the command again";
  const encryption =
    step.value !== undefined && isEncrypted(step.value) ? ", encrypted with the handler's codec" : "";
  throw new HoldfastError(
    "request-invalid",
    {
      reason: `command ${index} ${fixed.purpose}, so its result must be a ${fixed.type}${encryption}. ${fixed.fix}, or ${rerun}`,
    },
    { hint: "Nothing was changed." },
  );
}

function jsonTypeOf(bytes: Uint8Array): string {
  try {
    const value: unknown = JSON.parse(new TextDecoder().decode(bytes));
    return value === null ? "null" : typeof value;
  } catch {
    return "binary";
  }
}
