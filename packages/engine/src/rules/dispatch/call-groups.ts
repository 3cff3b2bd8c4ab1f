/**
 * Groups of calls with `debounce` or `singleton`. `admission.ts` adds calls to groups.
 *
 * A group has a row while one of its calls is in flight, or *watches* for replacements. A failed call watches until it is
 * removed, so that a repair can tell whether a newer call has replaced it, even if that call is no longer retained.
 */

import { must } from "../../assert.ts";
import type { CallGroupRow, Invocation } from "../../rows.ts";
import { CALL_GROUP_PREFIX, type Tables } from "../../tables/tables.ts";
import { setExtras, type ApplyContext } from "../core/apply-context.ts";
import { endingOf } from "../core/endings.ts";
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
  const { debounced, active, next, delayed, watchers, restarts } = group;
  if (debounced === "" && active === "" && next === "" && (delayed ?? watchers ?? restarts) === undefined)
    tables.groups.delete(key);
}

export function markNextRun(tables: Tables, row: Invocation): void {
  if (row.source.kind !== "invocation" || !tables.hasBehavior("continuations")) return;
  if (tables.groups.get(callGroupKey(row) ?? "")?.active === row.source.id)
    setExtras(row, { isNextRun: true });
}

export function recordReplacement(tables: Tables, group: CallGroupRow, { id }: Readonly<Invocation>): void {
  if (tables.hasBehavior("continuations"))
    group.replacement = { id, number: (group.replacement?.number ?? 0) + 1 };
}

/** Returns the ID of the latest call that has replaced the invocation's work, if there is one. */
export function replacementOf(tables: Tables, row: Readonly<Invocation>): string | undefined {
  if (row.extras?.seenReplacement === undefined || row.extras.queueing?.singleton === undefined)
    return undefined;
  const replacement = tables.groups.get(callGroupKey(row) ?? "")?.replacement;
  return replacement?.number === row.extras.seenReplacement ? undefined : replacement?.id;
}

export function hasNewerDebouncedCall({ groups }: Tables, row: Readonly<Invocation>): boolean {
  return (
    (row.extras?.queueing?.debounceMs ?? 0) > 0 &&
    (groups.get(callGroupKey(row) ?? "")?.lastDebounced ?? 0) > row.acceptanceNumber
  );
}

export function hasNewerCall(tables: Tables, row: Readonly<Invocation>): boolean {
  return replacementOf(tables, row) !== undefined || hasNewerDebouncedCall(tables, row);
}

export function watchReplacements(tables: Tables, row: Invocation): void {
  const key = callGroupKey(row);
  if (key === undefined || row.extras?.seenReplacement !== undefined || !tables.hasBehavior("continuations"))
    return;
  const group = editCallGroup(tables, key);
  group.watchers = (group.watchers ?? 0) + 1;
  setExtras(row, { seenReplacement: group.replacement?.number ?? 0 });
}

export function unwatchReplacements(tables: Tables, row: Readonly<Invocation>): void {
  if (row.extras?.seenReplacement === undefined) return;
  const key = must(callGroupKey(row), "group of a watcher");
  const group = tables.groups.edit(key);
  group.watchers = must(group.watchers, "watchers of a group") - 1;
  if (group.watchers === 0) delete group.watchers;
  setExtras(tables.invocations.edit(row.id), { seenReplacement: undefined });
  dropEmptyCallGroup(tables, key, group);
}

/** Removes a completed invocation from its group, and starts its replacement if there is one. */
export function leaveCallGroup(context: ApplyContext, row: Invocation): void {
  const key = callGroupKey(row);
  if (key === undefined) return;
  const ending = endingOf(row);
  if (ending === "succeeded" || ending === "replaced" || ending === "dropped")
    unwatchReplacements(context.tables, row);
  else watchReplacements(context.tables, row);
  if (context.tables.groups.get(key) === undefined) return;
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
