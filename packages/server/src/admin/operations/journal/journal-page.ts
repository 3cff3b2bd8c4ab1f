/**
 * Reads journals for operators in parts, between other work, because a journal may have a million entries or a gigabyte of
 * data.
 */

import type { Invocation, JournalEntry } from "@holdfast/engine";
import type { JournalEntryInfo } from "@holdfast/protocol";

import { PAGE_BYTES_MAX } from "../../../base/index.ts";
import type { EngineAccess } from "../../../runtime/index.ts";
import { annotateJournalOutcomes } from "./journal-outcomes.ts";
import { JournalPageBuilder } from "./journal-view.ts";

export const JOURNAL_PAGE_MAX = 1_000;
/** The number of entries and bytes to read between pauses. */
const STEP_ENTRIES = 500;
const STEP_BYTES = 256 * 1024;

export type JournalPageRequest = {
  readonly from: number;
  readonly limit: number;
  /** Called for every entry from `from` to the end of the journal. */
  readonly see?: (entry: JournalEntry, index: number) => void;
};

/** Returns up to `limit` entries of the current journal, or fewer if they are large. */
export async function journalPage(
  engine: EngineAccess,
  row: Readonly<Invocation>,
  { from, limit, see }: JournalPageRequest,
): Promise<readonly JournalEntryInfo[]> {
  const { id, journalLength, status } = row;
  if (from >= journalLength) return [];
  const view = new JournalPageBuilder(row);
  let bytes = 0;
  await walkJournal(engine, id, from, journalLength, (entry, index) => {
    see?.(entry, index);
    if (index < from + limit && bytes < PAGE_BYTES_MAX)
      bytes += JSON.stringify(view.add(entry, index)).length;
    else if (view.lacksCompletions) view.visitLater(entry, index);
    else return see !== undefined;
    return true;
  });
  // Walk backward, because most completions closely follow their commands.
  await walkJournal(engine, id, from - 1, -1, (entry, index) => {
    view.visitEarlier(entry, index);
    return true;
  });
  return status === "completed" ? annotateJournalOutcomes(engine, row, view.entries()) : view.entries();
}

/** Walks in either direction, excluding the entry at `to`. Stops early if `see` returns false or the journal is removed. */
async function walkJournal(
  engine: EngineAccess,
  id: string,
  from: number,
  to: number,
  see: (entry: JournalEntry, index: number) => boolean,
): Promise<void> {
  const step = Math.sign(to - from);
  let [entriesRead, bytesRead] = [0, 0];
  for (let index = from; index !== to;) {
    // After a pause, a checkpoint may have moved the entries, or retention may have removed them.
    const row = engine.tables.invocations.get(id);
    if (row === undefined || index >= row.journalLength) return;
    const { first, entries } = engine.tables.journalPart(row, index);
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
      await engine.pause();
    }
  }
}
