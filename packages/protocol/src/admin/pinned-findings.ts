/** Decides which findings of a replay check are harmless for an invocation that finishes on its own deployment. */

import type { ReplayFinding, ReplayFindingCause } from "../wire/replay-check-verdict.ts";

/**
 * True for a cause that concerns only the replay of one journal. The other causes concern something that the versions
 * share, such as handlers, schemas, state and keys, so they also affect new calls.
 */
const CONCERNS_ONLY_REPLAY: Readonly<Record<ReplayFindingCause, boolean>> = {
  inserted: true,
  removed: true,
  moved: true,
  replaced: true,
  "other-arguments": true,
  "other-values": true,
  "other-wait": true,
  "undo-removed": true,
  "no-baseline": true,
  "stored-data": true,
  "left-out": true,
  sdk: true,
  // A verdict does not record whether the rejected value is a step's result, or an input or state that new calls also use.
  schema: false,
  // Nor does it record whether the code would also throw or hang in a new call.
  throws: false,
  hangs: false,
  "other-state": false,
  "event-key": false,
  "handler-gone": false,
  "handler-kind": false,
  "deployment-removed": false,
  unreadable: false,
  unreachable: false,
};

/** Returns false for a cause that only a newer SDK knows. */
export function isAvoidedByPinning({ cause }: ReplayFinding): boolean {
  return Object.hasOwn(CONCERNS_ONLY_REPLAY, cause) && CONCERNS_ONLY_REPLAY[cause];
}
