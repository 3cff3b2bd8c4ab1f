import { assert, must } from "../assert.ts";
import type { BinaryReader, BinaryWriter } from "../codec/binary.ts";
import { readOptionalBinaryResult, writeOptionalBinaryResult } from "../codec/result-codec.ts";
import { readBinaryEnum, writeEnumIndex } from "../codec/target-codec.ts";
import { rowCodec, type RowCodec } from "../codec/versioned-row-codec.ts";
import {
  TASKS_PER_PAGE_MAX,
  type Task,
  type DeferredTaskPage,
  DEFERRED_TASK_KINDS,
} from "../deferred-task-rows.ts";
import { metaTable, type StoreReader, type Table } from "./table.ts";
/**
 * Stores stacks of tasks in pages, so that a slice rewrites only the pages that it works on. The pages stay in memory, with
 * an index by subject that is rebuilt at startup.
 */

const PREFIX = "tasks/";
/** The number of pages that are read at a time at startup. */
const SCAN_ROWS = 1_000;

export class DeferredTaskTable {
  /** Only this class may modify the rows. */
  readonly pages: Table<DeferredTaskPage>;
  /** Pages are added in key order, so the tasks of a subject have the same order after a reload. */
  readonly #bySubject = new TaskIndex();
  /** The number of pages for each value of `stopped`. */
  readonly #stopped = new Map<string, number>();

  constructor(source: StoreReader) {
    this.pages = metaTable(source, TASK_PAGE_CODEC, () => true);
    for (let from = PREFIX, isFull = true; isFull;) {
      const rows = source.scan("meta", from, `${PREFIX}\uffff`, SCAN_ROWS);
      for (const [key] of rows) this.#index(key, this.page(key));
      isFull = rows.length === SCAN_ROWS;
      from = `${rows.at(-1)?.[0]}\u0000`;
    }
  }

  /** True while any cancellation or kill has yet to reach some descendants. */
  get hasStops(): boolean {
    return this.#stopped.size > 0;
  }

  /** Returns true while the cancellation or kill of this invocation has yet to reach some of its descendants. */
  isPropagating(id: string): boolean {
    return this.#stopped.has(id);
  }

  of(subject: string): readonly PendingTask[] {
    return this.#bySubject.of(subject);
  }

  page(key: string): Readonly<DeferredTaskPage> {
    return must(this.pages.get(key), `page ${key}`);
  }

  *all(): Generator<readonly [key: string, page: Readonly<DeferredTaskPage>], void, void> {
    for (const [key, page] of this.pages.loaded()) if (page !== undefined) yield [key, page];
  }

  /** Adds a page and returns its key. `seq` must be greater than that of every earlier page. */
  add(seq: number, page: DeferredTaskPage): string {
    const key = PREFIX + String(seq).padStart(15, "0");
    this.pages.insert(key, page, true);
    this.#index(key, page);
    return key;
  }

  /** Removes and returns the next task of a page. If there is none, deletes the page and returns `undefined`. */
  pop(key: string): Task | undefined {
    const page = this.pages.edit(key);
    while (page.tasks.length > 0) {
      const task = page.tasks.pop();
      if (task === undefined) continue;
      this.#bySubject.remove(task.subject, key, page.tasks.length);
      return task;
    }
    this.pages.delete(key);
    this.#bySubject.removePage(key);
    this.#countStopped(page, -1);
    return undefined;
  }

  withdraw({ key, position, task }: PendingTask): void {
    this.pages.edit(key).tasks[position] = undefined;
    this.#bySubject.remove(task.subject, key, position);
  }

  /** Removes and returns all tasks of a subject. */
  withdrawAll(subject: string): readonly PendingTask[] {
    const pending = this.of(subject);
    if (pending.length === 0) return pending;
    let edited: DeferredTaskPage | undefined;
    // The index removes the newest task fastest.
    for (const { key, page, position } of pending.toReversed()) {
      this.#bySubject.remove(subject, key, position);
      if (edited !== page) edited = this.pages.edit(key);
      edited.tasks[position] = undefined;
    }
    return pending;
  }

  #index(key: string, page: Readonly<DeferredTaskPage>): void {
    this.#countStopped(page, 1);
    this.#bySubject.addPage(key, page);
  }

  #countStopped({ stopped }: Readonly<DeferredTaskPage>, change: number): void {
    if (stopped === undefined) return;
    const count = (this.#stopped.get(stopped) ?? 0) + change;
    if (count === 0) this.#stopped.delete(stopped);
    else this.#stopped.set(stopped, count);
  }
}

// Encodes pages of tasks. There is one format.

const TASK_PAGE_CODEC: RowCodec<DeferredTaskPage> = rowCodec("A page of tasks", writePage, readPage);

function writePage(writer: BinaryWriter, page: DeferredTaskPage): void {
  writer.string(page.below);
  writer.optionalString(page.stopped);
  writer.optionalString(page.by);
  writeOptionalBinaryResult(writer, page.result);
  writer.uint(page.tasks.length);
  let source = "";
  for (const task of page.tasks) {
    writer.bool(task !== undefined);
    if (task === undefined) continue;
    writeEnumIndex(writer, DEFERRED_TASK_KINDS, task.kind);
    writer.string(task.subject);
    writer.optionalString(task.source === source ? undefined : task.source);
    writer.uint(task.number);
    source = task.source;
  }
}

function readPage(reader: BinaryReader): DeferredTaskPage {
  const page: DeferredTaskPage = {
    below: reader.string(),
    stopped: reader.optionalString(),
    by: reader.optionalString(),
    result: readOptionalBinaryResult(reader),
    tasks: [],
  };
  let source = "";
  const readTask = (): Task => {
    const kind = readBinaryEnum(reader, DEFERRED_TASK_KINDS);
    const subject = reader.string();
    source = reader.optionalString() ?? source;
    return { kind, subject, source, number: reader.uint() };
  };
  for (let left = reader.uint(); left > 0; left--) page.tasks.push(reader.bool() ? readTask() : undefined);
  return page;
}

// Finds pending tasks by subject. The index exists only in memory.
//
// One record can add a task for each open call of an invocation. The index is therefore a hash table of fixed size that
// allocates no object per task. Adding to it is several times faster than adding to a growing `Map`.

type PendingTask = {
  readonly task: Task;
  readonly page: Readonly<DeferredTaskPage>;
  readonly key: string;
  readonly position: number;
};

/** The number of a page times `TASKS_PER_PAGE_MAX`, plus the position in the page. Page numbers start at 1, and 0 means no task. */
type Address = number;

type IndexedPage = {
  readonly key: string;
  readonly page: Readonly<DeferredTaskPage>;
  /** For each position, the task that was added to the same bucket before it. */
  readonly previous: Float64Array;
};

const BUCKET_BITS = 16;
const HASHED_CHARACTERS = 6;
const NONE: readonly PendingTask[] = [];

class TaskIndex {
  /** The newest task of each bucket. Allocated on first use. */
  #buckets = new Float64Array(0);
  readonly #pages = new Map<number, IndexedPage>();
  readonly #pageNumbers = new Map<string, number>();
  #lastPageNumber = 0;

  /** Returns the tasks of a subject in the order in which they were added. */
  of(subject: string): readonly PendingTask[] {
    if (this.#pages.size === 0) return NONE;
    const found: PendingTask[] = [];
    for (let address = this.#buckets[hashSubject(subject)] ?? 0; address !== 0;) {
      const { key, page, previous } = this.#pageAt(address);
      const position = address % TASKS_PER_PAGE_MAX;
      const task = page.tasks[position];
      if (task?.subject === subject) found.push({ task, page, key, position });
      address = previous[position] ?? 0;
    }
    return found.reverse();
  }

  addPage(key: string, page: Readonly<DeferredTaskPage>): void {
    const { tasks } = page;
    assert(tasks.length <= TASKS_PER_PAGE_MAX, "a page has too many tasks");
    if (this.#buckets.length === 0) this.#buckets = new Float64Array(2 ** BUCKET_BITS);
    const number = ++this.#lastPageNumber;
    const previous = new Float64Array(tasks.length);
    for (let position = 0; position < tasks.length; position++) {
      const task = tasks[position];
      if (task === undefined) continue;
      const bucket = hashSubject(task.subject);
      previous[position] = this.#buckets[bucket] ?? 0;
      this.#buckets[bucket] = number * TASKS_PER_PAGE_MAX + position;
    }
    this.#pages.set(number, { key, page, previous });
    this.#pageNumbers.set(key, number);
  }

  /** Removes a page whose tasks have all been removed. */
  removePage(key: string): void {
    this.#pages.delete(this.#numberOf(key));
    this.#pageNumbers.delete(key);
  }

  /** The time is proportional to the number of newer tasks in the same bucket. */
  remove(subject: string, key: string, position: number): void {
    const address = this.#numberOf(key) * TASKS_PER_PAGE_MAX + position;
    let links: Float64Array = this.#buckets;
    let index = hashSubject(subject);
    while (links[index] !== address) {
      const newer = links[index] ?? 0;
      links = this.#pageAt(newer).previous;
      index = newer % TASKS_PER_PAGE_MAX;
    }
    links[index] = this.#pageAt(address).previous[position] ?? 0;
  }

  #numberOf(key: string): number {
    return must(this.#pageNumbers.get(key), "indexed page");
  }

  #pageAt(address: Address): IndexedPage {
    return must(this.#pages.get(Math.floor(address / TASKS_PER_PAGE_MAX)), "indexed task");
  }
}

/** Applies FNV-1a to the end of the subject, which differs between invocation IDs and between timer keys. */
function hashSubject(subject: string): number {
  let hash = 0x811c9dc5 | 0;
  for (let i = Math.max(0, subject.length - HASHED_CHARACTERS); i < subject.length; i++)
    hash = Math.imul(hash ^ subject.charCodeAt(i), 0x01000193);
  return Math.imul(hash, 0x9e3779b1) >>> (32 - BUCKET_BITS);
}
