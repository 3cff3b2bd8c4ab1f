/**
 * Records the result of applying a schema to a value. The result is stored as a notification, not a command, and gets the
 * same extra journal capacity as an undo step.
 */

import { MessageType, SCHEMA_SIGNAL_INDEX, type ProposeSchemaNoteMessage } from "@holdfast/protocol";

import { remainingCapacity } from "./journal-limits.ts";
import { notify } from "./lifecycle.ts";
import { Unacceptable, type ModelInvocation, type ModelState } from "./model-state.ts";

export function recordSchemaResult(
  state: ModelState,
  invocation: ModelInvocation,
  { note, result }: ProposeSchemaNoteMessage,
): void {
  const undo = { type: MessageType.Run, completionId: 1, role: "undo" } as const;
  const { entries, bytes } = remainingCapacity(state, invocation, { next: undo, hasMargin: true });
  if (entries <= 0 || bytes <= 0) throw new Unacceptable("journal-too-long", true);
  notify(
    state,
    invocation,
    { type: MessageType.Signal, index: SCHEMA_SIGNAL_INDEX, note, result },
    "handler",
  );
}
