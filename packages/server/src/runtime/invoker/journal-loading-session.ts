/**
 * Opens a session whose journal is too long to read and send in one tick. Calls that the engine makes in the meantime are
 * queued, and reach the handler in order after the journal.
 */
import type { JournalEntry } from "@holdfast/engine";
import type { SuspendMode } from "@holdfast/protocol";

import type { SdkSession } from "./transport.ts";

/** The cost of one slice. A journal up to this cost is sent immediately. */
export const JOURNAL_LOAD_BUDGET = 500;
/** The number of bytes that cost as much as one more entry. */
const BYTES_PER_COST = 4_096;

export function journalLoadWorkUnits(entries: number, bytes: number): number {
  return entries + bytes / BYTES_PER_COST;
}

export type SessionJournalSource = {
  /** The number of entries with which the attempt starts. */
  readonly length: number;
  /** See `Transport.streamsJournal`. */
  readonly isStreamed: boolean;
  /** Returns at least one entry from `index` on, or undefined if a record has ended the attempt. */
  readonly read: (index: number) => readonly JournalEntry[] | undefined;
  /** Opens the transport's session with `sent`, which is a prefix of `journal`. */
  readonly open: (journal: readonly JournalEntry[], sent: readonly JournalEntry[]) => SdkSession;
};

export class JournalLoadingSession implements SdkSession {
  /** Yields the cost of each unit of work. Undefined once loading has finished or was aborted. */
  #work: Iterator<number, void> | undefined;
  #session: SdkSession | undefined;
  #isDraining = false;
  readonly #calls: Array<(session: SdkSession) => void> = [];

  constructor(source: SessionJournalSource) {
    this.#work = this.#load(source);
  }

  get isLoading(): boolean {
    return this.#work !== undefined;
  }

  /** Reads or sends one slice, and returns its cost. */
  loadSlice(): number {
    let cost = 0;
    while (this.#work !== undefined && cost < JOURNAL_LOAD_BUDGET) {
      const next = this.#work.next();
      if (next.done === true) this.#work = undefined;
      else cost += next.value;
    }
    return cost;
  }

  *#load({ length, isStreamed, read, open }: SessionJournalSource): Generator<number, void> {
    // The whole journal is read first, because the Start message depends on its last entries.
    const journal: JournalEntry[] = [];
    while (journal.length < length) {
      const entries = read(journal.length)?.slice(0, length - journal.length);
      if (entries === undefined) return;
      for (const entry of entries) journal.push(entry);
      yield entries.reduce((cost, { body }) => cost + journalLoadWorkUnits(1, body.length), 0);
    }
    const session = open(journal, isStreamed ? [] : journal);
    this.#session = session;
    if (this.#isDraining) session.requestSuspend(true);
    for (const entry of isStreamed ? journal : []) {
      session.deliver(entry);
      yield journalLoadWorkUnits(1, entry.body.length);
    }
    for (const call of this.#calls) {
      call(session);
      yield 1;
    }
    this.#calls.length = 0;
  }

  #inOrder(call: (session: SdkSession) => void): void {
    if (this.isLoading) this.#calls.push(call);
    else if (this.#session !== undefined) call(this.#session);
  }

  deliver(entry: JournalEntry): void {
    this.#inOrder((session) => session.deliver(entry));
  }

  ackRun(completionId: number, entry: JournalEntry, links?: readonly string[]): void {
    this.#inOrder((session) => session.ackRun(completionId, entry, links));
  }

  requestSuspend(drains?: boolean): void {
    // A drain overtakes the journal. Otherwise the handler could start a step before the request arrives.
    if (drains !== true) this.#inOrder((session) => session.requestSuspend());
    else if (this.#session === undefined) this.#isDraining = true;
    else this.#session.requestSuspend(true);
  }

  interrupt(): void {
    this.#inOrder((session) => session.interrupt?.());
  }

  suspendEarly(kind: SuspendMode): void {
    this.#inOrder((session) => session.suspendEarly?.(kind));
  }

  mustStayOpen(openSteps: ReadonlySet<number>): boolean {
    return this.#session?.mustStayOpen?.(openSteps) === true;
  }

  get missesCancel(): boolean {
    return this.#session?.missesCancel === true;
  }

  get mayHideSteps(): boolean {
    return this.isLoading || this.#session?.mayHideSteps === true;
  }

  requestAwaited(): boolean {
    return !this.isLoading && this.#session?.requestAwaited() === true;
  }

  abort(reason: string): void {
    this.#work = undefined;
    this.#session?.abort(reason);
  }

  consumed(bytes: number): void {
    this.#session?.consumed(bytes);
  }
}
