/**
 * Reads journals for operators in parts, between other work, because a journal may have a million entries or a gigabyte of
 * data.
 */

import type { Invocation, JournalEntry } from "@holdfast/engine";
import type { JournalEntryInfo } from "@holdfast/protocol";

import { PAGE_BYTES_MAX } from "../../../base/index.ts";
import type { EngineAccess } from "../../../runtime/index.ts";
import { withStepOutcomes } from "./journal-outcomes.ts";
import { JournalView } from "./journal-view.ts";

export const PAGE_ENTRIES_MAX = 1_000;
/** The number of entries and bytes to read between pauses. */
const STEP_ENTRIES = 500;
const STEP_BYTES = 256 * 1024;

type EntryVisitor = (entry: JournalEntry, index: number) => void;

export type JournalRequest = {
  readonly from: number;
  readonly limit: number;
  /** Called for every entry from `from` to the end of the journal. */
  readonly see?: EntryVisitor;
};

/** Returns up to `limit` entries of the current journal, or fewer if they are large. */
export async function journalPage(
  engine: EngineAccess,
  row: Readonly<Invocation>,
  { from, limit, see }: JournalRequest,
): Promise<readonly JournalEntryInfo[]> {
  const { journalLength, status } = row;
  if (from >= journalLength) return [];
  const view = new JournalView(row);
  const walk = new JournalWalk(engine, row);
  let bytes = 0;
  await walk.over(from, journalLength, (entry, index) => {
    see?.(entry, index);
    if (index < from + limit && bytes < PAGE_BYTES_MAX)
      bytes += JSON.stringify(view.add(entry, index)).length;
    else if (view.lacksCompletions) view.visitLater(entry, index);
    else return see !== undefined;
    return true;
  });
  // Walk backward, because most completions closely follow their commands.
  await walk.over(from - 1, -1, (entry, index) => {
    view.visitEarlier(entry, index);
    return true;
  });
  return status === "completed" ? withStepOutcomes(engine, row, view.entries()) : view.entries();
}

class JournalWalk {
  readonly #engine: EngineAccess;
  readonly #id: string;
  /**
   * Valid only for the first part. After a pause, a checkpoint may have moved the entries, or retention may have removed
   * them.
   */
  #row: Readonly<Invocation> | undefined;

  constructor(engine: EngineAccess, row: Readonly<Invocation>) {
    this.#engine = engine;
    this.#id = row.id;
    this.#row = row;
  }

  /** Walks in either direction, excluding the entry at `to`. Stops early if `see` returns false or the journal is removed. */
  async over(from: number, to: number, see: (entry: JournalEntry, index: number) => boolean): Promise<void> {
    const { tables } = this.#engine;
    const step = Math.sign(to - from);
    let [entriesRead, bytesRead] = [0, 0];
    for (let index = from; index !== to;) {
      const row = this.#row ?? tables.invocations.get(this.#id);
      if (row === undefined || index >= row.journalLength) return;
      this.#row = undefined;
      const { first, entries } = tables.journalPart(row, index);
      for (
        let entry = entries[index - first];
        entry !== undefined && index !== to;
        entry = entries[index - first]
      ) {
        if (!see(entry, index)) return;
        index += step;
        bytesRead += entry.body.length;
        if (++entriesRead < STEP_ENTRIES && bytesRead < STEP_BYTES) continue;
        [entriesRead, bytesRead] = [0, 0];
        await this.#engine.pause();
      }
    }
  }
}
