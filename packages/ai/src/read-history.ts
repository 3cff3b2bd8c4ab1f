/** Reads the entries of a chat. Inline files can make a history, or even a page of it, exceed the limit of one list read. */
import { TerminalError, type ListView } from "@holdfast/sdk";

const PAGE_ENTRIES = 100;

/** Attempts a single read first, because the list cache holds only one range of a list. */
export async function readHistory<Entry>(history: ListView<Entry>): Promise<Entry[]> {
  const all = await history.read().catch(unlessTooLarge);
  if (all !== undefined) return all;
  const entries: Entry[] = [];
  for (;;) {
    const page = await readHistoryPage(history, entries.length);
    if (page.length === 0) return entries;
    entries.push(...page);
  }
}

/** Returns at least one entry, unless `from` is the end of the history. */
export async function readHistoryPage<Entry>(history: ListView<Entry>, from: number): Promise<Entry[]> {
  for (let limit = PAGE_ENTRIES; limit > 1; limit = Math.ceil(limit / 2)) {
    const page = await history.read({ from, limit }).catch(unlessTooLarge);
    if (page !== undefined) return page;
  }
  return history.read({ from, limit: 1 });
}

function unlessTooLarge(error: unknown): undefined {
  if (error instanceof TerminalError && error.code === "limit-exceeded") return undefined;
  throw error;
}
