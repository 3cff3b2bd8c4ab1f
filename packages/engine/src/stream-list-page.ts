/**
 * A page of a stream or list. It stores its entries in columns, because pages stay in memory until the next checkpoint, and
 * an object for each entry would cause long garbage collections.
 */
import { must } from "./assert.ts";
import type { StreamPageEntry } from "./stream-list-rows.ts";

/** `values` grows by doubling, but reserves at most this many unused bytes. */
const SPARE_BYTES_MAX = 4 * 1024;

export type StreamPage = {
  readonly kinds: Array<StreamPageEntry["kind"]>;
  readonly writers: string[];
  readonly tags: number[];
  /** The end of each entry's value in `values`. */
  readonly ends: number[];
  /** The values, followed by unused capacity. Written bytes never change, so views of them stay valid. */
  values: Uint8Array;
};

export function createStreamPage(entries: readonly StreamPageEntry[]): StreamPage {
  const values = new Uint8Array(entries.reduce((sum, { value }) => sum + value.length, 0));
  const page: StreamPage = { kinds: [], writers: [], tags: [], ends: [], values };
  for (const entry of entries) appendToSequencePage(page, entry);
  return page;
}

export function appendToSequencePage(page: StreamPage, { kind, writer, tag, value }: StreamPageEntry): void {
  const start = page.ends.at(-1) ?? 0;
  const end = start + value.length;
  if (end > page.values.length) {
    const larger = new Uint8Array(end + Math.min(end, SPARE_BYTES_MAX));
    larger.set(page.values);
    page.values = larger;
  }
  page.values.set(value, start);
  page.kinds.push(kind);
  page.writers.push(writer);
  page.tags.push(tag);
  page.ends.push(end);
}

/** Returns the entries with `from <= index < to`. */
export function sequencePageEntries(
  page: Readonly<StreamPage>,
  from = 0,
  to = page.ends.length,
): StreamPageEntry[] {
  const { kinds, writers, tags, ends, values } = page;
  const entries: StreamPageEntry[] = [];
  for (let index = from; index < Math.min(to, ends.length); index++)
    entries.push({
      kind: must(kinds[index], "kind"),
      writer: must(writers[index], "writer"),
      tag: must(tags[index], "tag"),
      value: values.subarray(index === 0 ? 0 : ends[index - 1], ends[index]),
    });
  return entries;
}
