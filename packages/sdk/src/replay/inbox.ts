/**
 * Delivers notifications one at a time, in the order of the journal. Each waits until all code that the one before has started
 * has run.
 *
 * Notifications of the stored journal ("known") and live ones pass through the same queue by the same rule. That is why a replay
 * has the same outcome as the first run.
 */
import {
  CANCEL_SIGNAL,
  MessageType,
  type EngineMessage,
  type Notification,
  type RunAckMessage,
} from "@holdfast/protocol";

import type { Turns } from "./turns.ts";

/**
 * Messages that are delivered in order. The acknowledgement of a step's result takes the place that the step's completion has in
 * a replay.
 */
export type Incoming = Notification | RunAckMessage;

const FIRST_NOTIFICATION = 0x8000;

export function isIncoming(message: EngineMessage): message is Incoming {
  return message.type === MessageType.RunAck || message.type >= FIRST_NOTIFICATION;
}

export interface InboxReader {
  deliver(message: Incoming): void;
  /** True if a signal that was delivered early now has a wait to go to. */
  readonly hasWanted: boolean;
  deliverWanted(): void;
  /** Called when the last known notification has been delivered, and the code that it started has run. */
  knownDelivered(): void;
  /** Called when deliveries go on after `inTurn`. */
  resumed(): void;
}

export class Inbox {
  readonly #turns: Turns;
  readonly #reader: InboxReader;
  /** Delivered entries are cleared at once, because a journal can hold a million. */
  readonly #queue: Array<Incoming | undefined> = [];
  #next = 0;
  #known = 0;
  #isOpen = false;
  #isClosed = false;
  #isScheduled = false;
  #round = 0;
  #cancels = 0;
  #hadCancel = false;
  /** Number of promises of `inTurn` that have not had their turn, and the turn of the last one. */
  #pending = 0;
  #lastTurn: Promise<unknown> | undefined = undefined;

  constructor(turns: Turns, reader: InboxReader) {
    this.#turns = turns;
    this.#reader = reader;
  }

  /** Number of known notifications that have not been delivered. */
  get known(): number {
    return this.#known;
  }

  get isEmpty(): boolean {
    return this.#next === this.#queue.length && !this.#reader.hasWanted;
  }

  /** True if a cancel has not been delivered yet. */
  get hasCancel(): boolean {
    return this.#cancels > 0;
  }

  /** True if a cancel has been delivered. */
  get hadCancel(): boolean {
    return this.#hadCancel;
  }

  get isHeld(): boolean {
    return this.#pending > 0;
  }

  /**
   * Delivers nothing until `work` has ended, and lets the handler go on with its outcome in a round of its own. So the time that an
   * asynchronous schema takes decides no race.
   */
  async inTurn<Value>(work: Promise<Value>): Promise<Value> {
    this.#pending += 1;
    const quiet = (): Promise<void> => new Promise((resolve) => this.#turns.whenQuiet(resolve));
    const turn = Promise.allSettled([this.#lastTurn, work]).then(quiet);
    this.#lastTurn = turn;
    await turn;
    this.#pending -= 1;
    this.#round = this.#turns.touch();
    this.lookAgain();
    this.#reader.resumed();
    return await work;
  }

  /** True while code that the last delivery started may still have to run. */
  get isInMotion(): boolean {
    return !this.#turns.isOver(this.#round);
  }

  /** Call when a new wait may want a signal that was delivered early. */
  lookAgain(): void {
    if (this.#isOpen && !this.#isClosed && !this.#isScheduled && !this.isEmpty) this.#schedule();
  }

  /** Appends a notification of the stored journal. */
  load(message: Incoming): void {
    this.#add(message);
    this.#known += 1;
  }

  /** Appends a live notification. The engine calls this, so it must not be called back from here. */
  push(message: Incoming): void {
    if (this.#isClosed) return;
    this.#add(message);
    if (!this.#isOpen || this.#isScheduled || this.isHeld) return;
    if (this.#turns.isOver(this.#round) && !mayAnswer(message)) this.#deliverNext();
    else this.#schedule();
  }

  #add(message: Incoming): void {
    this.#queue.push(message);
    if (isCancel(message)) this.#cancels += 1;
  }

  /** Call when the handler has been called: from now on it gets notifications. */
  open(): void {
    this.#isOpen = true;
    this.#round = this.#turns.touch();
    if (!this.isEmpty) this.#schedule();
  }

  close(): void {
    this.#isClosed = true;
  }

  #schedule(): void {
    this.#isScheduled = true;
    this.#turns.whenQuiet(() => {
      this.#isScheduled = false;
      if (this.#isClosed || this.isEmpty || this.isHeld) return;
      this.#deliverNext();
      if (!this.isEmpty) this.#schedule();
    });
  }

  #deliverNext(): void {
    if (this.#reader.hasWanted) {
      this.#round = this.#turns.touch();
      this.#reader.deliverWanted();
      return;
    }
    const message = this.#queue[this.#next];
    if (message === undefined) return;
    this.#queue[this.#next] = undefined;
    this.#next += 1;
    if (this.#next === this.#queue.length) {
      this.#queue.length = 0;
      this.#next = 0;
    }
    this.#round = this.#turns.touch();
    if (isCancel(message)) {
      this.#cancels -= 1;
      this.#hadCancel = true;
    }
    this.#reader.deliver(message);
    if (this.#known === 0) return;
    this.#known -= 1;
    if (this.#known === 0) this.#turns.whenQuiet(() => this.#reader.knownDelivered());
  }
}

/** True if delivering the message can make the session send something at once. */
function mayAnswer(message: Incoming): boolean {
  return isCancel(message) || message.type === MessageType.CallInvocationIdCompletion;
}

function isCancel(message: Incoming): boolean {
  return message.type === MessageType.Signal && message.index === CANCEL_SIGNAL;
}
