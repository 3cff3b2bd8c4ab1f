/**
 * The port to a system that keeps a shared log: a database or a messaging system of somebody else, which orders and replicates. It
 * keeps entries with the numbers 1, 2, 3 ... ("positions"), a few values that all servers agree on, and files for checkpoints.
 *
 * Contract, proven for every implementation by `entry-store.contract.ts`:
 * - `put` stores an entry only as the exact next one, decided where the system orders its writes. Of several writers, one wins.
 * - What was stored is durable on as many disks as the system is set up for. It is never changed, and only `trim` removes it.
 * - The same holds for the entries and values that `range`, `read`, `agree` and `recall` report. A system may have an entry that is not on
 *   enough disks yet, and may still lose it: these methods then wait, or reject. Such an entry may make a `put` "refused".
 * - A method that rejects has an unknown outcome: its request may still be carried out, also much later.
 * - No method waits for ever. What takes longer than a few seconds rejects.
 */

export type EntryRange = {
  /** Position of the oldest entry; that of the first one to come if there is none. */
  readonly first: number;
  /** Position of the newest entry; `first - 1` if there is none. */
  readonly last: number;
};

export type StoredEntry = { readonly position: number; readonly bytes: Uint8Array };

/** "refused": the position is not the next one. "full": there is no space. Nothing was stored in both cases. */
export type PutOutcome = "stored" | "refused" | "full";

export interface EntryStore {
  /** Address of this machine in the network in which the system was reached. */
  readonly localAddress: string;
  /** What an operator has to know: a setting of the system with which it loses entries. */
  readonly caution?: string | undefined;
  /** Space that the entries may take. Undefined: as much as the disks have. */
  readonly bytesMax?: number | undefined;
  range(): Promise<EntryRange>;
  /** For a log that continues another one: its first entry gets this position. Only before it is stored; later calls change nothing. */
  beginAt(position: number): Promise<void>;
  /** The first entry of all is stored at `EntryRange.first`. */
  put(position: number, bytes: Uint8Array): Promise<PutOutcome>;
  /**
   * Entries from `from` on, in order, some megabytes at most. Empty if there are none yet. If the first one is not `from`, that was
   * trimmed, or is missing from the copy that answered.
   */
  read(from: number): Promise<readonly StoredEntry[]>;
  /** Like `read`, from another copy of the data. Absent if the system hides its copies, and keeps them equal by itself. */
  readElsewhere?(from: number): Promise<readonly StoredEntry[]>;
  /** Removes entries up to this one. The newest entry always stays. */
  trim(upTo: number): Promise<void>;
  /** The value of this name. The first caller of all sets it, and it never changes. */
  agree(name: string, value: Uint8Array): Promise<Uint8Array>;
  /** The same without setting it. */
  recall(name: string): Promise<Uint8Array | undefined>;
  readonly files: SharedFiles;
  close(): Promise<void>;
}

/** Large files that all servers can read. */
export interface SharedFiles {
  /** Names of complete files, in their order. */
  list(): Promise<readonly string[]>;
  /** The file exists when this has resolved, and not before. `bytes`: its length. */
  write(name: string, contents: AsyncIterable<Uint8Array>, bytes: number): Promise<void>;
  read(name: string): AsyncIterable<Uint8Array>;
  remove(name: string): Promise<void>;
}
