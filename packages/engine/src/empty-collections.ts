/**
 * Shared empty collections for the fields of rows. V8 allocates about 170 bytes for an empty Map or Set, and most rows never
 * add to theirs. Such a field has a read-only type, and changes only through the functions in this file.
 */
import { AssertionFailedError } from "./assert.ts";

/** An entry in a shared collection would appear in every row, so an attempt to add one throws. */
const REJECTING = {
  value: (): never => {
    throw new AssertionFailedError("a shared empty collection was modified");
  },
};

export const EMPTY_MAP: ReadonlyMap<never, never> = Object.defineProperty(
  new Map<never, never>(),
  "set",
  REJECTING,
);
export const EMPTY_SET: ReadonlySet<never> = Object.defineProperty(new Set<never>(), "add", REJECTING);

/** Sets an entry in place, unless the map is the shared one. The caller stores the result in the row. */
export function withEntry<Key, Value>(
  map: ReadonlyMap<Key, Value>,
  key: Key,
  value: Value,
): ReadonlyMap<Key, Value> {
  return (map === EMPTY_MAP ? new Map<Key, Value>() : (map as Map<Key, Value>)).set(key, value);
}

/** Like `withEntry`, for a set. */
export function withMember<Member>(set: ReadonlySet<Member>, member: Member): ReadonlySet<Member> {
  return (set === EMPTY_SET ? new Set<Member>() : (set as Set<Member>)).add(member);
}

/** Removes a key in place. The shared collections have no keys, so they do not change. */
export function deleteKey<Key>(collection: ReadonlyMap<Key, unknown> | ReadonlySet<Key>, key: Key): void {
  (collection as Map<Key, unknown> | Set<Key>).delete(key);
}
