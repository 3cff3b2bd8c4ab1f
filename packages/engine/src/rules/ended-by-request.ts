/** Distinguishes cancels and kills from other failures. */
import type { Invocation } from "../rows.ts";

/** The failure code of cancels and kills. */
const CONFLICT = 409;

/** Returns true if the invocation failed because it or a callee was cancelled, killed, superseded or dropped. */
export function endedByRequest({ result, cancelledInAttempt }: Readonly<Invocation>): boolean {
  if (result?.kind !== "failure") return false;
  const { code, message } = result.failure;
  // Handlers often wrap the message in their own text.
  if (cancelledInAttempt > 0 && (code === CONFLICT || /cancel/i.test(message))) return true;
  return code === CONFLICT && /^(?:cancell?ed|killed)$|^Superseded by |^Dropped: /i.test(message);
}
