/**
 * Stores the restarts that are proceeding in slices, in the `meta` table. One row lists them. Each restart has a row for its
 * plan, and a row for each notification that arrived while its journal was being copied.
 */
import { must } from "../assert.ts";
import { BinaryReader, BinaryWriter } from "../codec/binary.ts";
import { decodeJournalChunk, encodeJournalChunk } from "../codec/journal-codec.ts";
import { decodeRestartPlanEntry, encodeRestartPlanEntry } from "../codec/restart-slice-codec.ts";
import type { PlannedRestart } from "../log-record.ts";
import type { JournalEntry } from "../rows.ts";
import { metaTable, type StoreReader, type Table } from "./table.ts";

/** The key of the list, and the prefix of all other keys. */
const RESTARTS = "restarts/";

/** The buffered notifications have the sequence numbers head <= n < tail. */
type Progress = { readonly id: string; readonly original: string; head: number; tail: number };

const writer = new BinaryWriter();

export class RestartTables {
  readonly table: Table<Uint8Array>;

  constructor(source: StoreReader) {
    this.table = metaTable(source, { encode: (bytes) => bytes, decode: (bytes) => bytes });
  }

  /** The IDs of the new invocations, oldest first. */
  get ids(): readonly string[] {
    return this.#list().map(({ id }) => id);
  }

  /** Returns true if a restart is copying the journal of this invocation. */
  isCopying(id: string): boolean {
    return this.#list().some(({ original }) => original === id);
  }

  plan(id: string): PlannedRestart {
    return decodeRestartPlanEntry(new BinaryReader(must(this.table.get(RESTARTS + id), `plan of ${id}`)));
  }

  add(restart: PlannedRestart): void {
    const { id: original, newId: id } = restart.record;
    encodeRestartPlanEntry(writer, restart);
    this.table.insert(RESTARTS + id, writer.takeShared(), true);
    this.#setList([...this.#list(), { id, original, head: 0, tail: 0 }]);
  }

  buffer(id: string, entry: JournalEntry): void {
    const list = this.#list();
    const progress = findProgress(list, id);
    this.table.insert(`${RESTARTS}${id}/${progress.tail++}`, encodeJournalChunk([entry]), true);
    this.#setList(list);
  }

  /** Removes and returns the oldest buffered notifications. Removes the restart if none are left. */
  drain(id: string, countMax: number, bytesMax: number): readonly JournalEntry[] {
    const list = this.#list();
    const progress = findProgress(list, id);
    const entries: JournalEntry[] = [];
    for (let bytes = 0; progress.head < progress.tail && entries.length < countMax && bytes < bytesMax;) {
      const key = `${RESTARTS}${id}/${progress.head++}`;
      const value = must(this.table.get(key), key);
      bytes += value.length;
      entries.push(...decodeJournalChunk(value));
      this.table.delete(key);
    }
    const isEmpty = progress.head === progress.tail;
    if (isEmpty) this.table.delete(RESTARTS + id);
    this.#setList(isEmpty ? list.filter((each) => each !== progress) : list);
    return entries;
  }

  #list(): readonly Progress[] {
    const value = this.table.get(RESTARTS);
    return value === undefined ? [] : (new BinaryReader(value).json() as Progress[]);
  }

  #setList(list: readonly Progress[]): void {
    if (this.table.get(RESTARTS) !== undefined) this.table.delete(RESTARTS);
    if (list.length === 0) return;
    writer.json(list);
    this.table.insert(RESTARTS, writer.takeShared());
  }
}

function findProgress(list: readonly Progress[], id: string): Progress {
  return must(
    list.find((each) => each.id === id),
    `restart ${id}`,
  );
}
