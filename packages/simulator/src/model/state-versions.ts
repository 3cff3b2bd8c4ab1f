/** Models state versions (docs/reference/admin-api.md). Empty state has version 0, and no other version of a key repeats. */

import { splitObjectRowKey } from "@holdfast/engine";

import type { ModelObject, ModelState } from "./model-state.ts";

export function countStateChange(state: ModelState, object: ModelObject): void {
  if (state.settings.edition >= 9 && isEmpty(object)) markCleared(state, object);
  else object.version = 1 + (object.version === 0 ? state.deletedStateVersion : object.version);
}

export function retireVersion(state: ModelState, object: ModelObject): void {
  state.deletedStateVersion = Math.max(state.deletedStateVersion, object.version);
  object.version = 0;
}

export function dropEmptyObjects(state: ModelState, rowKeys: readonly string[]): void {
  const objects = rowKeys.map((key) => state.object(splitObjectRowKey(key)));
  for (const object of objects.filter(isEmpty)) if (object.version > 0) markCleared(state, object);
}

function markCleared(state: ModelState, object: ModelObject): void {
  retireVersion(state, object);
  state.clearedServices.add(object.address.service);
}

function isEmpty({ state, lists }: ModelObject): boolean {
  return state.size + lists.size === 0;
}
