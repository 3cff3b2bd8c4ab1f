/**
 * An in-memory backend for a shared log, for tests and simulations. It implements the whole contract over an unreliable
 * network.
 */

import type {
  LogPositionRange,
  SharedLogStore,
  LogPutOutcome,
  SharedFiles,
  StoredLogEntry,
} from "../shared/shared-log-store.ts";

/** The maximum number of entries in one response. */
const READ_MAX = 64;

/** The stored data. Each server has its own `MemoryEntryStore` on the same `EntryMemory`. */
export class EntryMemory {
  first: number;
  readonly entries = new Map<number, Uint8Array>();
  readonly values = new Map<string, Uint8Array>();
  readonly files = new Map<string, readonly Uint8Array[]>();
  /** The maximum total size of all entries, in bytes. */
  capacityBytes: number = Number.POSITIVE_INFINITY;
  usedBytes = 0;
  /**
   * Simulates an unavailable standby. While this is true, every session that waits for the standby is terminated, as if by
   * an administrator.
   */
  isStandbyAway = false;
  /** An entry at the next position that was written by a terminated session. It blocks other writers but is not durable. */
  doubtful: Uint8Array | undefined;

  constructor(first = 1) {
    this.first = first;
  }

  get last(): number {
    return this.first - 1 + this.entries.size;
  }

  add(bytes: Uint8Array): void {
    this.entries.set(this.last + 1, bytes);
    this.usedBytes += bytes.length;
  }

  /** Ends the outage. The standby either catches up, or is promoted without the entry that it lacks. */
  standbyReturns(how: "catches up" | "is promoted"): void {
    if (this.doubtful !== undefined && how === "catches up") this.add(this.doubtful);
    this.doubtful = undefined;
    this.isStandbyAway = false;
  }

  /** Throws if the standby is unavailable. Call this before a response that implies durability. */
  requireStandby(): void {
    if (this.isStandbyAway) throw new Error("an administrator has ended the session");
  }
}

/**
 * Delivers a request to the backend and returns its response. The request can be delivered late, twice or never. The promise
 * rejects if no response arrives or if the request throws. The default implementation delivers immediately.
 */
export type RequestTransport = <T>(request: () => T) => Promise<T>;

export class MemoryEntryStore implements SharedLogStore {
  readonly localAddress = "127.0.0.1";
  readonly location = "memory";
  readonly files: SharedFiles;
  readonly #memory: EntryMemory;
  readonly #carry: RequestTransport;

  constructor(memory: EntryMemory, carry: RequestTransport = async (request) => request()) {
    this.#memory = memory;
    this.#carry = carry;
    this.files = createSharedFiles(memory, carry);
  }

  range(): Promise<LogPositionRange> {
    const memory = this.#memory;
    return this.#carry(() => {
      memory.requireStandby();
      return { first: memory.first, last: memory.last };
    });
  }

  /** The stored entries are always consecutive. */
  hasGaps(): Promise<boolean> {
    return this.#carry(() => false);
  }

  beginAt(position: number): Promise<void> {
    const memory = this.#memory;
    return this.#carry(() => {
      if (memory.entries.size === 0) memory.first = position;
    });
  }

  put(position: number, bytes: Uint8Array): Promise<LogPutOutcome> {
    const memory = this.#memory;
    // Copy with the constructor, because `slice` on a Buffer does not copy.
    const copy = new Uint8Array(bytes);
    return this.#carry(() => {
      if (position !== memory.last + 1 || memory.doubtful !== undefined) return "refused";
      if (memory.usedBytes + copy.length > memory.capacityBytes) return "full";
      if (memory.isStandbyAway) memory.doubtful = copy;
      memory.requireStandby();
      memory.add(copy);
      return "stored";
    });
  }

  read(from: number): Promise<readonly StoredLogEntry[]> {
    const memory = this.#memory;
    return this.#carry(() => {
      const stored = this.#visibleEntries(from);
      if (stored.length > 0 || memory.doubtful !== undefined) memory.requireStandby();
      return stored;
    });
  }

  readUnconfirmed(from: number): Promise<readonly StoredLogEntry[]> {
    return this.#carry(() => this.#visibleEntries(from));
  }

  #visibleEntries(from: number): readonly StoredLogEntry[] {
    const { first, last, entries, doubtful } = this.#memory;
    const stored: StoredLogEntry[] = [];
    for (let at = Math.max(from, first); at <= last + 1 && stored.length < READ_MAX; at++) {
      const bytes = at > last ? doubtful : entries.get(at);
      if (bytes !== undefined) stored.push({ position: at, bytes: bytes.slice() });
    }
    return stored;
  }

  trim(upTo: number): Promise<void> {
    const memory = this.#memory;
    return this.#carry(() => {
      for (; memory.first <= upTo && memory.first < memory.last; memory.first++) {
        memory.usedBytes -= memory.entries.get(memory.first)?.length ?? 0;
        memory.entries.delete(memory.first);
      }
    });
  }

  agree(name: string, value: Uint8Array): Promise<Uint8Array> {
    const { values } = this.#memory;
    return this.#carry(() => {
      if (!values.has(name)) values.set(name, value.slice());
      return values.get(name) as Uint8Array;
    });
  }

  recall(name: string): Promise<Uint8Array | undefined> {
    return this.#carry(() => this.#memory.values.get(name));
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}

function createSharedFiles({ files }: EntryMemory, carry: RequestTransport): SharedFiles {
  return {
    list: () => carry(() => [...files.keys()].toSorted()),
    write: async (name, contents) => {
      const chunks: Uint8Array[] = [];
      for await (const chunk of contents) chunks.push(chunk.slice());
      await carry(() => files.set(name, chunks));
    },
    read: async function* (name) {
      const chunks = await carry(() => files.get(name));
      if (chunks === undefined) throw new Error(`There is no file ${name}`);
      yield* chunks;
    },
    remove: (name) => carry(() => void files.delete(name)),
  };
}
