/**
 * Groups of calls with `debounce` or `singleton`. A group has a row only while one of its calls is in flight. `admission.ts`
 * adds calls to groups.
 */
import type { CallGroupRow, Invocation } from "../../rows.ts";
import { CALL_GROUP_PREFIX, type Tables } from "../../tables/tables.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { startOrQueueForLock } from "./object-locks.ts";

/** Returns the row key of the invocation's group, or undefined if it has no group. */
export function callGroupKey({ target, extras }: Pick<Invocation, "target" | "extras">): string | undefined {
  const { debounceMs = 0, singleton, group = "" } = extras?.queueing ?? {};
  if (debounceMs === 0 && singleton === undefined) return undefined;
  const { service, handler, key, scope = "", limitKey = "" } = target;
  return CALL_GROUP_PREFIX + JSON.stringify([service, handler, key, scope, limitKey, group]);
}

export function editCallGroup(tables: Tables, key: string): CallGroupRow {
  if (tables.groups.get(key) === undefined)
    tables.groups.insert(key, { debounced: "", since: 0, active: "", next: "" });
  return tables.groups.edit(key);
}

export function dropEmptyCallGroup(tables: Tables, key: string, group: CallGroupRow): void {
  if (group.debounced === "") group.since = 0;
  if (group.debounced === "" && group.active === "" && group.next === "" && group.delayed === undefined)
    tables.groups.delete(key);
}

/** Removes a completed invocation from its group, and starts its replacement if there is one. */
export function leaveCallGroup(context: ApplyContext, row: Invocation): void {
  const key = callGroupKey(row);
  if (key === undefined || context.tables.groups.get(key) === undefined) return;
  const group = context.tables.groups.edit(key);
  if (group.debounced === row.id) group.debounced = "";
  if (group.delayed === row.id) delete group.delayed;
  if (group.next === row.id) group.next = "";
  const wasActive = group.active === row.id;
  if (wasActive) [group.active, group.next] = [group.next, ""];
  dropEmptyCallGroup(context.tables, key, group);
  if (wasActive && group.active !== "")
    startOrQueueForLock(context, context.tables.invocations.edit(group.active));
}
