/**
 * Delays the attempts of a caller that only collects the results of many calls, on a transport that needs a new attempt for
 * each wait. Otherwise, every result would send the whole journal again.
 *
 * An invocation is *collecting* while its journal gains nothing but `COLLECTING_TYPES`. The first result after any other entry, or
 * after a wait for new operations, starts an attempt immediately, so a race is not delayed. Later attempts are spaced by a share
 * of the time spent collecting, so their number grows with the logarithm of that time. Any other entry ends the delay.
 *
 * The state machine considers a delayed attempt to be running. If the process dies, the next one starts a new attempt.
 */

import {
  type DeliverNotificationEffect,
  findRunningAttempt,
  type Invocation,
  isAnyWaitingForSlot,
  isRateLimitedOrPaused,
  type JournalEntry,
  type StartAttemptEffect,
  type Tables,
} from "@holdfast/engine";
import { decodeMessage, isNotificationType, MessageType } from "@holdfast/protocol";

import type { EngineClock } from "../processor/engine-clock.ts";
import { JOURNAL_LOAD_BUDGET } from "./journal-loading-session.ts";

/** The number of open calls up to which nothing is delayed. The last result of a fan-out is therefore never delayed. */
const UNPACED_CALLS_MAX = 8;
/** The interval between two attempts, as a share of the time spent collecting. */
const INTERVAL_SHARE = 1 / 4;
/** Limits of that interval, in ms. A short journal is cheap to send, so it does not justify a long delay. */
const INTERVAL_MS_PER_ENTRY = 5;
const INTERVAL_MS_MAX = 30_000;

/** Results of calls, and the commands on state and streams that have no completion, so that the handler cannot wait for them. */
const COLLECTING_TYPES: ReadonlySet<number> = new Set([
  MessageType.CallCompletion,
  MessageType.CallInvocationIdCompletion,
  MessageType.AttachInvocationCompletion,
  MessageType.GetEagerState,
  MessageType.GetEagerStateKeys,
  MessageType.SetState,
  MessageType.ClearState,
  MessageType.ClearAllState,
  MessageType.AppendList,
  MessageType.WriteStream,
]);

type Outcome = "success" | "failure";

type Collection = {
  /** The elapsed times at which the first and the latest attempt started, in ms. */
  readonly firstAt: number;
  readonly latestAt: number;
  /** The journal length of the latest attempt. */
  readonly knownEntries: number;
  /** The completion IDs in the latest suspension. */
  awaited: ReadonlySet<number> | undefined;
  /** The outcomes that the collected results have had. */
  readonly outcomes: Set<Outcome>;
  delayed: { readonly effect: StartAttemptEffect; readonly stopTimer: () => void } | undefined;
  /** Cancels the timer that removes the collection if no further attempt starts. */
  readonly stopExpiry: () => void;
};

type FanOutPacerOptions = {
  readonly clock: Pick<EngineClock, "elapsed" | "after" | "testClock">;
  readonly tables: Tables;
  readonly onDue: (effect: StartAttemptEffect) => void;
};

export class FanOutPacer {
  readonly #options: FanOutPacerOptions;
  readonly #collections = new Map<string, Collection>();

  constructor(options: FanOutPacerOptions) {
    this.#options = options;
  }

  /** Call this for each attempt that opens on such a transport. */
  started(row: Readonly<Invocation>, knownEntries: number): void {
    if (!this.#mayDelay(row)) return this.end(row.id);
    const { clock } = this.#options;
    const now = clock.elapsed();
    const earlier = this.#collections.get(row.id);
    earlier?.stopExpiry();
    this.#collections.set(row.id, {
      firstAt: earlier?.firstAt ?? now,
      latestAt: now,
      knownEntries,
      awaited: earlier?.awaited,
      outcomes: earlier?.outcomes ?? new Set(),
      delayed: undefined,
      stopExpiry: clock.after(2 * intervalMsMax(knownEntries), () => this.end(row.id)),
    });
  }

  /** A wait for several new operations can be a race. A loop that awaits each call in turn adds only one at a time. */
  suspended(id: string, completions: readonly number[]): void {
    const collection = this.#collections.get(id);
    if (collection === undefined) return;
    const { awaited } = collection;
    if (awaited !== undefined && completions.filter((each) => !awaited.has(each)).length > 1) this.end(id);
    else collection.awaited = new Set(completions);
  }

  /** Returns true if the attempt is delayed. It is then passed to `onDue` later. */
  delay(effect: StartAttemptEffect): boolean {
    const collection = this.#collections.get(effect.id);
    if (collection === undefined) return false;
    const { clock, tables } = this.#options;
    const row = findRunningAttempt(tables, effect);
    if (row === undefined) return false;
    const { firstAt, latestAt, knownEntries } = collection;
    const added = entriesBetween(tables, row, knownEntries, effect.start.knownEntries);
    if (!this.#mayContinue(row, collection, added)) return false;
    const intervalMs = Math.min((latestAt - firstAt) * INTERVAL_SHARE, intervalMsMax(knownEntries));
    const delayMs = Math.ceil(latestAt + intervalMs - clock.elapsed());
    if (delayMs <= 0) return false;
    collection.delayed = { effect, stopTimer: clock.after(delayMs, () => this.#release(collection)) };
    return true;
  }

  /** Adds an entry to the initial journal of a delayed attempt. Returns false if its attempt is not delayed. */
  hold({ id, attempt, entry }: DeliverNotificationEffect): boolean {
    const collection = this.#collections.get(id);
    if (collection?.delayed?.effect.attempt !== attempt) return false;
    const { start } = collection.delayed.effect;
    Object.assign(start, { knownEntries: start.knownEntries + 1 });
    const row = this.#options.tables.invocations.get(id);
    if (row === undefined) this.end(id);
    else if (!this.#mayContinue(row, collection, [entry])) this.#release(collection);
    return true;
  }

  /** Ends the collection, and passes on its delayed attempt. The invoker drops that attempt if a record has ended it. */
  end(id: string): void {
    const collection = this.#collections.get(id);
    if (collection === undefined) return;
    this.#collections.delete(id);
    collection.stopExpiry();
    this.#release(collection);
  }

  /**
   * Passes on the delayed attempts of these invocations, or all, and returns them. Their collections continue, so a client that
   * polls adds at most one attempt for each request.
   */
  endDelays(ids?: readonly string[]): StartAttemptEffect[] {
    const collections = (ids ?? [...this.#collections.keys()]).flatMap(
      (id) => this.#collections.get(id) ?? [],
    );
    const effects = collections.flatMap(({ delayed }) => delayed?.effect ?? []);
    for (const collection of collections) this.#release(collection);
    return effects;
  }

  /** Call this after the invoker has stopped starting attempts. */
  close(): void {
    for (const id of this.#collections.keys()) this.end(id);
  }

  #release(collection: Collection): void {
    const { delayed } = collection;
    if (delayed === undefined) return;
    collection.delayed = undefined;
    delayed.stopTimer();
    this.#options.onDue(delayed.effect);
  }

  /** Returns false if an attempt must start now. `entries` is undefined if there are too many to examine. */
  #mayContinue(
    row: Readonly<Invocation>,
    collection: Collection,
    entries: readonly JournalEntry[] | undefined,
  ): boolean {
    // The writes for one large batch can be too many. Ending the collection would return to the shortest interval each time.
    if (entries === undefined) return false;
    if (!this.#mayDelay(row) || !entries.every(({ type }) => COLLECTING_TYPES.has(type))) {
      this.end(row.id);
      return false;
    }
    // The first failure can end a `Promise.all`, and the first success a `Promise.any`.
    const { outcomes } = collection;
    const { size } = outcomes;
    for (const outcome of entries.flatMap(outcomesOf)) outcomes.add(outcome);
    return outcomes.size === size;
  }

  #mayDelay({ open, target, hasSlot }: Readonly<Invocation>): boolean {
    const { clock, tables } = this.#options;
    return (
      hasManyCalls(open) &&
      clock.testClock === undefined &&
      // The state in the Start message would be older than the results that were added during the delay.
      target.kind !== "shared" &&
      // Delayed attempts could start together and exceed the rate.
      !isRateLimitedOrPaused(tables, target) &&
      // A running invocation keeps its slot, which its own callees may need.
      !(hasSlot && isAnyWaitingForSlot(tables))
    );
  }
}

/** Sleeps do not count, because the timeout of a call stays open after its result. */
function hasManyCalls(open: Invocation["open"]): boolean {
  let calls = 0;
  for (const { kind } of open.values())
    if ((kind === "call" || kind === "attach" || kind === "remote") && ++calls > UNPACED_CALLS_MAX)
      return true;
  return false;
}

function intervalMsMax(entries: number): number {
  return Math.min(entries * INTERVAL_MS_PER_ENTRY, INTERVAL_MS_MAX);
}

function entriesBetween(
  tables: Tables,
  row: Readonly<Invocation>,
  from: number,
  to: number,
): JournalEntry[] | undefined {
  if (to - from > JOURNAL_LOAD_BUDGET) return undefined;
  const found: JournalEntry[] = [];
  for (let index = from; index < to; index = from + found.length) {
    const { first, entries } = tables.journalPart(row, index);
    found.push(...entries.slice(index - first, to - first));
  }
  return found;
}

/** Empty if the entry is not a result. */
function outcomesOf({ type, body }: JournalEntry): Outcome[] {
  if (!isNotificationType(type)) return [];
  const message = decodeMessage(type, body);
  if (!("result" in message)) return [];
  return [message.result.kind === "failure" ? "failure" : "success"];
}
