import type { InvocationSummary } from "@holdfast/server";

import type { Core } from "./core.ts";

/** Code of an attempt whose handler does something else than its journal says. */
const JOURNAL_MISMATCH = "journal-mismatch";
/** The statuses of an open invocation that has had an attempt. */
const STARTED = ["ready", "running", "backing-off", "suspended", "paused"] as const;

/**
 * After an update of Slipway, a workflow may find a journal that its code does not understand any more. Then it begins again, from its
 * input. Nothing is done twice that must not be: finished builds are known from their rows, and everything else looks first whether it
 * has been done.
 *
 * The engine does not retry such an invocation, so this searches for them. Calls must not overlap.
 */
export async function restartIncompatible(core: Core): Promise<void> {
  const ids: string[] = [];
  for await (const { id, lastFailure } of core.engine.list({ status: STARTED }))
    if (lastFailure?.errorCode === JOURNAL_MISMATCH) ids.push(id);
  for (const id of ids) await restart(core, id);
}

async function restart(core: Core, invocationId: string): Promise<void> {
  const failed = core.engine.describe(invocationId);
  if (failed === undefined || failed.result !== undefined) return; // Killed with its caller.
  // A caller would see the kill as a failure, so the outermost invocation restarts, with everything that it has called.
  const { id } = outermost(core, failed);
  const handle = core.engine.handle(id);
  await handle.act("kill");
  const { newInvocationId: newId } = await handle.act("restart");
  if (newId === undefined) throw new Error(`The restart of ${id} has not started an invocation`);
  await core.database.change(async (change) => {
    for (const table of ["deployment", "request"] as const)
      await change.updateTable(table).set({ invocationId: newId }).where("invocationId", "=", id).execute();
  });
}

function outermost(core: Core, invocation: InvocationSummary): InvocationSummary {
  const { invokedBy } = invocation;
  const caller = invokedBy?.kind === "invocation" ? core.engine.describe(invokedBy.id) : undefined;
  return caller === undefined || caller.result !== undefined ? invocation : outermost(core, caller);
}
