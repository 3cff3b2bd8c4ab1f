/**
 * Stores stacks of tasks in pages, so that a slice rewrites only the pages that it works on. The pages stay in memory, with
 * an index by subject that is rebuilt at startup.
 */
import { must } from "../assert.ts";
import { TASK_PAGE_CODEC } from "../codec/task-codec.ts";
import type { Task, TaskPage } from "../deferred-task-rows.ts";
import { metaTable, type RowSource, type Table } from "./table.ts";
import { TaskIndex, type PendingTask } from "./task-index.ts";

const PREFIX = "tasks/";
/** The number of pages that are read at a time at startup. */
const SCAN_ROWS = 1_000;

export class TaskTable {
  /** Only this class may modify the rows. */
  readonly pages: Table<TaskPage>;
  /** Pages are added in key order, so the tasks of a subject have the same order after a reload. */
  readonly #bySubject = new TaskIndex();
  /** The number of pages for each value of `stopped`. */
  readonly #stopped = new Map<string, number>();

  constructor(source: RowSource) {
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

  page(key: string): Readonly<TaskPage> {
    return must(this.pages.get(key), `page ${key}`);
  }

  *all(): Generator<readonly [key: string, page: Readonly<TaskPage>], void, void> {
    for (const [key, page] of this.pages.loaded()) if (page !== undefined) yield [key, page];
  }

  /** Adds a page and returns its key. `seq` must be greater than that of every earlier page. */
  add(seq: number, page: TaskPage): string {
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
    let edited: TaskPage | undefined;
    // The index removes the newest task fastest.
    for (const { key, page, position } of pending.toReversed()) {
      this.#bySubject.remove(subject, key, position);
      if (edited !== page) edited = this.pages.edit(key);
      edited.tasks[position] = undefined;
    }
    return pending;
  }

  #index(key: string, page: Readonly<TaskPage>): void {
    this.#countStopped(page, 1);
    this.#bySubject.addPage(key, page);
  }

  #countStopped({ stopped }: Readonly<TaskPage>, change: number): void {
    if (stopped === undefined) return;
    const count = (this.#stopped.get(stopped) ?? 0) + change;
    if (count === 0) this.#stopped.delete(stopped);
    else this.#stopped.set(stopped, count);
  }
}
