import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { TimeSlicer } from "./time-slicer.ts";

/** A fake event loop whose ticks and timers the test drives. */
class Thread {
  time = 0;
  progress = 0;
  readonly #turns: Array<() => void> = [];
  readonly #timers: Array<{ readonly at: number; readonly wake: () => void }> = [];
  readonly clock = {
    elapsed: (): number => this.time,
    soon: (run: () => void): void => void this.#turns.push(run),
    after: (ms: number, wake: () => void): (() => void) => {
      this.#timers.push({ at: this.time + ms, wake });
      return () => undefined;
    },
  };

  /** Runs one event-loop tick, in which calls take `ms`. */
  async turn(ms = 0): Promise<void> {
    this.time += ms;
    for (const { wake } of this.#timers
      .splice(0, this.#timers.length)
      .filter((timer) => !this.#isEarly(timer)))
      wake();
    for (const run of this.#turns.splice(0)) run();
    // Let work that is awaiting a promise continue.
    for (let each = 0; each < 10; each++) await Promise.resolve();
  }

  #isEarly(timer: { readonly at: number; readonly wake: () => void }): boolean {
    if (timer.at <= this.time) return false;
    this.#timers.push(timer);
    return true;
  }
}

function start(priority?: "urgent"): {
  readonly thread: Thread;
  readonly work: (steps: number) => { done: number };
} {
  const thread = new Thread();
  const spare = new TimeSlicer({ clock: thread.clock, progress: () => thread.progress });
  /** Starts work that runs in steps of a quarter of a millisecond. */
  const work = (steps: number): { done: number } => {
    const state = { done: 0 };
    void (async () => {
      for (; state.done < steps; state.done++) {
        await spare.pause(priority);
        thread.time += 0.25;
      }
    })();
    return state;
  };
  return { thread, work };
}

describe("background work", () => {
  it("runs in every tick while there are no calls, for one millisecond in total", async () => {
    const { thread, work } = start();
    const both = [work(100), work(100)];
    for (let turns = 0; turns < 20; turns++) {
      const before = thread.time;
      await thread.turn();
      assert.ok(thread.time - before <= 1, `${thread.time - before} ms`);
    }
    const done = both.map((each) => each.done);
    assert.ok(
      done.every((steps) => steps > 15),
      `${done}`,
    );
  });

  it("reserves no time for calls after an urgent slice, but still ends the slice", async () => {
    const { thread, work } = start("urgent");
    const long = work(400);
    for (let turns = 0; turns < 20; turns++) {
      thread.progress += 1;
      await thread.turn(0.2);
    }
    assert.ok(long.done >= 40 && long.done <= 80, `${long.done}`);
  });

  it("leaves four fifths of the thread to calls while there are any, and still finishes", async () => {
    const { thread, work } = start();
    const long = work(400);
    let calls = 0;
    while (long.done < 400) {
      thread.progress += 1;
      calls += 0.2;
      await thread.turn(0.2);
      assert.ok(calls < 10_000, `${long.done} steps`);
    }
    assert.ok(calls >= 0.75 * thread.time, `${calls} of ${thread.time} ms`);
  });
});
