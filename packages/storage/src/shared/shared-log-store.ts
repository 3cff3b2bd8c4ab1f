/**
 * The interface to the backend that stores a shared log: an external database or messaging system that provides ordering and
 * replication. It stores entries numbered 1, 2, 3 ... ("positions"), a few values that all servers agree on, and checkpoint
 * files.
 *
 * `shared-log-store.contract.ts` tests every implementation against this contract:
 * - `put` stores an entry only at the next position. The backend checks this at the point where it orders its writes.
 *   If several writers compete, one wins.
 * - A stored entry is durable on as many disks as the backend is configured for. It never changes, and only `trim`
 *   removes it.
 * - The entries and values that `range`, `read`, `agree` and `recall` return are equally durable. If the backend has
 *   an entry that is not yet on enough disks and could still be lost, these methods wait or reject. Such an entry may
 *   cause a `put` to return "refused".
 * - If a method rejects, its outcome is unknown. Its request might still be executed, even much later.
 * - No method waits indefinitely. A call that takes longer than a few seconds rejects.
 */

export type LogPositionRange = {
  /** The position of the oldest entry. If there is none, the position that the first entry will have. */
  readonly first: number;
  /** The position of the newest entry, or `first - 1` if there is none. */
  readonly last: number;
};

export type StoredLogEntry = { readonly position: number; readonly bytes: Uint8Array };

/**
 * "refused" means that the position is not the next one, and "full" means that there is no space. In both cases, nothing was
 * stored.
 */
export type LogPutOutcome = "stored" | "refused" | "full";

export interface SharedLogStore {
  /** This machine's address on the network over which it reached the backend. */
  readonly localAddress: string;
  /**
   * The name of the log inside its backend, such as the database and the schema. It omits the host, which differs between
   * servers and changes in a failover.
   */
  readonly location: string;
  /** A warning for the operator, if the backend is configured in a way that can lose entries. It can change. */
  readonly caution?: string | undefined;
  /** The space available for entries, in bytes. Undefined if only the disks limit it. */
  readonly bytesMax?: number | undefined;
  range(): Promise<LogPositionRange>;
  /** Returns true if entries inside `range` are missing, for example because an operator deleted them. It may scan the log. */
  hasGaps(): Promise<boolean>;
  /** Sets the position of the first entry, for a log that continues another one. Has no effect once an entry has been stored. */
  beginAt(position: number): Promise<void>;
  /** Stores an entry. The very first entry must be stored at `LogPositionRange.first`. */
  put(position: number, bytes: Uint8Array): Promise<LogPutOutcome>;
  /**
   * Returns up to a few megabytes of entries, in order, starting at `from`. The result is empty if there are none yet. If
   * the first entry is not at `from`, that position was trimmed or is missing from the replica that responded.
   */
  read(from: number): Promise<readonly StoredLogEntry[]>;
  /**
   * Like `read`, but never writes to the backend, so a failover could still lose the entries. Absent if `read` needs no write.
   */
  readUnconfirmed?(from: number): Promise<readonly StoredLogEntry[]>;
  /**
   * Like `read`, but reads from another replica. Absent if the backend hides its replicas and keeps them consistent
   * automatically.
   */
  readElsewhere?(from: number): Promise<readonly StoredLogEntry[]>;
  /** Removes the entries up to this position. The newest entry is always kept. */
  trim(upTo: number): Promise<void>;
  /** Returns the agreed value with this name. The first caller's `value` is stored, and never changes afterward. */
  agree(name: string, value: Uint8Array): Promise<Uint8Array>;
  /** Returns the agreed value with this name without setting it. */
  recall(name: string): Promise<Uint8Array | undefined>;
  readonly files: SharedFiles;
  close(): Promise<void>;
}

/**
 * A backend calls this function before it creates anything, and does not open the log if the function throws. `suffixes` has an
 * item for each existing log whose name starts with the name of this log: the rest of that name, which is empty for this log.
 * The backend may omit the call if this log has entries.
 */
export type BeforeLogOpenHook = (suffixes: readonly string[]) => void;

/** A part of a shared file was lost, or the file was removed while it was being read. */
export class FileIncompleteError extends Error {
  override readonly name = "FileIncompleteError";

  constructor(file: string) {
    super(`File ${file} is incomplete, or was removed while it was being read`);
  }
}

export interface SharedFiles {
  /** Returns the names of the complete files, in sorted order. */
  list(): Promise<readonly string[]>;
  /** Writes a file of `bytes` bytes. The file exists once this resolves, and not before. */
  write(name: string, contents: AsyncIterable<Uint8Array>, bytes: number): Promise<void>;
  /** Fails with `FileIncompleteError` if a part of the file is missing. */
  read(name: string): AsyncIterable<Uint8Array>;
  remove(name: string): Promise<void>;
}
