/** Tells a cancel or a kill from a failure. */
import type { Invocation } from "../rows.ts";

/** Code of the failures of cancels and kills. */
const CONFLICT = 409;

/** True if it has ended with the failure of a cancel, a kill, a debounce or a singleton: its own, or that of a callee. */
export function endedByRequest({ result, cancelledInAttempt }: Readonly<Invocation>): boolean {
  if (result?.kind !== "failure") return false;
  const { code, message } = result.failure;
  // Handlers often add to the message.
  if (cancelledInAttempt > 0 && (code === CONFLICT || /cancel/i.test(message))) return true;
  return code === CONFLICT && /^(?:cancell?ed|killed)$|^Superseded by |^Dropped: /i.test(message);
}
