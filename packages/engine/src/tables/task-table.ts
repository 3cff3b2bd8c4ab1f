/**
 * Stores stacks of tasks in pages, so that a slice rewrites only the pages that it works on. The pages stay in memory, with
 * an index by subject that is rebuilt at startup.
 */
import { must } from "../assert.ts";
import { decodeTaskPage, encodeTaskPage } from "../codec/task-codec.ts";
import type { Task, TaskPage } from "../task-rows.ts";
import { simpleTable, type RowSource, type Table } from "./table.ts";

const PREFIX = "tasks/";
/** The number of pages that are read at a time at startup. */
const SCAN_ROWS = 1_000;

export type PendingTask = {
  readonly task: Task;
  readonly page: Readonly<TaskPage>;
  readonly key: string;
  readonly position: number;
};

const NONE: readonly PendingTask[] = [];

export class TaskTable {
  /** Only this class may modify the rows. */
  readonly pages: Table<TaskPage>;
  /** Each list is sorted by key and position, so the order is the same after a reload. */
  readonly #bySubject = new Map<string, PendingTask[]>();
  /** The number of pages for each value of `stopped`. */
  readonly #stopped = new Map<string, number>();

  constructor(source: RowSource) {
    this.pages = simpleTable(source, "meta", encodeTaskPage, decodeTaskPage, () => true);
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
    return this.#bySubject.size === 0 ? NONE : (this.#bySubject.get(subject) ?? NONE);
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
      this.#unindex(task);
      return task;
    }
    this.pages.delete(key);
    this.#countStopped(page, -1);
    return undefined;
  }

  withdraw({ key, position, task }: PendingTask): void {
    this.pages.edit(key).tasks[position] = undefined;
    this.#unindex(task);
  }

  /** Removes and returns all tasks of a subject. */
  withdrawAll(subject: string): readonly PendingTask[] {
    const pending = this.of(subject);
    if (pending.length === 0) return pending;
    this.#bySubject.delete(subject);
    let edited: TaskPage | undefined;
    for (const { key, page, position } of pending) {
      if (edited !== page) edited = this.pages.edit(key);
      edited.tasks[position] = undefined;
    }
    return pending;
  }

  #index(key: string, page: Readonly<TaskPage>): void {
    this.#countStopped(page, 1);
    for (let position = 0; position < page.tasks.length; position++) {
      const task = page.tasks[position];
      if (task === undefined) continue;
      const pending = { task, page, key, position };
      const known = this.#bySubject.get(task.subject);
      if (known === undefined) this.#bySubject.set(task.subject, [pending]);
      else known.push(pending);
    }
  }

  #unindex(task: Task): void {
    const known = must(this.#bySubject.get(task.subject), "indexed task");
    const at = known.findLastIndex((pending) => pending.task === task);
    if (known.length === 1) this.#bySubject.delete(task.subject);
    else known.splice(at, 1);
  }

  #countStopped({ stopped }: Readonly<TaskPage>, change: number): void {
    if (stopped === undefined) return;
    const count = (this.#stopped.get(stopped) ?? 0) + change;
    if (count === 0) this.#stopped.delete(stopped);
    else this.#stopped.set(stopped, count);
  }
}
