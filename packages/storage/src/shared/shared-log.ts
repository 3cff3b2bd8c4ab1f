/**
 * A log that several servers share. One server leads and writes. The others read, and any of them can take over.
 *
 * Safety does not depend on any clock, lease or lock. It rests on three things:
 * - An entry is stored only at the next position (`SharedLogStore.put`).
 * - To become leader, a server stores a `begin` entry directly after everything that it has read. From then on, every
 *   append by an older leader is rejected, because it expects a different position.
 * - The marks of the entries form a hash chain, which reveals if the backend has lost or replaced entries.
 *
 * The outcome of a `put` may be unknown, because its connection broke or its response never arrived. The entry is then
 * looked up. If it is absent, the same bytes are sent again for the same position. A delayed duplicate is therefore either
 * rejected or identical to the intended entry. This requires that nothing in an entry changes between attempts.
 *
 * Only one `put` is in flight at a time. With two, the first could be lost and the second could arrive after a new leader
 * has stored one entry. The second would then be at the next position, and would be stored. Followers also rely on this
 * rule: an entry is sent only after its predecessor is durable, so it confirms the entry whose mark it contains.
 *
 * An entry has the edition of its predecessor unless its batch needs a higher one, so a newer leader locks out no older member.
 */

import { randomBytes } from "node:crypto";

import { bytePartsLength, type ByteParts } from "@holdfast/engine/byte-parts";

import { errorMessage } from "../error-message.ts";
import {
  LogCorruptError,
  LogFailedError,
  LogTrimmedError,
  LogVersionError,
  type AppendOutcome,
  type LogBatch,
  type BatchToAppend,
  type PartitionLog,
  checkAppendPosition,
} from "../log/log.ts";
import {
  divergedLogError,
  corruptSharedLogError,
  encodeSharedLogEntry,
  ZERO_ENTRY_HASH,
  type SharedLogEntry,
  type LogEntryKind,
  type LogEntryHash,
  type DecodedEntry,
} from "./entry-codec.ts";
import type { SharedLogStore, StoredLogEntry } from "./shared-log-store.ts";
import { readVerifiedEntries, verifyEntries } from "./verified-read.ts";

/** The range of delays before an unknown outcome is looked up again, in milliseconds. */
const RETRY_MS_MIN = 10;
const RETRY_MS_MAX = 500;
/**
 * The response time above which an append is verified before it is reported as stored, in milliseconds. After such a delay,
 * the process might have been frozen, and another server might have become leader.
 */
const LATE_MS = 1_000;
/** The equivalent of `LATE_MS` for a verification, which takes several requests, in milliseconds. */
const LOOKED_LATE_MS = 3 * LATE_MS;
/** The verification of an entry of this size can be late every time, because it reads the entry. */
const LARGE_BYTES = 256 * 1024;
const EMPTY = new Uint8Array(0);
/** The name of an empty agreed value that is set once the log has its first entry. */
export const LOG_NONEMPTY_KEY = "is used";

export type SharedLogOptions = {
  readonly store: SharedLogStore;
  /** This server's name and address, for the other servers. At most 255 bytes. */
  readonly writer: string;
  /** The highest edition that this program supports. */
  readonly edition: number;
  /** The lowest edition that this program can write. Default: `edition`. */
  readonly editionMin?: number;
  /** Returns the highest position that may be trimmed, whatever the caller requests. By default, there is no limit. */
  readonly trimMax?: () => number;
  /** Returns eight random bytes, which distinguish `begin` entries from the same server. */
  readonly nonce?: () => Uint8Array;
  readonly now?: () => number;
  readonly wait?: (ms: number) => Promise<void>;
};

/** The newest entry that this process has seen, which identifies the leader. */
export type LastSharedLogEntry = Pick<
  DecodedEntry,
  "kind" | "edition" | "epoch" | "position" | "writer" | "mark"
>;

type EntryContents = {
  readonly kind: LogEntryKind;
  readonly payload: ByteParts;
  readonly writer?: string | undefined;
  /** See `BatchToAppend.edition`. */
  readonly edition?: number | undefined;
};

type Append = {
  readonly position: number;
  readonly bytes: Uint8Array;
  readonly end: LastSharedLogEntry;
  readonly hasRecords: boolean;
  readonly resolve: (outcome: AppendOutcome) => void;
  readonly reject: (reason: Error) => void;
};

/** The log was moved elsewhere and no longer accepts writes. */
export class LogMovedError extends Error {
  override readonly name = "LogMovedError";
}

export class SharedLog implements PartitionLog {
  readonly #options: SharedLogOptions;
  readonly #store: SharedLogStore;
  readonly #editionMin: number;
  readonly #nonce: () => Uint8Array;
  readonly #now: () => number;
  readonly #wait: (ms: number) => Promise<void>;
  #first: number;
  #end: LastSharedLogEntry;
  /** The entry after `#end`, if `poll` has read it but does not know that it is durable. */
  #unconfirmed: DecodedEntry | undefined;
  /** The marks of the entries that a checkpoint may still need. */
  readonly #marks = new Map<number, LogEntryHash>();
  #epoch = 0;
  #isLeading = false;
  #isFenced = false;
  /** The position before this process's `begin` entry. Set until the hash chain has been verified from that position. */
  #unproved: number | undefined;
  /**
   * The time at which this process last started to store an entry, in milliseconds. A leader stores an entry at least twice
   * per second unless it is frozen.
   */
  #putAt = 0;
  /** The size of the last entry that this process has appended. */
  #appendedBytes = 0;
  #confirmations = 0;
  /** Appends that have not resolved, oldest first. */
  #appends: Append[] = [];
  /** The entry that the next append must follow. */
  #last: LastSharedLogEntry;
  #working: Promise<void> | undefined;
  #isClosed = false;
  #trouble: string | undefined;
  #failure: Error | undefined;
  #onAppended: ((needsSuccessor: boolean) => void) | undefined;
  #onFailed: ((reason: Error) => void) | undefined;

  /** Opens the log by reading its last entry. Fails with `LogCorruptError` if the log once had entries and now has none. */
  static async open(options: SharedLogOptions): Promise<SharedLog> {
    const { store } = options;
    // Read the flag before the range, because another server may write the first entry in between.
    const isUsed = (await store.recall(LOG_NONEMPTY_KEY)) !== undefined;
    const { first, last } = await store.range();
    if (last >= first) {
      const [entry] = await readVerifiedEntries(store, last);
      if (entry !== undefined) return new SharedLog(options, first, toLogEnd(entry));
      // A leader can append and trim after the range was read.
      if ((await store.range()).first > last) return await SharedLog.open(options);
      throw corruptSharedLogError(last, "the newest entry cannot be read");
    }
    if (isUsed) throw divergedLogError(first, "it previously had entries, but is now empty");
    return new SharedLog(options, first, {
      kind: "end",
      edition: options.editionMin ?? options.edition,
      epoch: 0,
      position: last,
      writer: "",
      mark: ZERO_ENTRY_HASH,
    });
  }

  private constructor(options: SharedLogOptions, first: number, end: LastSharedLogEntry) {
    this.#options = options;
    this.#store = options.store;
    this.#editionMin = options.editionMin ?? options.edition;
    this.#nonce = options.nonce ?? (() => randomBytes(8));
    this.#now = options.now ?? (() => performance.now());
    this.#wait = options.wait ?? ((ms) => new Promise((resolve) => setTimeout(resolve, ms)));
    this.#first = first;
    this.#end = end;
    this.#last = end;
    this.#marks.set(end.position, end.mark);
  }

  /** The epoch in which this process leads, or 0 before `lead`. */
  get epoch(): number {
    return this.#epoch;
  }

  get end(): LastSharedLogEntry {
    return this.#end;
  }

  /** Like `end`, but includes an entry that `poll` has withheld. A failover of the backend can lose that entry. */
  get lastRead(): LastSharedLogEntry {
    return this.#unconfirmed ?? this.#end;
  }

  /** The entry that `poll` has withheld, unless it is only a heartbeat. */
  get withheldRecords(): LastSharedLogEntry | undefined {
    return this.#unconfirmed?.payload.length === 0 ? undefined : this.#unconfirmed;
  }

  /** Returns true if an entry that `poll` withheld is missing or was replaced. Call this directly after the following read. */
  hasLost({ position, mark }: LastSharedLogEntry): boolean {
    return (this.#marks.get(position) ?? this.#unconfirmed?.mark) !== mark;
  }

  /** True if the newest entry is from a program that cannot read this program's entries. */
  get followsOlderEdition(): boolean {
    return this.#end.edition < this.#editionMin;
  }

  tail(): number {
    return this.#end.position;
  }

  head(): number {
    return this.#first;
  }

  readonly isShared: boolean = true;

  /** True if this process may write. Becomes false when it finds that another process has taken over. */
  get isLeading(): boolean {
    return this.#isLeading;
  }

  /** The number of appends that have shown that this process still leads. The rejection of a full log also shows that. */
  get confirmations(): number {
    return this.#confirmations;
  }

  get trouble(): string | undefined {
    return this.#trouble;
  }

  /**
   * The size of the largest entry that the append in flight may transfer, or undefined if no append is in flight. A verification
   * also reads the previous entry.
   */
  get pendingBytes(): number | undefined {
    const [append] = this.#appends;
    return append && Math.max(append.bytes.length, this.#appendedBytes);
  }

  /** Sends a write that the backend always rejects. Like an append, it waits or fails while the backend has paused writes. */
  async probe(): Promise<void> {
    await this.#store.put(Number.MAX_SAFE_INTEGER, EMPTY);
  }

  /** True if another process has taken over from this one. */
  get isFenced(): boolean {
    return this.#isFenced;
  }

  /** Returns the mark of a position that has not been trimmed. */
  markOf(position: number): Uint8Array {
    const mark = this.#marks.get(position);
    if (mark === undefined) throw new Error(`Cannot mark position ${position} of the shared log`);
    return Buffer.from(mark, "latin1");
  }

  /**
   * Returns true if the log continues from a checkpoint that was taken at `position`, or false if the entries after it were
   * trimmed. Fails with `LogCorruptError` if the checkpoint belongs to a different history. Call this before reading
   * anything.
   */
  async continues(position: number, markOfCheckpoint: Uint8Array): Promise<boolean> {
    const mark = Buffer.from(markOfCheckpoint).toString("latin1");
    // Other servers may have appended entries and taken the checkpoint since this log was opened.
    while (position > this.tail()) {
      // Read the range first, because an entry that is appended after the empty read would make a loss look like a gap.
      const { last } = await this.#store.range();
      if ((await this.next()).length > 0) continue;
      if (last >= position) throw corruptSharedLogError(this.tail() + 1, "an entry is missing");
      throw divergedLogError(position, `it ends at ${last}, before the position of a checkpoint`);
    }
    const isEnd = position === this.tail();
    const [entry] = isEnd ? [] : await readVerifiedEntries(this.#store, position + 1);
    if (!isEnd && entry === undefined) {
      await this.#requireTrimmed(position + 1);
      return false;
    }
    if ((entry?.previous ?? this.#end.mark) !== mark)
      throw divergedLogError(position, "its history does not match the checkpoint");
    this.#marks.set(position, mark);
    return true;
  }

  /**
   * Returns true if the backend's entries continue from this mark at `position`. Returns false for another history, for a
   * position after `tail`, and if the following entry was trimmed.
   */
  async confirms(position: number, mark: Uint8Array): Promise<boolean> {
    const expected = Buffer.from(mark).toString("latin1");
    const { end } = this;
    if (position > end.position || position + 1 < this.#first) return false;
    const [next] = await readVerifiedEntries(this.#store, position + 1);
    // A leader that was frozen during a restore would otherwise adopt the restored log's checkpoints, and remove them as outdated.
    if (this.#epoch > 0 && !(await this.#requireOwnHistory())) await this.#requireTail();
    if (next !== undefined) return next.previous === expected;
    if (position < end.position) {
      await this.#requireTrimmed(position + 1);
      return false;
    }
    // A log that starts after a copied checkpoint has no entry until it has a leader.
    const [last] = end.epoch === 0 ? [end] : await readVerifiedEntries(this.#store, position);
    return last?.mark === expected;
  }

  /** Advances `tail` to the entries that were stored since the log was opened. Call this before reading anything. */
  async catchUp(): Promise<void> {
    const { last } = await this.#store.range();
    while (this.tail() < last) if ((await this.next()).length === 0) return;
  }

  /**
   * Verifies the stored entries that one request returns, starting at `from`. Returns the position for the next call, which
   * starts over after the newest entry. Fails with `LogCorruptError`.
   */
  async verify(from: number): Promise<number> {
    const tail = this.tail();
    const at = Math.max(from, (await this.#store.range()).first);
    if (at > tail) return 0;
    const last = (await readVerifiedEntries(this.#store, at)).at(-1)?.position;
    if (last === undefined) return await this.#requireTrimmed(at);
    return last < tail ? last + 1 : 0;
  }

  async *read(from: number): AsyncIterable<LogBatch> {
    if (!Number.isSafeInteger(from) || from < 1) throw new Error(`Cannot read the log from position ${from}`);
    const to = this.tail();
    let previous = this.#marks.get(from - 1);
    for (let at = from; at <= to;) {
      for (const entry of await this.#readEntries(at, previous)) {
        if (entry.position > to) return;
        this.#marks.set(entry.position, entry.mark);
        previous = entry.mark;
        at = entry.position + 1;
        yield toBatch(entry);
      }
    }
  }

  /** Throws if the log has moved, because nothing can follow a `moved` entry. */
  #requireNotMoved(): void {
    if (this.#end.kind === "moved") throw new LogMovedError(`The log has moved to ${this.#end.writer}`);
  }

  /** Returns the entries that other servers have stored since the last read, if any. Only a follower may call this. */
  async next(): Promise<readonly LogBatch[]> {
    this.#requireNotMoved();
    const stored = await this.#store.read(this.tail() + 1);
    return this.#accept(
      stored.length === 0 ? [] : await this.#readEntries(this.tail() + 1, this.#end.mark, stored),
    );
  }

  /**
   * Like `next`, but causes no write in the backend while the leader stays the same. It withholds the newest entry until that has
   * a successor, so call `next` if the leader is silent.
   *
   * `durablePosition` also releases the entry. It must come from the leader of `end.epoch` or an earlier one. A leader never
   * sends two different batches for one position, so its report identifies the entry.
   */
  async poll(durablePosition = 0): Promise<readonly LogBatch[]> {
    if (this.#store.readUnconfirmed === undefined) return await this.next();
    this.#requireNotMoved();
    const { position, mark } = this.lastRead;
    const stored = await this.#store.readUnconfirmed(position + 1);
    const entries = this.#unconfirmed === undefined ? [] : [this.#unconfirmed];
    try {
      entries.push(...verifyEntries(stored, position + 1, mark));
    } catch {
      // A failover may have replaced the withheld entry. Only a confirmed read can show that the log is damaged or trimmed.
      return await this.next();
    }
    // A change of the leader must not wait for another entry.
    if (entries.some(({ kind, edition }) => kind !== "records" || edition > this.#options.edition))
      return await this.next();
    const unconfirmed = this.tail() + entries.length > durablePosition ? entries.pop() : undefined;
    return this.#accept(entries, unconfirmed);
  }

  /** Advances the log over durable entries of other servers. */
  #accept(entries: readonly DecodedEntry[], unconfirmed?: DecodedEntry): readonly LogBatch[] {
    this.#unconfirmed = unconfirmed;
    for (const entry of entries) {
      this.#marks.set(entry.position, entry.mark);
      this.#end = toLogEnd(entry);
    }
    this.#last = this.#end;
    return entries.map(toBatch);
  }

  /** Reads and verifies at least one entry, starting at `at`. `stored` holds the entries if they were already read. */
  async #readEntries(
    at: number,
    previous: LogEntryHash | undefined,
    stored?: readonly StoredLogEntry[],
  ): Promise<readonly DecodedEntry[]> {
    const entries = await readVerifiedEntries(this.#store, at, previous, stored);
    const newest = entries.find(({ edition }) => edition > this.#options.edition);
    if (newest !== undefined) {
      throw new LogVersionError(
        `The shared log contains records from a newer version of Holdfast, starting at position ${newest.position}. Upgrade this server`,
      );
    }
    if (entries.length > 0) return entries;
    this.#first = await this.#requireTrimmed(at);
    throw new LogTrimmedError(at, this.#first);
  }

  /** Checks that an entry that cannot be found was trimmed, and fails otherwise. Returns the first remaining position. */
  async #requireTrimmed(position: number): Promise<number> {
    const { first } = await this.#store.range();
    if (first <= position) throw corruptSharedLogError(position, "an entry is missing");
    return first;
  }

  /**
   * Tries to become the leader. Returns false if another server has stored an entry that this process has not seen yet. In
   * that case, call `next` to read it. Fails with `LogCorruptError` if the log's history differs from the one that this
   * process has read.
   */
  async lead(): Promise<boolean> {
    this.#requireNotMoved();
    const begin = this.#entry({ kind: "begin", payload: this.#nonce() }, this.#end.epoch + 1, this.#end);
    this.#putAt = this.#now();
    const outcome = await this.#store.put(begin.end.position, begin.bytes);
    if (outcome !== "stored") {
      if (outcome === "full") throw new Error("The shared log is full");
      if (outcome === "refused") await this.#requireTail();
      return false;
    }
    // Verify the chain. A backend that has lost entries may hold different entries at the same positions, and would still
    // have accepted the put.
    this.#unproved ??= this.tail();
    if (this.#unproved >= this.#first) await readVerifiedEntries(this.#store, this.#unproved);
    this.#unproved = undefined;
    // Set the flag on every takeover, because the first leader may have died before setting it.
    await this.#store.agree(LOG_NONEMPTY_KEY, EMPTY);
    this.#epoch = begin.end.epoch;
    this.#isLeading = true;
    this.#unconfirmed = undefined;
    this.#advance(begin.end);
    this.#last = this.#end;
    return true;
  }

  append(batch: BatchToAppend, expectedTail: number): Promise<AppendOutcome> {
    const next = this.#last.position + 1;
    const { position, payload, edition } = batch;
    if (this.#isClosed || !this.#isLeading)
      return Promise.reject(new LogFailedError("Cannot append to the log: it is closed"));
    const rejection = checkAppendPosition(position, expectedTail, next);
    if (rejection !== undefined) return Promise.reject(rejection);
    return this.#append({ kind: "records", payload, edition });
  }

  /** The error after which this log accepts no more appends. */
  get failure(): Error | undefined {
    return this.#failure;
  }

  /**
   * Stops leading and writes an `end` entry, so that another server can take over immediately. Call this only when no append
   * is in flight. `writer` replaces this server's name in that entry.
   */
  async resign(writer?: string): Promise<void> {
    if (!this.#isLeading || this.#failure !== undefined) return;
    await this.#append({ kind: "end", payload: EMPTY, writer });
    this.#isLeading = false;
  }

  /** Ends the log permanently. `to` is where it continues. Returns false if another server has become leader in the meantime. */
  async move(to: string): Promise<boolean> {
    const outcome = await this.#append({ kind: "moved", payload: EMPTY, writer: to });
    this.#isLeading = false;
    return outcome === "ok";
  }

  #append(contents: EntryContents): Promise<AppendOutcome> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    const { bytes, end } = this.#entry(contents, this.#epoch, this.#last);
    this.#last = end;
    const { promise, resolve, reject } = Promise.withResolvers<AppendOutcome>();
    const hasRecords = bytePartsLength(contents.payload) > 0;
    this.#appends.push({ position: end.position, bytes, end, hasRecords, resolve, reject });
    this.#working ??= this.#work();
    return promise;
  }

  #entry(
    { kind, payload, writer = this.#options.writer, edition: needed = 0 }: EntryContents,
    epoch: number,
    after: LastSharedLogEntry,
  ): { readonly bytes: Uint8Array; readonly end: LastSharedLogEntry } {
    const edition = Math.max(this.#editionMin, after.edition, needed);
    const position = after.position + 1;
    const { bytes, mark } = encodeSharedLogEntry({
      kind,
      edition,
      epoch,
      position,
      previous: after.mark,
      writer,
      payload,
    });
    return { bytes, end: { kind, edition, epoch, position, writer, mark } };
  }

  /** Processes the pending appends in order until there are none. */
  async #work(): Promise<void> {
    try {
      for (let append = this.#appends[0]; append !== undefined; append = this.#appends[0]) {
        const outcome = await this.#settle(append);
        this.#trouble = undefined;
        if (outcome === "ok" || outcome === "full") this.#confirmations += 1;
        if (outcome === "ok") {
          this.#appends.shift();
          this.#appendedBytes = append.bytes.length;
          this.#advance(append.end);
          append.resolve("ok");
          this.#onAppended?.(append.hasRecords && this.#store.readUnconfirmed !== undefined);
        } else this.#resolvePending(outcome);
      }
    } catch (error) {
      this.#fail(error instanceof Error ? error : new Error(String(error)));
    }
    this.#working = undefined;
  }

  /** Resolves all pending appends with this outcome. After "full", they may be retried. */
  #resolvePending(outcome: Exclude<AppendOutcome, "ok">): void {
    const pending = this.#appends;
    this.#appends = [];
    this.#last = this.#end;
    if (outcome !== "full") this.#isLeading = false;
    if (outcome === "fenced") this.#isFenced = true;
    for (const { resolve } of pending) resolve(outcome);
  }

  async #settle(append: Append): Promise<AppendOutcome> {
    let requestedAt = this.#now();
    // Check the log first if this leader has not written for a while. The backend might have been restored, and have accepted the
    // same number of entries from another leader. It would then store this entry, which would break that leader's chain.
    const wasSilent = requestedAt - this.#putAt >= LATE_MS;
    this.#putAt = requestedAt;
    const isLate = (ms: number): boolean => this.#now() - requestedAt >= ms;
    let outcome = wasSilent
      ? "unknown"
      : await this.#store.put(append.position, append.bytes).catch(() => "unknown" as const);
    if (outcome === "stored" && !isLate(LATE_MS)) return "ok";
    for (let pauseMs = RETRY_MS_MIN; ; pauseMs = Math.min(2 * pauseMs, RETRY_MS_MAX)) {
      try {
        requestedAt = this.#now();
        const found = await this.#find(append);
        if (found !== "fenced" && isLate(LOOKED_LATE_MS)) {
          if ((this.pendingBytes ?? 0) < LARGE_BYTES) continue;
          // A takeover since the lookup would have extended the log.
          requestedAt = this.#now();
          const { last } = await this.#store.range();
          if (last !== (found === "ok" ? append.position : this.tail()) || isLate(LATE_MS)) continue;
        }
        if (found !== "absent") return found;
        if (outcome === "full") return "full";
        requestedAt = this.#putAt = this.#now();
        outcome = await this.#store.put(append.position, append.bytes);
        if (outcome === "stored") {
          if (isLate(LATE_MS)) continue;
          return "ok";
        }
      } catch (error) {
        if (error instanceof LogCorruptError) throw error;
        if (this.#isClosed) return "unknown";
        this.#trouble = errorMessage(error);
        outcome = "unknown";
      }
      if (outcome !== "full") await this.#wait(pauseMs);
    }
  }

  /** Looks up whether an append was stored. Returns "fenced" if another server leads. */
  async #find({ position, end }: Append): Promise<"ok" | "fenced" | "absent"> {
    const { first, last } = await this.#store.range();
    if (last < position) {
      if (last < position - 1) throw divergedLogError(position - 1, `it now ends at ${last}`);
      await this.#requireOwnHistory();
      return "absent";
    }
    // One read usually returns all entries that are needed, so that a large entry is transferred only once.
    const fetched =
      last === position && position > first ? await readVerifiedEntries(this.#store, position - 1) : [];
    const entryAt = async (at: number): Promise<(typeof fetched)[number] | undefined> =>
      fetched.find((entry) => entry.position === at) ?? (await readVerifiedEntries(this.#store, at))[0];
    const newest = await entryAt(last);
    const isLed = newest?.epoch === end.epoch && newest.kind !== "end";
    if (!isLed || first > position) return "fenced";
    const stored = await entryAt(position);
    if (stored === undefined) {
      // A newer leader can trim the entry after the range was read.
      await this.#requireTrimmed(position);
      return "fenced";
    }
    if (stored.mark !== end.mark)
      throw divergedLogError(
        position,
        "it contains an entry that is attributed to this server, but that this server did not write",
      );
    const before = position > first ? await entryAt(position - 1) : undefined;
    if (before !== undefined && before.mark !== stored.previous)
      throw divergedLogError(position, "the entry does not follow from the previous entry");
    return "ok";
  }

  /** Fails if the newest entry that this process has seen was replaced. Returns false if that entry is missing. */
  async #requireOwnHistory(): Promise<boolean> {
    const { position, mark } = this.#end;
    const [stored] = await this.#store.read(position);
    if (stored?.position !== position) return false;
    const [entry] = await readVerifiedEntries(this.#store, position, undefined, [stored]);
    if (entry !== undefined && entry.mark !== mark)
      throw divergedLogError(position, "its history does not match the entries that this server wrote");
    return entry !== undefined;
  }

  /** Fails if the log has lost entries that this process has seen, or if its next entry exists but cannot be read. */
  async #requireTail(): Promise<void> {
    const { last } = await this.#store.range();
    if (last < this.tail()) throw divergedLogError(this.tail(), `it now ends at ${last}`);
    const next = this.tail() + 1;
    // The entry is not applied here, so its edition does not matter.
    if (last >= next && (await readVerifiedEntries(this.#store, next, this.#end.mark)).length === 0)
      throw new LogTrimmedError(next, await this.#requireTrimmed(next));
  }

  #advance(end: LastSharedLogEntry): void {
    this.#end = end;
    this.#marks.set(end.position, end.mark);
  }

  /** Only the leader removes entries. On a follower, this just drops the marks that are no longer needed. */
  async trim(upTo: number): Promise<void> {
    if (upTo > this.tail())
      throw new Error(`Cannot trim the log up to ${upTo}: it is durable only up to ${this.tail()}`);
    for (const position of this.#marks.keys()) if (position < upTo) this.#marks.delete(position);
    const last = Math.min(upTo, this.#options.trimMax?.() ?? upTo, this.tail() - 1);
    if (!this.#isLeading || last < this.#first) return;
    // The backend does not fence a trim. If the log was restored while this process was frozen, no checkpoint covers its entries.
    if (!(await this.#requireOwnHistory())) return;
    await this.#store.trim(last);
    this.#first = last + 1;
  }

  /** Sets the listener for durable appends. Its argument is true if followers withhold records until the next entry. */
  onAppended(listener: ((needsSuccessor: boolean) => void) | undefined): void {
    this.#onAppended = listener;
  }

  onFailed(listener: (reason: Error) => void): void {
    this.#onFailed = listener;
    if (this.#failure !== undefined) listener(this.#failure);
  }

  #fail(reason: Error): void {
    if (this.#failure !== undefined) return;
    this.#failure = reason;
    this.#isLeading = false;
    const failed = this.#appends;
    this.#appends = [];
    for (const { reject } of failed) reject(reason);
    this.#onFailed?.(reason);
  }

  /** Waits for in-flight appends, unless the backend stops responding. Leaves the store open. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#working;
  }
}

function toLogEnd({ kind, edition, epoch, position, writer, mark }: DecodedEntry): LastSharedLogEntry {
  return { kind, edition, epoch, position, writer, mark };
}

function toBatch({ kind, position, payload }: SharedLogEntry): LogBatch {
  return { position, payload: kind === "records" ? payload : EMPTY };
}
