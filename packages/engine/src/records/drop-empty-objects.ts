/** Removes the rows that editions before the ninth kept for objects without state. */
import type { ApplyOutcome } from "../effect.ts";
import type { DropEmptyObjectsRecord } from "../log-record.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { hasObjectState, updateStateVersion } from "../rules/core/state-versions.ts";
import { dropEmptyObject } from "../rules/dispatch/object-locks.ts";
import { splitObjectRowKey } from "../tables/tables.ts";

/** A row that is in use only loses its version, and is removed when that use ends. */
export function applyDropEmptyObjects(
  { tables }: ApplyContext,
  { keys, isLast }: DropEmptyObjectsRecord,
): ApplyOutcome {
  for (const key of keys) {
    const known = tables.objects.get(key);
    if (known === undefined || hasObjectState(known)) continue;
    const object = tables.objects.edit(key);
    if (object.stateVersion > 0) updateStateVersion(tables, splitObjectRowKey(key).service, object);
    dropEmptyObject(tables, key, object);
  }
  if (isLast) delete tables.editMeta().mayHaveEmptyObjects;
  return { ok: true };
}
