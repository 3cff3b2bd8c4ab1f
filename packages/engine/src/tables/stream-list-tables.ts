/** Stores streams, lists and their pages in the `meta` table. */
import type { StreamRef } from "@holdfast/protocol";

import { must } from "../assert.ts";
import { LIST_ROW_CODEC, STREAM_PAGE_CODEC, STREAM_CODEC } from "../codec/stream-list-codec.ts";
import {
  appendToSequencePage,
  sequencePageEntries,
  createStreamPage,
  type StreamPage,
} from "../stream-list-page.ts";
import type { ListRow, StreamPageInfo, Sequence, StreamPageEntry, StreamRow } from "../stream-list-rows.ts";
import { type CheckpointedTable, metaTable, type StoreReader, type Table } from "./table.ts";

/** A page is closed when it reaches either limit. Stored logs depend on these values. */
const PAGE_ENTRIES = 256;
const PAGE_BYTES = 16 * 1024;
/** The size of an entry without its value, in bytes. */
const ENTRY_OVERHEAD = 8;

const STREAMS = "streams/";
const LISTS = "lists/";
const PAGES = "pages/";

/** A scope contains no slash, so the key is unambiguous. */
export function streamKey({ name, scope = "" }: StreamRef): string {
  return `${STREAMS}${scope}/${name}`;
}

/** Returns true if `key` is the result of `streamKey` for this name and scope. Does not allocate. */
export function isStreamKey(key: string, name: string, scope: string): boolean {
  const slash = STREAMS.length + scope.length;
  const hasShape = key.length === slash + 1 + name.length && key[slash] === "/";
  return hasShape && key.startsWith(scope, STREAMS.length) && key.endsWith(name);
}

export function splitStreamKey(key: string): StreamRef {
  const at = key.indexOf("/", STREAMS.length);
  const name = key.slice(at + 1);
  return at === STREAMS.length ? { name } : { name, scope: key.slice(STREAMS.length, at) };
}

export function listRowKey(id: number): string {
  return LISTS + String(id);
}

export function streamOrListPageKey(sequence: number, first: number): string {
  return `${PAGES}${sequence}/${String(first).padStart(12, "0")}`;
}

/** Returns the offset of the oldest retained entry. */
export function oldestOffset({ pages, next }: Readonly<Sequence>): number {
  return pages[0]?.first ?? next;
}

/** Returns the index of the page that contains a retained offset. */
export function pageIndexOfOffset({ pages }: Readonly<Sequence>, offset: number): number {
  let [low, high] = [0, pages.length - 1];
  while (low < high) {
    const middle = (low + high + 1) >>> 1;
    if (must(pages[middle], "page").first <= offset) low = middle;
    else high = middle - 1;
  }
  return low;
}

export class StreamAndListTables {
  readonly streams: Table<StreamRow>;
  readonly lists: Table<ListRow>;
  readonly pages: Table<StreamPage>;
  /** Building and hashing a key for each item would cost more than appending the item. */
  readonly #pageKeys = new WeakMap<StreamPageInfo, string>();

  constructor(source: StoreReader) {
    this.streams = metaTable(source, STREAM_CODEC, isBeingWritten);
    this.lists = metaTable(source, LIST_ROW_CODEC);
    this.pages = metaTable(source, STREAM_PAGE_CODEC);
  }

  get tables(): readonly CheckpointedTable[] {
    return [this.streams, this.lists, this.pages];
  }

  /** Appends an entry to a sequence that is being edited. A page that was started more than `spanMs` ago is closed. */
  append(sequence: Sequence, entry: StreamPageEntry, at: number, spanMs = Number.POSITIVE_INFINITY): void {
    const bytes = entry.value.length + ENTRY_OVERHEAD;
    const { id, next, pages } = sequence;
    const last = pages.at(-1);
    const isOpen =
      last !== undefined &&
      last.bytes < PAGE_BYTES &&
      next - last.first < PAGE_ENTRIES &&
      at - last.firstAt <= spanMs;
    if (isOpen) {
      appendToSequencePage(this.pages.edit(this.#keyOf(id, last)), entry);
      last.bytes += bytes;
      last.lastAt = at;
    } else {
      this.pages.insert(streamOrListPageKey(id, next), createStreamPage([entry]), true);
      pages.push({ first: next, bytes, firstAt: at, lastAt: at });
    }
    sequence.next += 1;
    sequence.bytes += bytes;
  }

  /** Removes the oldest page of a sequence that is being edited. */
  removeOldestPage(sequence: Sequence): void {
    const { first, bytes } = must(sequence.pages.shift(), "page to remove");
    this.pages.delete(streamOrListPageKey(sequence.id, first));
    sequence.bytes -= bytes;
  }

  /** Returns the entries from a retained offset up to `to` or the end of their page, whichever comes first. */
  read(sequence: Readonly<Sequence>, from: number, to: number): readonly StreamPageEntry[] {
    const page = must(sequence.pages[pageIndexOfOffset(sequence, from)], "page to read");
    const key = this.#keyOf(sequence.id, page);
    return sequencePageEntries(must(this.pages.get(key), key), from - page.first, to - page.first);
  }

  #keyOf(sequence: number, page: StreamPageInfo): string {
    let key = this.#pageKeys.get(page);
    if (key === undefined) this.#pageKeys.set(page, (key = streamOrListPageKey(sequence, page.first)));
    return key;
  }
}

/** Returns true if a step is writing to the stream. The number of such streams is bounded by the running attempts. */
function isBeingWritten({ writers }: StreamRow): boolean {
  for (const executions of writers.values()) if (executions.size > 0) return true;
  return false;
}
