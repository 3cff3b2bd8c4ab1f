/** Reads and decodes journals from the snapshot. Caches the last few, because a query reads entries one at a time. */

import type { Invocation, JournalEntry, JournalEntrySlice, Tables } from "@holdfast/engine";
import { isCommandType, type JournalMessage, MessageType, tryDecodeJournalEntry } from "@holdfast/protocol";

const JOURNALS_KEPT = 8;
/** The size limit of the cache. A larger journal is still cached, but as the only entry. */
const BYTES_KEPT = 16 * 1024 * 1024;

export type DecodedEntry = {
  readonly entry: JournalEntry;
  /** Undefined if the entry cannot be decoded. */
  readonly message: JournalMessage | undefined;
};

/** A journal that is read one part at a time, because the whole journal might not fit in the process's memory. */
export class LazyJournal {
  readonly invocation: Readonly<Invocation>;
  readonly #tables: Tables;
  #part: JournalEntrySlice = { first: 0, entries: [] };
  #last: (DecodedEntry & { readonly index: number }) | undefined;
  /** Maps the id of each completion in the journal to the invocation id that it contains, or to "" if it contains none. */
  #completed: Map<number, string> | undefined;
  #commands: number[] | undefined;

  constructor(invocation: Readonly<Invocation>, tables: Tables) {
    this.invocation = invocation;
    this.#tables = tables;
  }

  at(index: number): DecodedEntry & { readonly index: number } {
    if (this.#last?.index === index) return this.#last;
    const entry = this.#entry(index);
    return (this.#last = { index, entry, message: tryDecodeJournalEntry(entry) });
  }

  /** Returns the entry of a command, given its index among the commands. */
  command(commandIndex: number): (DecodedEntry & { readonly index: number }) | undefined {
    this.#commands ??= this.#indexes().filter((index) => isCommandType(this.#entry(index).type));
    const index = this.#commands[commandIndex];
    return index === undefined ? undefined : this.at(index);
  }

  isCompleted(completionId: number): boolean {
    return this.#completions().has(completionId);
  }

  /** Returns the id of the invocation that a call created, once it is known. */
  invocationId(completionId: number): string | undefined {
    const id = this.#completions().get(completionId);
    return id === "" ? undefined : id;
  }

  #indexes(): readonly number[] {
    return Array.from({ length: this.invocation.journalLength }, (_, index) => index);
  }

  #entry(index: number): JournalEntry {
    const { first, entries } = this.#part;
    if (index < first || index >= first + entries.length)
      this.#part = this.#tables.journalPart(this.invocation, index);
    const entry = this.#part.entries[index - this.#part.first];
    if (entry === undefined) throw new Error(`The journal of ${this.invocation.id} has no entry ${index}`);
    return entry;
  }

  #completions(): ReadonlyMap<number, string> {
    if (this.#completed !== undefined) return this.#completed;
    const completed = new Map<number, string>();
    for (const index of this.#indexes()) {
      const entry = this.#entry(index);
      const message = isCommandType(entry.type) ? undefined : tryDecodeJournalEntry(entry);
      if (message === undefined || message.type === MessageType.Signal || !("completionId" in message))
        continue;
      const { result } = message as Extract<JournalMessage, { readonly result: unknown }>;
      completed.set(message.completionId, result.kind === "invocation-id" ? result.id : "");
    }
    return (this.#completed = completed);
  }
}

export class SqlJournalCache {
  readonly #tables: Tables;
  readonly #cache = new Map<string, LazyJournal>();
  #bytes = 0;

  constructor(tables: Tables) {
    this.#tables = tables;
  }

  read(row: Readonly<Invocation>): LazyJournal {
    const known = this.#cache.get(row.id);
    if (known !== undefined) return known;
    if (this.#cache.size >= JOURNALS_KEPT || this.#bytes + row.journalBytes > BYTES_KEPT) {
      this.#cache.clear();
      this.#bytes = 0;
    }
    const journal = new LazyJournal(row, this.#tables);
    this.#cache.set(row.id, journal);
    this.#bytes += row.journalBytes;
    return journal;
  }
}
