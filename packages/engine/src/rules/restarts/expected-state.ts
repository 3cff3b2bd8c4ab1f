/** Compares the state of an object with the state that a restart expects. Digests are stored, so they must not change. */
import { hashBytes, hashText } from "../../hash.ts";
import type { ExpectedState } from "../../restart-inheritance.ts";
import type { ObjectRow } from "../../rows.ts";
import type { ListRow } from "../../sequence-rows.ts";
import { listKey } from "../../tables/sequence-tables.ts";
import type { Tables } from "../../tables/tables.ts";

/** A copy of an object from another partition brings its lists along. */
type ComparedObject = Readonly<ObjectRow> & { readonly listRows?: ReadonlyMap<string, Readonly<ListRow>> };

export function digestStateValue(value: Uint8Array | undefined): string {
  return value === undefined ? "" : `${value.length}:${hashBytes(value).toString(36)}`;
}

export function digestStateKeys(names: Iterable<string>): string {
  return hashText(JSON.stringify([...names].toSorted())).toString(36);
}

/** Returns the names of the entries that differ. */
export function changedState(
  tables: Tables,
  object: ComparedObject | undefined,
  expected: readonly ExpectedState[],
): readonly string[] {
  return [
    ...new Set(expected.filter((each) => !matchesExpected(tables, object, each)).map(({ name }) => name)),
  ];
}

function matchesExpected(
  tables: Tables,
  object: ComparedObject | undefined,
  expected: ExpectedState,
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

function findList(
  { sequences }: Tables,
  object: ComparedObject,
  name: string,
): Readonly<ListRow> | undefined {
  if (object.listRows !== undefined) return object.listRows.get(name);
  const id = object.lists?.get(name);
  return id === undefined ? undefined : sequences.lists.get(listKey(id));
}
