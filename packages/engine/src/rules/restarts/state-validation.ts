/**
 * Validates the state that an invocation's inherited work was based on, once the invocation holds its lock. If that state has
 * changed, the invocation is *outdated*, and fails before its first attempt.
 *
 * The failure is left to a timer that is due immediately. Otherwise, one record would pass the lock along a whole queue of
 * outdated restarts, and would complete an invocation that is still being created.
 */
import { hashBytes, hashText } from "../../hash.ts";
import type { InheritedStateRead } from "../../restart-inheritance.ts";
import type { Invocation, ObjectRow } from "../../rows.ts";
import type { ListRow } from "../../stream-list-rows.ts";
import { listRowKey } from "../../tables/stream-list-tables.ts";
import { type Tables, toObjectRowKey } from "../../tables/tables.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { backOffUntil } from "../core/timers.ts";

/** Stores which entries have changed, and returns true if the invocation must not start. */
export function detectOutdatedRestartState({ tables }: ApplyContext, row: Invocation): boolean {
  const { inherited } = row;
  if (inherited?.state === undefined || row.attempt > 0) return false;
  const changed = diffStateKeys(
    tables,
    tables.objects.get(toObjectRowKey(row.target)),
    inherited.state.expected,
  );
  row.inherited = { ...inherited, state: { ...inherited.state, changed } };
  return !inherited.state.rereads && staleStateKeysRead(row).length > 0;
}

/** Returns the entries that the original invocation read, and that had changed at the lock. */
export function staleStateKeysRead({ inherited }: Readonly<Invocation>): readonly string[] {
  const { expected = [], changed = [] } = inherited?.state ?? {};
  const read = new Set(expected.filter((each) => !("isUnread" in each)).map(({ name }) => name));
  return changed.filter((name) => read.has(name));
}

/** Returns true if the invocation is outdated. It then keeps its lock until the timer calls `failOutdatedRestart`. */
export function blockOutdatedRestart(context: ApplyContext, row: Invocation): boolean {
  if (!detectOutdatedRestartState(context, row)) return false;
  backOffUntil(context, row, context.at);
  return true;
}

// Compares the state of an object with the state that a restart expects. Digests are stored, so they must not change.

/** A copy of an object from another partition brings its lists along. */
type ObjectState = Readonly<ObjectRow> & { readonly listRows?: ReadonlyMap<string, Readonly<ListRow>> };

export function digestStateValue(value: Uint8Array | undefined): string {
  return value === undefined ? "" : `${value.length}:${hashBytes(value).toString(36)}`;
}

export function digestStateKeys(names: Iterable<string>): string {
  return hashText(JSON.stringify([...names].toSorted())).toString(36);
}

/** Returns the names of the entries that differ. */
export function diffStateKeys(
  tables: Tables,
  object: ObjectState | undefined,
  expected: readonly InheritedStateRead[],
): readonly string[] {
  return [
    ...new Set(expected.filter((each) => !matchesExpected(tables, object, each)).map(({ name }) => name)),
  ];
}

function matchesExpected(
  tables: Tables,
  object: ObjectState | undefined,
  expected: InheritedStateRead,
): boolean {
  // Clearing an entry also deletes a list of that name.
  if (expected.kind === "value" && expected.digest === "" && object?.lists?.has(expected.name) === true)
    return false;
  if (expected.kind === "value")
    return digestStateValue(object?.state.get(expected.name)) === expected.digest;
  if (expected.kind === "keys") return digestStateKeys(object?.state.keys() ?? []) === expected.digest;
  const { id = 0, next = 0 } = (object && findList(tables, object, expected.name)) ?? {};
  return next === expected.length && (expected.id === 0 || expected.id === id);
}

function findList({ sequences }: Tables, object: ObjectState, name: string): Readonly<ListRow> | undefined {
  if (object.listRows !== undefined) return object.listRows.get(name);
  const id = object.lists?.get(name);
  return id === undefined ? undefined : sequences.lists.get(listRowKey(id));
}
