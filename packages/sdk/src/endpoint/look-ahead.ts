/**
 * Advances the handler in a replay check until it reaches a step or a wait whose value is unknown, and records what it waits
 * for along the way.
 */
import {
  FIRST_AWAKEABLE_SIGNAL,
  MessageType,
  type AwaitingSet,
  type Command,
  type EngineMessage,
  type Outlook,
  type OutlookFailure,
} from "@holdfast/protocol";

import { signedMs } from "../definition/durations.ts";
import { withoutComments } from "../definition/since-names.ts";
import { NO_SOURCE } from "../replay/call-labels.ts";
import type { Operation } from "../replay/operations.ts";
import { errorBlockOf } from "./catch-blocks.ts";
import { shown } from "./objections.ts";
import type { ObservedSession } from "./observed-session.ts";
import type { SimulatedEngine } from "./simulated-engine.ts";

const SIGNAL_CALL = /\.signal\s*\(\s*(["'`])(.*?)\1/g;
const UNNAMED_SLEEP = /(?:\.sleep\s*\(|\btimeout\s*:)\s*(["'`])([^"'`]*)\1(?!\s*,\s*["'`])/g;
/** Allows for the delay between issuing a sleep command and recording it. */
const TOLERANCE_MS = 2_000;

export type Thrown = Omit<OutlookFailure, "timers" | "followsTimeout">;

export class LookAheadRun {
  /** The number of timers that have woken the handler. */
  timers = 0;
  readonly #session: ObservedSession;
  readonly #engine: SimulatedEngine;
  readonly #journal: readonly EngineMessage[];
  readonly #waits = new Set<string>();
  /** The durations of new unnamed sleeps. */
  readonly #durations = new Set<number | undefined>();
  #current: readonly string[] | undefined = undefined;
  #hasTimedOut = false;
  #hasNewStep = false;
  readonly #hasOpenStep: boolean;

  constructor(session: ObservedSession, engine: SimulatedEngine, journal: readonly EngineMessage[]) {
    this.#session = session;
    this.#engine = engine;
    this.#journal = journal;
    this.#hasOpenStep = [...engine.recordedOpen.values()].some(({ type }) => type === MessageType.Run);
  }

  /** Call for each command that is not in the journal. */
  accept(command: Command): void {
    if (command.type === MessageType.Sleep && command.name === undefined)
      this.#durations.add(command.afterMs);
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
    const waits = this.#noteWaits(awaited);
    this.#current ??= waits;
    const sleeps = awaited.filter(({ kind }) => kind === "sleep");
    if (sleeps.length === 0 || this.#hasNewStep || this.#hasOpenStep || this.#engine.lacksData) return false;
    const timer = this.#engine.fireTimer();
    if (timer === undefined) return false;
    if (sleeps.some(({ awaits }) => awaits.kind === "completion" && awaits.id === timer.completionId)) {
      this.timers += 1;
      this.#hasTimedOut ||= awaited.length > sleeps.length;
    }
    this.#session.receive(timer);
    return true;
  }

  /**
   * Returns true if the replay matched a pending timer to a sleep with a different duration, although the code still
   * contains a sleep with the recorded duration. The journal stores only a sleep's wake-up time, so the sleep is assumed to
   * have started at the time of the last entry.
   */
  hasDisplacedSleep(source: string): boolean {
    const { lookAhead, sinceLastEntryMs } = this.#session.start;
    if (lookAhead === undefined) return false;
    return this.#session.replayedSleeps.some(({ recorded, issued }) => {
      if (!this.#engine.recordedOpen.has(recorded.completionId)) return false;
      const duration = recorded.wakeUpAt - (lookAhead.now - sinceLastEntryMs);
      if (isNear(issued.afterMs, duration) || isNear(issued.wakeUpAt, recorded.wakeUpAt)) return false;
      const written = Array.from(withoutComments(source).matchAll(UNNAMED_SLEEP), ([, , text]) =>
        signedMs(text),
      );
      return [...this.#durations, ...written].some((other) => isNear(other, duration));
    });
  }

  #awaited(): readonly Operation[] {
    return this.#session.open.filter(({ promise }) => promise.awaited);
  }

  #noteWaits(awaited: readonly Operation[]): readonly string[] {
    const waits = awaited.flatMap((operation) => this.#waitOf(operation));
    for (const wait of waits) this.#waits.add(wait);
    return waits;
  }

  /**
   * Returns the wait identifier of an operation, if it has one. Recorded waits for promises and events are omitted, because
   * the replay has already compared them.
   */
  #waitOf({ kind, name, awaits }: Operation): readonly string[] {
    if (kind === "waitFor") {
      const request = this.#session.namedSignals.requests.get(name);
      return request?.kind === "completion" && this.#engine.recordedOpen.has(request.id)
        ? []
        : [`event:${name}`];
    }
    if (awaits.kind === "named signal") return [signalWait(name)];
    if (awaits.kind === "signal") return [awakeableWait(awaits.index)];
    return kind === "promise" && !this.#engine.recordedOpen.has(awaits.id) ? [`promise:${name}`] : [];
  }

  /** Call once, after the attempt has ended. `source` is the source of the handler function. */
  outlook(hasReturned: boolean, thrown: Thrown | undefined, source: string): Outlook {
    const { attempt, awaitedBefore } = this.#session.start;
    const hasEnded = hasReturned || thrown !== undefined;
    const awaited = hasEnded ? [] : this.#awaited();
    const last = this.#noteWaits(awaited);
    const isAtStep = this.#hasNewStep || this.#hasOpenStep;
    const isBlocked =
      isAtStep || awaited.some(({ kind, awaits }) => kind !== "promise" && awaits.kind === "completion");
    const isCutShort = this.#engine.isAtLimit || awaited.some(({ kind }) => kind !== "sleep");
    const named = Array.from(withoutComments(source).matchAll(SIGNAL_CALL), ([, , name = ""]) =>
      signalWait(name),
    );
    const waits = [...this.#waits];
    const untaken = this.#untaken();
    const known = awaitedBefore === undefined ? [] : waitsIn(awaitedBefore);
    // The engine does not know what a started invocation is waiting for unless the invocation is suspended.
    const mayWaitUnseen = attempt > 1 && awaitedBefore === undefined && !this.#hasOpenStep;
    return {
      end: thrown !== undefined ? "error" : hasReturned ? "return" : isBlocked ? "step" : "wait",
      isPartial: this.#hasTimedOut || (!hasEnded && !isAtStep && isCutShort),
      needsBaseline:
        thrown !== undefined ||
        mayWaitUnseen ||
        untaken.length > 0 ||
        waits.some((wait) => !known.includes(wait)),
      hasWaited: this.#current !== undefined,
      current: attempt > 1 ? (this.#current ?? last) : [],
      waits,
      ahead: [...new Set([...this.#session.open.flatMap((operation) => this.#waitOf(operation)), ...named])],
      untaken,
      ...(thrown === undefined && this.#nextWork()),
      ...(thrown && { failure: { ...thrown, timers: this.timers, followsTimeout: this.#hasTimedOut } }),
    };
  }

  #nextWork(): Pick<Outlook, "detour" | "unlocatedWork"> {
    const { firstNewSend, firstNewWork, environment, start, isCancelAhead, isCancelBehind } = this.#session;
    const isSendInBlock = firstNewSend && errorBlockOf(firstNewSend.trace, environment.labels) === "catch";
    const next = isSendInBlock === true ? firstNewSend : (firstNewWork ?? firstNewSend);
    // A cancelled invocation is expected to run cleanup code.
    if (next === undefined || start.lookAhead === undefined || isCancelAhead || isCancelBehind) return {};
    const { command, trace, method } = next;
    const isRepeat =
      command.type === MessageType.Run &&
      this.timers === 0 &&
      this.#journal.some((entry) => entry.type === MessageType.Run && entry.name === command.name);
    const kind = errorBlockOf(trace, environment.labels) ?? (isRepeat ? "repeat" : undefined);
    const at = shown(command);
    // The file may be missing, or may have been edited since this process loaded it.
    const isLocated = environment.labels.of(trace, method) !== NO_SOURCE;
    return { ...(kind && { detour: { kind, at } }), ...(!isLocated && { unlocatedWork: at }) };
  }

  #untaken(): Outlook["untaken"] {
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

/** Returns the wait identifiers of the signals and awakeables in the set. */
export function waitsIn({ signals, namedSignals }: AwaitingSet): readonly string[] {
  return [
    ...signals.filter((index) => index >= FIRST_AWAKEABLE_SIGNAL).map(awakeableWait),
    ...namedSignals.map(([name]) => signalWait(name)),
  ];
}

function isNear(a: number | undefined, b: number): boolean {
  return a !== undefined && Math.abs(a - b) < TOLERANCE_MS;
}

function signalWait(name: string): string {
  return `signal:${name}`;
}

function awakeableWait(index: number): string {
  return `awakeable:${index}`;
}
