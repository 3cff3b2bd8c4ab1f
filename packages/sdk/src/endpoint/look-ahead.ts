/**
 * Advances the handler in a replay check until it reaches a step or a wait whose value is unknown, and records what it waits
 * for along the way.
 */
import {
  FIRST_AWAKEABLE_INDEX,
  MessageType,
  type AwaitedIds,
  type Command,
  type EngineMessage,
  type LookAheadResult,
  type LookAheadFailure,
} from "@holdfast/protocol";

import type { DurableOp } from "../replay/durable-operations.ts";
import type { LookAheadEngine } from "./look-ahead-engine.ts";
import type { ReplayCheckSession } from "./replay-check-session.ts";
import { formatJournalCommand } from "./replay-findings.ts";

/** Allows for the delay between issuing a sleep command and recording it. */
const TOLERANCE_MS = 2_000;

export type LookAheadThrownError = Omit<LookAheadFailure, "timers" | "followsTimeout">;

export class LookAheadRun {
  /** The completion ids of the timers that have woken the handler. */
  readonly #wakingTimers = new Set<number>();
  readonly #session: ReplayCheckSession;
  readonly #engine: LookAheadEngine;
  readonly #journal: readonly EngineMessage[];
  readonly #waits = new Set<string>();
  #hasNewUnnamedSleep = false;
  /** The completion ids of the timers that limit a wait which was already pending. */
  readonly #retainedTimeouts = new Set<number>();
  #current: readonly string[] | undefined = undefined;
  #hasTimedOut = false;
  #hasNewStep = false;
  readonly #hasOpenStep: boolean;

  constructor(session: ReplayCheckSession, engine: LookAheadEngine, journal: readonly EngineMessage[]) {
    this.#session = session;
    this.#engine = engine;
    this.#journal = journal;
    this.#hasOpenStep = [...engine.recordedOpen.values()].some(({ type }) => type === MessageType.Run);
  }

  /** The number of timers that have woken the handler. */
  get timers(): number {
    return this.#wakingTimers.size;
  }

  /** Call for each command that is not in the journal. */
  accept(command: Command): void {
    if (command.type === MessageType.Sleep && command.name === undefined) this.#hasNewUnnamedSleep = true;
    if (command.type !== MessageType.Run) this.#engine.accept(command);
    else if (this.#session.isReadingClock && !this.#engine.isExhausted) {
      const { values } = this.#session;
      const { completionId } = command;
      const value = values.encode(this.#engine.now, "the time", values.step(completionId));
      this.#engine.complete(MessageType.RunCompletion, completionId, { kind: "value", value });
    } else this.#hasNewStep = true;
    for (const completion of this.#engine.takeReady()) this.#session.receive(completion);
  }

  /** Call when the handler is blocked on waits. Fires the next timer, and returns false if no timer can wake the handler. */
  wake(): boolean {
    const awaited = this.#awaited();
    const waits = this.#recordWaits(awaited);
    if (this.#current === undefined) this.#findRetainedTimeouts(awaited);
    this.#current ??= waits;
    const sleeps = awaited.filter(({ kind }) => kind === "sleep");
    if (sleeps.length === 0 || this.#hasNewStep || this.#hasOpenStep || this.#engine.lacksData) return false;
    const timer = this.#engine.fireTimer();
    if (timer === undefined) return false;
    if (sleeps.some(({ awaits }) => awaits.kind === "completion" && awaits.id === timer.completionId)) {
      this.#wakingTimers.add(timer.completionId);
      this.#hasTimedOut ||= awaited.length > sleeps.length;
    }
    this.#session.receive(timer);
    return true;
  }

  #findRetainedTimeouts(awaited: readonly DurableOp[]): void {
    const { awaitedBefore } = this.#session.start;
    const pending = awaitedBefore === undefined ? [] : awaitedSignalIds(awaitedBefore);
    for (const operation of awaited) {
      const timer = operation.timeout?.awaits;
      if (timer?.kind === "completion" && this.#waitId(operation).every((wait) => pending.includes(wait)))
        this.#retainedTimeouts.add(timer.id);
    }
  }

  /**
   * Returns true if a pending unnamed timer now belongs to a sleep with a different duration, and the original sleep may
   * still follow. Nothing that is recorded distinguishes an inserted sleep from a changed duration.
   */
  hasDisplacedSleep(hasEnded: boolean): boolean {
    const { lookAhead, sinceLastEntryMs } = this.#session.start;
    if (lookAhead === undefined || (hasEnded && !this.#hasNewUnnamedSleep)) return false;
    const starts = new Map(lookAhead.sleeps);
    return this.#session.lastSleeps.some(({ recorded: { completionId, wakeUpAt }, issued }) => {
      if (!this.#engine.recordedOpen.has(completionId) || this.#retainedTimeouts.has(completionId))
        return false;
      if (this.#belongsToFinishedWait(completionId)) return false;
      // An older server reports only the time of the last entry.
      const startedAt = starts.get(completionId) ?? lookAhead.now - sinceLastEntryMs;
      const hasSameEnd = isNear(issued.wakeUpAt, Math.max(wakeUpAt, lookAhead.now));
      return !hasSameEnd && !isNear(issued.afterMs, wakeUpAt - startedAt);
    });
  }

  /** The journal does not record the end of a timer that lost to another result. */
  #belongsToFinishedWait(timer: number): boolean {
    const isAwaited = this.#awaited().some(
      ({ awaits }) => awaits.kind === "completion" && awaits.id === timer,
    );
    if (isAwaited || this.#wakingTimers.has(timer)) return false;
    // An inserted wait whose result has already arrived would also finish, after taking over the timer of a pending sleep.
    return !(this.#session.start.awaitedBefore?.completions.includes(timer) ?? this.#hasNewUnnamedSleep);
  }

  #awaited(): readonly DurableOp[] {
    return this.#session.open.filter(({ promise }) => promise.awaited);
  }

  #recordWaits(awaited: readonly DurableOp[]): readonly string[] {
    const waits = awaited.flatMap((operation) => this.#waitId(operation));
    for (const wait of waits) this.#waits.add(wait);
    return waits;
  }

  /**
   * Returns the wait identifier of an operation, if it has one. Recorded waits for promises and events are omitted, because
   * the replay has already compared them.
   */
  #waitId({ kind, name, awaits }: DurableOp): readonly string[] {
    if (kind === "waitFor") {
      const request = this.#session.namedSignals.requests.get(name);
      return request?.kind === "completion" && this.#engine.recordedOpen.has(request.id)
        ? []
        : [eventWait(name)];
    }
    if (awaits.kind === "named signal") return [signalWait(name)];
    if (awaits.kind === "signal") return [awakeableWait(awaits.index)];
    return kind === "promise" && !this.#engine.recordedOpen.has(awaits.id) ? [`promise:${name}`] : [];
  }

  /** Call once, after the attempt has ended. */
  result(hasReturned: boolean, thrown: LookAheadThrownError | undefined): LookAheadResult {
    const { attempt, awaitedBefore } = this.#session.start;
    const hasEnded = hasReturned || thrown !== undefined;
    const awaited = hasEnded ? [] : this.#awaited();
    const last = this.#recordWaits(awaited);
    const isAtStep = this.#hasNewStep || this.#hasOpenStep;
    const isBlocked =
      isAtStep || awaited.some(({ kind, awaits }) => kind !== "promise" && awaits.kind === "completion");
    const isCutShort = this.#engine.isAtLimit || awaited.some(({ kind }) => kind !== "sleep");
    // The current code may stay at a wait that has received a retained event here, if its SDK is older.
    const waits = [...new Set([...this.#waits, ...this.#session.receivedEvents.map(eventWait)])];
    const rejected = (this.#session.notes.rejected ?? []).map(({ what }) => what);
    const { hasReadRetained, eventQueries } = this.#engine;
    const untaken = this.#untaken();
    const known = awaitedBefore === undefined ? [] : awaitedSignalIds(awaitedBefore);
    // The engine does not know what a started invocation is waiting for unless the invocation is suspended.
    const mayWaitUnseen = attempt > 1 && awaitedBefore === undefined && !this.#hasOpenStep;
    return {
      end: thrown !== undefined ? "error" : hasReturned ? "return" : isBlocked ? "step" : "wait",
      isPartial: this.#hasTimedOut || (!hasEnded && !isAtStep && isCutShort),
      needsBaseline:
        thrown !== undefined ||
        mayWaitUnseen ||
        untaken.length > 0 ||
        rejected.length > 0 ||
        waits.some((wait) => !known.includes(wait)),
      hasWaited: this.#current !== undefined,
      current: attempt > 1 ? (this.#current ?? last) : [],
      waits,
      ahead: [...new Set(this.#session.open.flatMap((operation) => this.#waitId(operation)))],
      untaken,
      rejected,
      hasReadRetained,
      ...(eventQueries.length > 0 && { eventQueries }),
      ...(thrown === undefined && this.#nextWork()),
      ...(thrown && { failure: { ...thrown, timers: this.timers, followsTimeout: this.#hasTimedOut } }),
    };
  }

  #nextWork(): Pick<LookAheadResult, "detour" | "nextWork"> {
    const { firstNewSend, firstNewWork, start, lifecycle } = this.#session;
    const next = firstNewSend?.block === "catch" ? firstNewSend : (firstNewWork ?? firstNewSend);
    // A cancelled invocation is expected to run cleanup code.
    if (next === undefined || start.lookAhead === undefined || lifecycle.isCancelled) return {};
    const { command, block: kind } = next;
    const nextWork = [firstNewSend, firstNewWork].flatMap((work) =>
      work ? [formatJournalCommand(work.command)] : [],
    );
    return { nextWork, ...(kind && { detour: { kind, at: formatJournalCommand(command) } }) };
  }

  #untaken(): LookAheadResult["untaken"] {
    const arrived = new Map<string, number>();
    for (const message of this.#journal)
      if (message.type === MessageType.Signal && message.signalName !== undefined)
        arrived.set(message.signalName, (arrived.get(message.signalName) ?? 0) + 1);
    return [...arrived]
      .map(
        ([name, count]) => [signalWait(name), count - (this.#session.signalsTaken.get(name) ?? 0)] as const,
      )
      .filter(([, count]) => count > 0);
  }
}

export function awaitedSignalIds({ signals, namedSignals }: AwaitedIds): readonly string[] {
  return [
    ...signals.filter((index) => index >= FIRST_AWAKEABLE_INDEX).map(awakeableWait),
    ...namedSignals.map(([name]) => signalWait(name)),
  ];
}

function isNear(a: number | undefined, b: number): boolean {
  return a !== undefined && Math.abs(a - b) < TOLERANCE_MS;
}

function signalWait(name: string): string {
  return `signal:${name}`;
}

function eventWait(label: string): string {
  return `event:${label}`;
}

function awakeableWait(index: number): string {
  return `awakeable:${index}`;
}
