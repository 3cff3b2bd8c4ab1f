import type { InvocationSummary } from "@holdfast/server";

import type { OperationDeps } from "./dependencies.ts";

/** The error code of an attempt whose handler diverges from its journal. */
const JOURNAL_MISMATCH = "journal-mismatch";
/** The statuses of an in-flight invocation that has been attempted at least once. */
const STARTED = ["ready", "running", "backing-off", "suspended", "paused"] as const;

/**
 * Finds the workflows whose journals became incompatible with the code after a Slipway upgrade, and restarts them from the
 * beginning with their original input. The engine does not retry such invocations itself.
 *
 * A restart repeats no side effects: finished builds are recorded in the database, and every other step first checks whether
 * it has already been done. This function must not be called concurrently.
 */
export async function restartIncompatible(deps: OperationDeps): Promise<void> {
  const ids: string[] = [];
  for await (const { id, lastFailure } of deps.engine.list({ status: STARTED }))
    if (lastFailure?.errorCode === JOURNAL_MISMATCH) ids.push(id);
  for (const id of ids) await restart(deps, id);
}

async function restart(deps: OperationDeps, invocationId: string): Promise<void> {
  const failed = deps.engine.describe(invocationId);
  if (failed === undefined || failed.result !== undefined) return; // An earlier restart killed it along with its caller.
  // Killing only this invocation would make its caller fail. Instead, kill and restart the outermost caller, which also
  // restarts everything that it called.
  const { id } = outermost(deps, failed);
  const handle = deps.engine.handle(id);
  await handle.act("kill");
  const { newInvocationId: newId } = await handle.act("restart");
  if (newId === undefined) throw new Error(`Restarting ${id} did not create a new invocation`);
  await deps.database.change(async (change) => {
    for (const table of ["deployment", "request"] as const)
      await change.updateTable(table).set({ invocationId: newId }).where("invocationId", "=", id).execute();
  });
}

function outermost(deps: OperationDeps, invocation: InvocationSummary): InvocationSummary {
  const { invokedBy } = invocation;
  const caller = invokedBy?.kind === "invocation" ? deps.engine.describe(invokedBy.id) : undefined;
  return caller === undefined || caller.result !== undefined ? invocation : outermost(deps, caller);
}
