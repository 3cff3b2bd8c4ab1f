import type { Core } from "./core.ts";

type Invocation = NonNullable<ReturnType<Core["engine"]["engine"]["tables"]["invocations"]["get"]>>;

/** Code of an attempt whose handler does something else than its journal says. */
const JOURNAL_MISMATCH = "journal-mismatch";

/**
 * After an update of Slipway, a workflow may find a journal that its code does not understand any more. Then it begins again, from its
 * input. Nothing is done twice that must not be: finished builds are known from their rows, and everything else looks first whether it
 * has been done.
 *
 * The engine does not retry such an invocation, so this searches for them. Calls must not overlap.
 */
export async function restartIncompatible(core: Core): Promise<void> {
  const ids: string[] = [];
  for (const [id, { lastFailure, result }] of core.engine.engine.tables.invocations.all())
    if (lastFailure?.code === JOURNAL_MISMATCH && result === undefined) ids.push(id);
  for (const id of ids) await restart(core, id);
}

async function restart(core: Core, invocationId: string): Promise<void> {
  const { engine } = core.engine;
  const failed = engine.tables.invocations.get(invocationId);
  if (failed === undefined || failed.result !== undefined) return; // Killed with its caller.
  // Who waits for it would take its end for a failure, so the outermost one begins again, with all that it called.
  const { id, target } = outermost(core, failed);
  await engine.propose({ kind: "kill", id });
  const newId = engine.invocationIdFor({ ...target, idempotencyKey: undefined, isRun: false });
  const record = { kind: "restart", id, newId, fromCommand: 0, deployment: undefined } as const;
  const outcome = await engine.propose(record);
  if (!outcome.ok) throw new Error(`${target.service} ${target.key} cannot begin again: ${outcome.code}`);
  await core.database.change(async (change) => {
    for (const table of ["deployment", "request"] as const)
      await change.updateTable(table).set({ invocationId: newId }).where("invocationId", "=", id).execute();
  });
}

function outermost(core: Core, invocation: Readonly<Invocation>): Readonly<Invocation> {
  const { source } = invocation;
  const caller =
    source.kind === "invocation" ? core.engine.engine.tables.invocations.get(source.id) : undefined;
  return caller === undefined || caller.result !== undefined ? invocation : outermost(core, caller);
}
