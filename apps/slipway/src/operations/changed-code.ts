import type { Core } from "./core.ts";

type Invocation = NonNullable<ReturnType<Core["engine"]["engine"]["tables"]["invocations"]["get"]>>;

/** Code of an attempt whose handler does something else than its journal says. */
const JOURNAL_MISMATCH = "journal-mismatch";

/**
 * After an update of Slipway, a workflow may find a journal that its code does not understand any more. Then it begins again, from its
 * input. Nothing is done twice that must not be: finished builds are known from their rows, and everything else looks first whether it
 * has been done.
 *
 * Call this with every invocation whose attempt has failed. Returns whether it was begun again.
 */
export async function beginAgainAfterUpdate(core: Core, invocationId: string): Promise<boolean> {
  const { engine } = core.engine;
  const failed = engine.tables.invocations.get(invocationId);
  if (failed?.lastFailure?.code !== JOURNAL_MISMATCH || failed.result !== undefined) return false;
  // Who waits for it would take its end for a failure, so the outermost one begins again, with all that it called.
  const { id, target } = outermost(core, failed);
  await engine.propose({ kind: "kill", id });
  const newId = engine.invocationIdFor({ ...target, idempotencyKey: undefined, isRun: false });
  const restart = { kind: "restart", id, newId, fromCommand: 0, deployment: undefined } as const;
  const outcome = await engine.propose(restart);
  if (!outcome.ok) throw new Error(`${target.service} ${target.key} cannot begin again: ${outcome.code}`);
  await core.database.change(async (change) => {
    for (const table of ["deployment", "request"] as const)
      await change.updateTable(table).set({ invocationId: newId }).where("invocationId", "=", id).execute();
  });
  return true;
}

function outermost(core: Core, invocation: Readonly<Invocation>): Readonly<Invocation> {
  const { source } = invocation;
  const caller =
    source.kind === "invocation" ? core.engine.engine.tables.invocations.get(source.id) : undefined;
  return caller === undefined || caller.result !== undefined ? invocation : outermost(core, caller);
}
