/** Runs the planning of a restart between other work. The tables can change at every `yield`. */
import type { Invocation, JournalEntry, Tables, PausableWork } from "@holdfast/engine";

import type { EngineAccess } from "../../../runtime/index.ts";

/** The cost that may accumulate before the first pause and between later pauses, per unit of `sliceSize`. */
const FIRST_COST = 50;
const LATER_COST = 5;
/** The number of bytes that cost as much as one journal entry. */
export const BYTES_PER_WORK_UNIT = 4_096;

/** Yield this cost after a pass over all commands that is too cheap to be split. */
export function journalScanCost({ length }: readonly unknown[]): number {
  return length;
}

class JournalRemoved extends Error {
  override readonly name = "JournalRemoved";
}

/**
 * Runs a computation, and returns its result synchronously if it is short. `start` is called again if a journal is removed
 * while it is being read, so it must look up its rows itself.
 */
export function runYielding<Result>(
  engine: Pick<EngineAccess, "tables" | "pause" | "whenDurable">,
  start: () => PausableWork<Result>,
): Result | Promise<Result> {
  const work = retrying(start);
  const { sliceSize } = engine.tables.settings;
  const advance = (costMax: number): IteratorResult<number, Result> => {
    for (let cost = 0; ;) {
      const step = work.next();
      if (step.done === true) return step;
      cost += step.value;
      if (cost >= costMax) return step;
    }
  };
  const rest = async (): Promise<Result> => {
    for (;;) {
      // Urgent, because a request is waiting and the restart may hold a lock.
      const paused = engine.pause("urgent");
      if (paused !== undefined) {
        await paused;
        // Let the calls that are waiting for the log proceed first.
        await new Promise<unknown>((resolve) => {
          engine.whenDurable(() => resolve(undefined), resolve);
        });
      }
      const step = advance(LATER_COST * sliceSize);
      if (step.done === true) return step.value;
    }
  };
  const first = advance(FIRST_COST * sliceSize);
  return first.done === true ? first.value : rest();
}

function* retrying<Result>(start: () => PausableWork<Result>): PausableWork<Result> {
  for (;;) {
    try {
      return yield* start();
    } catch (error) {
      if (!(error instanceof JournalRemoved)) throw error;
    }
  }
}

/** Reads the entries that the journal has now. */
export function* readJournal(
  tables: Tables,
  { id, createdAt, journalLength }: Readonly<Invocation>,
): PausableWork<readonly JournalEntry[]> {
  const journal: JournalEntry[] = [];
  while (journal.length < journalLength) {
    // Look up the row each time, because a checkpoint moves entries from the row to the store.
    const row = tables.invocations.get(id);
    if (row?.createdAt !== createdAt || row.journalLength < journalLength) throw new JournalRemoved();
    const { first, entries } = tables.journalPart(row, journal.length);
    let cost = 0;
    for (const entry of entries.slice(journal.length - first, journalLength - first)) {
      journal.push(entry);
      cost += 1 + entry.body.length / BYTES_PER_WORK_UNIT;
    }
    yield cost;
  }
  return journal;
}

/** Like `Array.filter`. `cost` is the cost of one test. */
export function* filterCooperatively<Item>(
  items: Iterable<Item>,
  cost: number,
  test: (item: Item) => boolean,
): PausableWork<Item[]> {
  const found: Item[] = [];
  for (const item of items) {
    if (test(item)) found.push(item);
    yield cost;
  }
  return found;
}

/** Like `Array.find`. `cost` is the cost of one test. */
export function* findCooperatively<Item>(
  items: Iterable<Item>,
  cost: number,
  test: (item: Item) => boolean,
): PausableWork<Item | undefined> {
  for (const item of items) {
    if (test(item)) return item;
    yield cost;
  }
  return undefined;
}

/** Resolves with `value` once the tables that it was read from are durable. */
export function whenDurable<Value>(engine: Pick<EngineAccess, "whenDurable">, value: Value): Promise<Value> {
  return new Promise((resolve, reject) => engine.whenDurable(() => resolve(value), reject));
}
