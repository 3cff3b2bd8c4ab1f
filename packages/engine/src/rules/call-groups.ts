/**
 * Groups of calls with `debounce` or `singleton`. A group has a row only while one of its calls is in flight. `admission.ts`
 * adds calls to groups.
 */
import type { GroupRow, Invocation } from "../rows.ts";
import { GROUPS, type Tables } from "../tables/tables.ts";
import type { Fold } from "./fold.ts";
import { startOrQueue } from "./locks.ts";

/** Returns the row key of the invocation's group, or undefined if it has no group. */
export function groupKeyOf({ target, extras }: Pick<Invocation, "target" | "extras">): string | undefined {
  const { debounceMs = 0, singleton, group = "" } = extras?.queueing ?? {};
  if (debounceMs === 0 && singleton === undefined) return undefined;
  const { service, handler, key, scope = "", limitKey = "" } = target;
  return GROUPS + JSON.stringify([service, handler, key, scope, limitKey, group]);
}

export function editGroup(tables: Tables, key: string): GroupRow {
  if (tables.groups.get(key) === undefined)
    tables.groups.insert(key, { debounced: "", since: 0, active: "", next: "" });
  return tables.groups.edit(key);
}

export function dropEmptyGroup(tables: Tables, key: string, group: GroupRow): void {
  if (group.debounced === "") group.since = 0;
  if (group.debounced === "" && group.active === "" && group.next === "" && group.delayed === undefined)
    tables.groups.delete(key);
}

/** Removes a completed invocation from its group, and starts its replacement if there is one. */
export function leaveGroup(fold: Fold, row: Invocation): void {
  const key = groupKeyOf(row);
  if (key === undefined || fold.tables.groups.get(key) === undefined) return;
  const group = fold.tables.groups.edit(key);
  if (group.debounced === row.id) group.debounced = "";
  if (group.delayed === row.id) delete group.delayed;
  if (group.next === row.id) group.next = "";
  const wasActive = group.active === row.id;
  if (wasActive) [group.active, group.next] = [group.next, ""];
  dropEmptyGroup(fold.tables, key, group);
  if (wasActive && group.active !== "") startOrQueue(fold, fold.tables.invocations.edit(group.active));
}
