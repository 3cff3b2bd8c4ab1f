/** Checks streams and lists: their pages, writers, references and timers. */
import type { Invocation, ObjectRow } from "../rows.ts";
import { remoteOwnerOfStream } from "../rules/streams/cross-partition-streams.ts";
import type { ListRow, Sequence, StreamRow } from "../stream-list-rows.ts";
import { listRowKey, streamOrListPageKey } from "../tables/stream-list-tables.ts";
import { scanPrefix } from "../tables/table.ts";
import type { Tables } from "../tables/tables.ts";
import type { RowTimerCountChecker } from "./check-continuation-timers.ts";

type Report = (subject: string, problem: string | undefined) => void;

export class StreamAndListChecker {
  readonly #tables: Tables;
  readonly #report: Report;
  /** The number of objects and journals that refer to each list, by the key of the list. */
  readonly #references = new Map<string, number>();

  constructor(tables: Tables, report: Report) {
    this.#tables = tables;
    this.#report = report;
  }

  addInvocation({ id, status, extras }: Readonly<Invocation>): void {
    for (const list of extras?.lists ?? []) this.#refer(list);
    if (status === "completed") return;
    for (const { key } of extras?.streams ?? [])
      if (
        remoteOwnerOfStream(this.#tables, key) === undefined &&
        this.#tables.sequences.streams.get(key)?.writers.has(id) !== true
      )
        this.#report(id, `has written to ${key}, which does not list it as a writer`);
  }

  addObject({ lists }: Readonly<ObjectRow>): void {
    for (const list of lists?.values() ?? []) this.#refer(list);
  }

  /** Call after all invocations and objects have been added. */
  finish(timers: RowTimerCountChecker): void {
    const { streams, lists, pages } = this.#tables.sequences;
    const report = this.#report;
    /** The number of entries in each stored page that no stream or list has claimed. */
    const stored = new Map<string, number>();
    for (const [key, { ends }] of scanPrefix(pages, "pages")) stored.set(key, ends.length);
    for (const [key, stream] of scanPrefix(streams, "streams")) {
      report(key, checkPages(stream, stored));
      report(key, this.#checkWriters(key, stream));
      const hasTimer = stream.pages.length > 0 || stream.timer !== "";
      report(key, timers.claim("stream", key, Number(hasTimer)));
      if (hasTimer && this.#tables.timers.get(stream.timer)?.id !== key)
        report(key, "does not refer to its timer");
    }
    for (const [key, list] of scanPrefix(lists, "lists")) {
      report(key, checkPages(list, stored));
      report(key, this.#checkReferences(key, list));
      report(key, timers.claim("list", key, list.references === 0 ? 1 : 0));
    }
    for (const key of this.#references.keys()) report(key, "is in use, but does not exist");
    for (const key of stored.keys()) report(key, "belongs to no stream or list");
  }

  #refer(list: number): void {
    this.#references.set(listRowKey(list), (this.#references.get(listRowKey(list)) ?? 0) + 1);
  }

  #checkReferences(key: string, { references, pages }: Readonly<ListRow>): string | undefined {
    const count = this.#references.get(key) ?? 0;
    this.#references.delete(key);
    if (count !== references) return `has ${count} references, expected ${references}`;
    return count > 0 && pages[0]?.first !== 0 ? "is in use, but its first items were removed" : undefined;
  }

  #checkWriters(key: string, { writers, pages, timer }: Readonly<StreamRow>): string | undefined {
    if (writers.size === 0 && pages.length === 0 && timer === "")
      return "has no pages and no writers, so it would never be removed";
    for (const [id, executions] of writers) {
      if (this.#tables.partitions.remoteOwnerOf(id) !== undefined) continue;
      const row = this.#tables.invocations.get(id);
      if (row?.extras?.streams?.some((each) => each.key === key) !== true || row.status === "completed")
        return `lists ${id} as a writer, but would never receive its outcome`;
      for (const step of executions.keys())
        if (row.status !== "running" || row.open.get(step)?.kind !== "run")
          return `has an open execution of step ${step} of ${id}, but that step is not running`;
    }
    return undefined;
  }
}

/** Checks that the pages cover the retained offsets, and removes them from `stored`. */
function checkPages(
  { id, next, bytes, pages }: Readonly<Sequence>,
  stored: Map<string, number>,
): string | undefined {
  let problem: string | undefined;
  for (const [index, { first }] of pages.entries()) {
    const key = streamOrListPageKey(id, first);
    const [count = 0, expected] = [stored.get(key), (pages[index + 1]?.first ?? next) - first];
    stored.delete(key);
    if (count !== expected)
      problem ??= `has ${count} entries in the page at offset ${first}, expected ${expected}`;
  }
  const sum = pages.reduce((total, page) => total + page.bytes, 0);
  return problem ?? (sum === bytes ? undefined : `has ${sum} bytes in its pages, expected ${bytes}`);
}
