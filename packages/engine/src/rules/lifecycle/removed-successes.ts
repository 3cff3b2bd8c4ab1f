/**
 * Records how recent the removed calls of objects and workflows are, so that a repair knows whether the retained calls of a key
 * are complete. The time is stored for each service, because a time for each key would keep a row for every key indefinitely.
 */
import type { Invocation } from "../../rows.ts";
import type { Tables } from "../../tables/tables.ts";
import type { ApplyContext } from "../core/apply-context.ts";

/** Returns false only if every successful call that held a key of the service, and completed at `time` or later, is retained. */
export function mayHaveRemovedSuccessSince({ meta }: Tables, service: string, time: number): boolean {
  return (meta.removedSuccesses?.get(service) ?? -1) >= time;
}

/** Call when a completed invocation is removed. `row` can be an outline. */
export function recordRemovedSuccess(tables: Tables, row: Readonly<Invocation>): void {
  const { target, result, source, completedAt } = row;
  if (target.kind !== "exclusive" && target.kind !== "run") return;
  if (result?.kind === "failure" || source.kind === "failure") return;
  if (tables.hasBehavior("removedSuccesses")) advance(tables, target.service, completedAt);
}

/** Earlier editions did not record their removals. Assumes that they have removed everything whose retention has ended. */
export function assumeEarlierRemovals({ tables, at }: ApplyContext): void {
  for (const [service, { handlers }] of tables.services)
    for (const [handler, { kind }] of handlers) {
      if (kind !== "exclusive" && kind !== "run") continue;
      const settings = tables.handlerSettings(undefined, service, handler);
      const keptMs =
        kind === "run"
          ? settings.workflowRetentionMs
          : Math.min(settings.journalRetentionMs, settings.idempotencyRetentionMs);
      if (keptMs <= at) advance(tables, service, Math.ceil(at - keptMs));
    }
}

function advance(tables: Tables, service: string, time: number): void {
  if (mayHaveRemovedSuccessSince(tables, service, time)) return;
  (tables.editMeta().removedSuccesses ??= new Map()).set(service, time);
}
