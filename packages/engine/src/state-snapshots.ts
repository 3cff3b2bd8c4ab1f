/**
 * Gives an attempt a snapshot of a large state without copying it. The snapshot reads the row's own map, and finds the earlier
 * values of the entries that have changed since in a list of changes.
 *
 * Snapshots are volatile, and no rule reads them. Only a snapshot refers to the older changes, so they are collected with it.
 * A map that has left its row, for example by an eviction or a state edit, never changes again, so its snapshots stay valid.
 */
import type { ObjectRow } from "./rows.ts";

type State = ReadonlyMap<string, Uint8Array>;

/** A position in the list of changes. The newest position has no change yet. */
type Position = {
  change?: { readonly key: string; readonly before: Uint8Array | undefined; readonly next: Position };
};

/** `size` is the total size of the changes, in the unit of `stateSize`. */
const histories = new WeakMap<State, { newest: Position; size: number }>();

/** Encoding, decoding and indexing an entry cost about as much as this many bytes of its value. */
const ENTRY_OVERHEAD_BYTES = 64;
/** Sending a state of this size costs about as much as fetching one entry. A smaller state is sent with Start. */
export const LARGE_STATE_SIZE = 64 * 1024;

/** Estimates the cost of sending the whole state, in bytes. */
export function stateSize({ state, stateBytes }: Readonly<ObjectRow>): number {
  return stateBytes + ENTRY_OVERHEAD_BYTES * state.size;
}

/** Call before the entry `key` changes in place. This can replace `object.state`. */
export function preserveStateEntry(object: ObjectRow, key: string): void {
  const history = histories.get(object.state);
  if (history === undefined) return;
  const before = object.state.get(key);
  history.size += ENTRY_OVERHEAD_BYTES + key.length + (before?.length ?? 0);
  // The row continues with a copy, so that a long attempt retains at most about twice the state. The changes pay for the copy.
  if (history.size > stateSize(object)) {
    object.state = new Map(object.state);
    return;
  }
  const next = {};
  history.newest.change = { key, before, next };
  history.newest = next;
}

/** The state of an object at the time of construction. */
export class StateSnapshot {
  /** See `stateSize`. */
  readonly size: number;
  /** The length of all keys and values. */
  readonly bytes: number;
  readonly entryCount: number;
  readonly #state: State;
  /** The original values of the entries that have changed before `#position`. */
  readonly #originals = new Map<string, Uint8Array | undefined>();
  #position: Position;

  constructor(object: Readonly<ObjectRow>) {
    const history = histories.get(object.state) ?? { newest: {}, size: 0 };
    histories.set(object.state, history);
    this.size = stateSize(object);
    this.bytes = object.stateBytes;
    this.entryCount = object.state.size;
    this.#state = object.state;
    this.#position = history.newest;
  }

  get(key: string): Uint8Array | undefined {
    this.#followChanges();
    return this.#originals.has(key) ? this.#originals.get(key) : this.#state.get(key);
  }

  entries(): Array<readonly [key: string, value: Uint8Array]> {
    this.#followChanges();
    const entries = [...this.#state];
    if (this.#originals.size === 0) return entries;
    const unchanged = entries.filter(([key]) => !this.#originals.has(key));
    for (const [key, value] of this.#originals) if (value !== undefined) unchanged.push([key, value]);
    return unchanged;
  }

  #followChanges(): void {
    for (let { change } = this.#position; change !== undefined; { change } = change.next) {
      if (!this.#originals.has(change.key)) this.#originals.set(change.key, change.before);
      this.#position = change.next;
    }
  }
}
