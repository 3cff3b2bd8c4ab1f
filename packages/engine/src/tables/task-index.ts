/**
 * Finds pending tasks by subject. The index exists only in memory.
 *
 * One record can add a task for each open call of an invocation. The index is therefore a hash table of fixed size that
 * allocates no object per task. Adding to it is several times faster than adding to a growing `Map`.
 */
import { assert, must } from "../assert.ts";
import { TASKS_PER_PAGE_MAX, type Task, type TaskPage } from "../deferred-task-rows.ts";

export type PendingTask = {
  readonly task: Task;
  readonly page: Readonly<TaskPage>;
  readonly key: string;
  readonly position: number;
};

/** The number of a page times `TASKS_PER_PAGE_MAX`, plus the position in the page. Page numbers start at 1, and 0 means no task. */
type Address = number;

type IndexedPage = {
  readonly key: string;
  readonly page: Readonly<TaskPage>;
  /** For each position, the task that was added to the same bucket before it. */
  readonly previous: Float64Array;
};

const BUCKET_BITS = 16;
const HASHED_CHARACTERS = 6;
const NONE: readonly PendingTask[] = [];

export class TaskIndex {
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

  addPage(key: string, page: Readonly<TaskPage>): void {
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
