/**
 * Caches the list items that handlers have read, so that a handler that reads a growing list in every call receives and
 * decodes only the new items. The engine verifies the cached range with its hash before it omits any item.
 */

/** The maximum size of the cached items in their stored form, in bytes. */
const CACHE_BYTES_MAX = 64 * 1024 * 1024;
/** The approximate memory that an item needs in addition to its value, in bytes. */
const ITEM_OVERHEAD = 100;
const PLAIN_DEPTH_MAX = 100;

/** The items from the index `from` on. */
export type CachedListRange = {
  readonly from: number;
  readonly hash: number;
  readonly items: readonly CachedListItem[];
};

type Decode = (bytes: Uint8Array) => unknown;

/** Holds a value that consists only of JSON types in decoded form, because copying it does not copy its strings. */
export class CachedListItem {
  readonly size: number;
  readonly #value: unknown;
  readonly #bytes: Uint8Array | undefined;

  constructor(bytes: Uint8Array, decode: Decode) {
    const value = decode(bytes);
    const isShared = isPlain(value, 0);
    this.size = bytes.length + ITEM_OVERHEAD;
    this.#value = isShared ? value : undefined;
    // Copy the bytes, because they are a view of the whole message.
    this.#bytes = isShared ? undefined : new Uint8Array(bytes);
  }

  /** Returns a value that the handler may modify. */
  copy(decode: Decode): unknown {
    return this.#bytes === undefined ? deepCopy(this.#value) : decode(this.#bytes);
  }
}

export class ListCache {
  /** Least recently used first. */
  readonly #ranges = new Map<string, { readonly range: CachedListRange; readonly size: number }>();
  #size = 0;

  get(key: string): CachedListRange | undefined {
    const known = this.#ranges.get(key);
    if (known === undefined) return undefined;
    this.#ranges.delete(key);
    this.#ranges.set(key, known);
    return known.range;
  }

  set(key: string, range: CachedListRange): void {
    const size = range.items.reduce((sum, item) => sum + item.size, key.length);
    this.#size += size - (this.#ranges.get(key)?.size ?? 0);
    this.#ranges.set(key, { range, size });
    for (const [oldest, entry] of this.#ranges) {
      if (this.#size <= CACHE_BYTES_MAX) return;
      this.#ranges.delete(oldest);
      this.#size -= entry.size;
    }
  }
}

function isPlain(value: unknown, depth: number): boolean {
  if (typeof value !== "object" || value === null) return true;
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype !== Object.prototype && prototype !== Array.prototype) return false;
  // Assigning to a field with this name would set the prototype of the copy.
  if (depth === PLAIN_DEPTH_MAX || Object.hasOwn(value, "__proto__")) return false;
  return Object.values(value).every((each) => isPlain(each, depth + 1));
}

function deepCopy(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map(deepCopy);
  const copy: Record<string, unknown> = { ...value };
  for (const name in copy) copy[name] = deepCopy(copy[name]);
  return copy;
}
