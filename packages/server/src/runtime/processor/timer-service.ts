/**
 * Fires timers when they are due. The `timers` table holds all timers, and this class keeps only the earliest in memory. A
 * million sleeping invocations therefore cost rows on disk instead of objects in memory. After a crash, the timers are
 * reloaded from the table.
 */

import { timerDueAt, type Tables } from "@holdfast/engine";

import type { Clock } from "../../base/index.ts";

/**
 * The number of timers kept in memory after a load. At twice this number, the latest ones are evicted. Loading and evicting
 * take a few milliseconds of one tick.
 */
const WINDOW_DEFAULT = 1_000;
/**
 * The maximum number of timers that one record fires. This bounds the time needed to apply a record while a backlog is
 * processed. Each timer may wake an invocation that must be read from the store.
 */
const FIRE_MAX = 100;
/** The delay before due timers are retried after `mustWait` returned true. */
const PAUSE_MS = 20;
/** A wake-up that is overdue by more than this indicates that the wall clock has jumped forward. */
const OVERDUE_MS = 1_000;
/** Sorts after every timer key. */
const LAST_KEY = ":";

export type TimerServiceOptions = {
  readonly clock: Clock;
  /** The clock that waits until a timer is due. Default: `clock`. */
  readonly alarmClock?: Clock | undefined;
  readonly timers: Pick<Tables["timers"], "scanPage">;
  /** Proposes the record that fires these timers. Their rows are removed immediately. */
  readonly fire: (keys: readonly string[]) => void;
  /** Returns true while no timer may fire, even if it is overdue. */
  readonly mustWait?: () => boolean;
  readonly window?: number;
};

export class TimerService {
  readonly #clock: Clock;
  readonly #alarmClock: Clock;
  readonly #timers: TimerServiceOptions["timers"];
  readonly #fire: (keys: readonly string[]) => void;
  readonly #mustWait: () => boolean;
  readonly #window: number;
  /** A binary heap of keys, which sort by due time. It may contain keys of cleared timers. */
  #heap: string[] = [];
  #live = new Set<string>();
  /** Timers with this key or a later one exist only in the table. */
  #horizon: string = LAST_KEY;
  #stopWaiting: (() => void) | undefined;
  #waitingFor = Number.POSITIVE_INFINITY;
  /** The time at which the current wait should end. */
  #wakeAt = Number.POSITIVE_INFINITY;
  #closed = false;

  constructor(options: TimerServiceOptions) {
    this.#clock = options.clock;
    this.#alarmClock = options.alarmClock ?? options.clock;
    this.#timers = options.timers;
    this.#fire = options.fire;
    this.#mustWait = options.mustWait ?? (() => false);
    this.#window = options.window ?? WINDOW_DEFAULT;
  }

  get liveCount(): number {
    return this.#live.size;
  }

  /** Loads the earliest timers. Call this once after recovery, before the first `set`. */
  start(): void {
    this.#load("");
    this.#wait();
  }

  close(): void {
    this.#closed = true;
    this.#stopWaiting?.();
  }

  /** Returns a time before which no timer is due, which can be earlier than the next timer. */
  nextDue(): number {
    this.#dropCleared();
    const next = this.#heap[0] ?? this.#horizon;
    return next === LAST_KEY ? Number.POSITIVE_INFINITY : timerDueAt(next);
  }

  set(key: string): void {
    if (key >= this.#horizon) return;
    this.#live.add(key);
    this.#push(key);
    if (this.#live.size > this.#window * 2) this.#shrink();
    if (timerDueAt(key) < this.#waitingFor || this.#clock.now() - this.#wakeAt > OVERDUE_MS) this.#wait();
  }

  clear(key: string): void {
    this.#live.delete(key);
    // Cleared keys stay in the heap until they are due. Rebuild it when they outnumber the live ones.
    if (this.#heap.length > this.#live.size * 2 + 1_000) this.#rebuild([...this.#live]);
  }

  /** Loads the next window of timers, starting at `from`. All earlier timers are already in memory. */
  #load(from: string): void {
    const { rows, last } = this.#timers.scanPage(from, LAST_KEY, this.#window);
    const keys = rows.map(([key]) => key);
    this.#live = new Set(keys);
    this.#rebuild(keys);
    this.#horizon = last === undefined ? LAST_KEY : `${last}~`;
  }

  #shrink(): void {
    const keys = [...this.#live].sort();
    const retained = keys.slice(0, this.#window);
    this.#horizon = keys[this.#window] ?? LAST_KEY;
    this.#live = new Set(retained);
    this.#rebuild(retained);
  }

  #wait(): void {
    this.#stopWaiting?.();
    this.#stopWaiting = undefined;
    const due = this.nextDue();
    this.#waitingFor = due;
    this.#wakeAt = Math.max(due, this.#clock.now());
    if (due === Number.POSITIVE_INFINITY || this.#closed) return;
    this.#stopWaiting = this.#alarmClock.after(Math.max(0, due - this.#clock.now()), () => this.#fireDue());
  }

  #fireDue(): void {
    if (this.#closed) return;
    if (this.#mustWait()) {
      this.#stopWaiting = this.#clock.after(PAUSE_MS, () => this.#fireDue());
      return;
    }
    const now = this.#clock.now();
    const keys: string[] = [];
    while (keys.length < FIRE_MAX && this.#live.size > 0 && this.nextDue() <= now) {
      const key = this.#pop();
      this.#live.delete(key);
      keys.push(key);
    }
    if (keys.length > 0) this.#fire(keys);
    // Load the next window only when it may be due, because most distant timers are cleared before they fire.
    if (this.#live.size === 0 && this.nextDue() <= now) this.#load(this.#horizon);
    this.#wait();
  }

  #dropCleared(): void {
    for (let first = this.#heap[0]; first !== undefined && !this.#live.has(first); first = this.#heap[0])
      this.#pop();
  }

  #rebuild(keys: string[]): void {
    // An ascending array is a valid heap.
    this.#heap = keys.sort();
  }

  #push(key: string): void {
    const heap = this.#heap;
    let at = heap.length;
    heap.push(key);
    while (at > 0) {
      const parent = (at - 1) >> 1;
      const parentKey = heap[parent] as string;
      if (parentKey <= key) break;
      heap[at] = parentKey;
      at = parent;
    }
    heap[at] = key;
  }

  #pop(): string {
    const heap = this.#heap;
    const first = heap[0] as string;
    const last = heap.pop() as string;
    const size = heap.length;
    if (size === 0) return first;
    let at = 0;
    for (;;) {
      let child = at * 2 + 1;
      if (child >= size) break;
      if (child + 1 < size && (heap[child + 1] as string) < (heap[child] as string)) child += 1;
      const childKey = heap[child] as string;
      if (childKey >= last) break;
      heap[at] = childKey;
      at = child;
    }
    heap[at] = last;
    return first;
  }
}
