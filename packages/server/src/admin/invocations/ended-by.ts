/** Distinguishes cancelled and killed invocations from failed ones. All of them have the result "failure". */

import { endedByRequest, isUnreached, hasTimedOut, type Invocation, type Tables } from "@holdfast/engine";
import { engineStopOf, type InvocationSummary, type JournalEntryInfo } from "@holdfast/protocol";

/** The status of a cancellation and of a kill. A cancelled handler that ends with another status has failed on its own. */
const CONFLICT = 409;

export function endedBy(row: Readonly<Invocation>): Pick<InvocationSummary, "endedBy"> {
  if (row.result?.kind !== "failure" || row.result.failure.code !== CONFLICT || hasTimedOut(row)) return {};
  if (engineStopOf(row.result.failure) === "killed") return { endedBy: "kill" };
  // A handler that ran without receiving a cancellation has thrown an error of its own, or that of a callee.
  return row.cancelledInAttempt > 0 || (isUnreached(row) && endedByRequest(row)) ? { endedBy: "cancel" } : {};
}

/** Marks the calls whose callees were cancelled or killed. `journal` must start at the first entry. */
export function withCalleeEndings(
  tables: Tables,
  journal: readonly JournalEntryInfo[],
): readonly JournalEntryInfo[] {
  return journal.map((entry) => {
    const { invocationId, completedBy = -1 } = entry;
    if (invocationId === undefined || journal[completedBy]?.failure === undefined) return entry;
    const callee = tables.invocations.get(invocationId);
    return callee === undefined ? entry : { ...entry, ...endedBy(callee) };
  });
}
