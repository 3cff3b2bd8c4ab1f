/** The types of streams, lists and events that `ctx` uses. */
import type { Duration } from "@holdfast/protocol";

/** Writes to a stream. */
export interface StreamWriter<Item = unknown> {
  /**
   * Appends an item of up to 1 MiB. Does not wait for the server or for readers. An invalid item does not throw. It logs a
   * warning, and readers receive a string that starts with "[item omitted: " instead.
   */
  readonly write: (item: Item) => void;
}

/** Options of a stream. Except for `scope`, an option stays in effect until another writer changes it. */
export interface StreamOptions {
  /** Defaults to the scope of the invocation. "" means no scope. */
  readonly scope?: string;
  /** How long an item is kept. Defaults to the server's `retention.streams`. */
  readonly retention?: Duration;
  /** The size in bytes above which the oldest items are removed. Defaults to the server's `limits.streamBytesMax`. */
  readonly bytesMax?: number;
  /** If true, the items of a failed or interrupted execution are kept, and a `failed` event marks them. Default: false. */
  readonly keepFailed?: boolean;
}

/** Options of `ctx.emit`. */
export interface EmitOptions {
  /** Identifies the event. A later event with the same name, scope and ID is ignored. */
  readonly id?: string;
  /** An alias of `id`, as in the options of a call. */
  readonly idempotencyKey?: string;
  /** Replaces the key that the event's definition derives from the payload. */
  readonly key?: string;
  /** Defaults to the scope of the invocation. "" means no scope. */
  readonly scope?: string;
}

/** Options of `ctx.waitFor`. */
export interface WaitForOptions {
  /** Makes the first wait for an event and key also see events from this long before the invocation was created. */
  readonly lookBack?: Duration;
  /** Defaults to the scope of the invocation. "" means no scope. */
  readonly scope?: string;
}

/** Selects the items of a list: either the `last` ones, or up to `limit` items from the index `from`. */
export interface ListRead {
  readonly from?: number;
  readonly limit?: number;
  readonly last?: number;
}

/** A list in the state of a key, for reading. */
export interface ListView<Item = unknown> {
  /** Returns the selected items, oldest first. Without options, returns all items. */
  read(options?: ListRead): Promise<Item[]>;
  length(): Promise<number>;
}

/** An append-only list in the state of a key. */
export interface List<Item = unknown> extends ListView<Item> {
  append(...items: readonly Item[]): void;
  /** Deletes the list. Equivalent to `ctx.state.clear` with the list's name. */
  clear(): void;
}
