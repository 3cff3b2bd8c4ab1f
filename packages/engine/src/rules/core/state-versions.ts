/**
 * Assigns the versions of object state. A key without entries and lists has version 0, so it needs no row.
 *
 * Invariant: no other version of a key repeats. The partition stores the highest version that any key had when its state was
 * deleted, and a first write starts above it. Growth copies that number to the new partitions.
 */
import type { ObjectRow } from "../../rows.ts";
import type { Tables } from "../../tables/tables.ts";

export function hasObjectState({ state, lists }: Readonly<ObjectRow>): boolean {
  return state.size > 0 || lists !== undefined;
}

/** Call after an entry or a list has changed. */
export function updateStateVersion(tables: Tables, service: string, object: ObjectRow): void {
  const { deletedStateVersion = 0, clearedServices = [] } = tables.meta;
  if (hasObjectState(object) || !tables.hasBehavior("emptyObjectRemoval")) {
    object.stateVersion = (object.stateVersion || deletedStateVersion) + 1;
    return;
  }
  resetStateVersion(tables, object);
  if (!clearedServices.includes(service)) tables.editMeta().clearedServices = [...clearedServices, service];
}

/** Call when the state of an object is deleted. */
export function resetStateVersion(tables: Tables, object: ObjectRow): void {
  if (object.stateVersion > (tables.meta.deletedStateVersion ?? 0))
    tables.editMeta().deletedStateVersion = object.stateVersion;
  object.stateVersion = 0;
}
