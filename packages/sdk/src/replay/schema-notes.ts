/**
 * The notes of a journal on what schemas made of values. Stands between the session and the engine, because a note has to be
 * recorded before anything that follows from the value.
 *
 * A new note waits until the handler sends something or comes to rest, so a handler that returns at once records none. It also
 * waits until the replay has matched: a note from code that does not fit the journal would outlast that code.
 */
import {
  MessageType,
  SCHEMA_SIGNAL,
  type EngineEnd,
  type EngineMessage,
  type ErrorMessage,
  type ProposeSchemaNoteMessage,
  type Result,
  type SchemaNote,
  type SdkMessage,
  type SignalNotification,
  type StartMessage,
} from "@holdfast/protocol";

import { PauseError } from "../errors.ts";
import { handlerError } from "./attempt-error.ts";
import type { CommandStream } from "./command-stream.ts";
import type { Environment } from "./environment.ts";
import type { Inbox } from "./inbox.ts";
import { JOURNAL_MISMATCH } from "./mismatch.ts";
import type { Operation } from "./operation.ts";

export interface Noted {
  readonly note: SchemaNote;
  readonly result: Result;
  /** Position that the next command had when the first note of this subject was recorded. */
  readonly beforeCommand: number;
  /** Fingerprint in the first note of this subject. */
  readonly firstSchema: string;
}

export interface SchemaNotesHost {
  readonly start: StartMessage;
  readonly environment: Environment;
  /** Called when steps no longer have to wait for notes. */
  resumed(): void;
  awaited(): readonly Operation[];
}

/** How long an asynchronous schema may take, and how often it is looked after meanwhile, ms. */
const ANSWER_MS_MAX = 60_000;
const LOOK_MS = 250;

/** An asynchronous schema is no longer waited for. */
export class NoAnswer extends Error {
  readonly isForCancel: boolean;

  constructor(what: string, isForCancel: boolean) {
    super(
      `the schema of ${what} has not answered ${isForCancel ? "before the cancel" : `within ${ANSWER_MS_MAX / 1_000} s`}`,
    );
    this.isForCancel = isForCancel;
  }
}

type NoteSignal = SignalNotification & { readonly note: SchemaNote };

export function isNote(message: EngineMessage): message is NoteSignal {
  return message.type === MessageType.Signal && message.note !== undefined;
}

export class SchemaNotes implements EngineEnd {
  /** True if a schema has run in this attempt. */
  hasJudged = false;
  /** What a schema did in this attempt that it may not have done in earlier ones. It explains a mismatch. */
  suspicion: string | undefined = undefined;
  readonly #host: SchemaNotesHost;
  readonly #engine: EngineEnd;
  readonly #commands: CommandStream;
  readonly #inbox: Inbox;
  #bySubject: Map<string, Noted> | undefined = undefined;
  #unsent: ProposeSchemaNoteMessage[] = [];
  #unrecorded = 0;
  #holdsSteps = false;
  #isClosed = false;

  constructor(host: SchemaNotesHost, engine: EngineEnd, commands: CommandStream, inbox: Inbox) {
    this.#host = host;
    this.#engine = engine;
    this.#commands = commands;
    this.#inbox = inbox;
  }

  /** True while the attempt must not end early: a schema is running, or the acknowledgement that steps wait for will come. */
  get isBusy(): boolean {
    return this.#inbox.isHeld || (this.#holdsSteps && this.#host.environment.acknowledges);
  }

  /** True if the handler will get a cancel. */
  get isCancelAhead(): boolean {
    return this.#inbox.hasCancel;
  }

  /** True if the handler has got a cancel. */
  get isCancelBehind(): boolean {
    return this.#inbox.hadCancel;
  }

  /** True if the next command is the recorded end of the invocation. */
  get isOutputNext(): boolean {
    return this.#commands.peek()?.type === MessageType.Output;
  }

  /** True if earlier attempts went on from here and recorded more than their end. */
  get isReplaying(): boolean {
    return this.#commands.remaining > 0 && !this.isOutputNext;
  }

  /** Tells this endpoint from the one before a restart, without a random number: the fence of its first attempt with a schema. */
  get process(): number {
    const { environment, start } = this.#host;
    return (environment.process.firstFence ??= start.fence ?? 0);
  }

  /** See `Inbox.inTurn`. */
  inTurn<Value>(work: Promise<Value>): Promise<Value> {
    return this.#inbox.inTurn(work);
  }

  /** Rejects with NoAnswer if the schema takes too long or, with `yieldsToCancel`, keeps a cancel waiting. */
  inTime<Value>(answer: Promise<Value>, what: string, yieldsToCancel: boolean): Promise<Value> {
    const { timers, elapsed, awaitedSchemas } = this.#host.environment;
    const end = elapsed() + ANSWER_MS_MAX;
    awaitedSchemas?.add(answer);
    return new Promise((resolve, reject) => {
      const look = (): void => {
        const isForCancel = yieldsToCancel && this.isCancelAhead;
        if (!this.#isClosed && !isForCancel && elapsed() < end) {
          stopTimer = timers.set(LOOK_MS, look);
          return;
        }
        stop();
        if (!this.#isClosed) reject(new NoAnswer(what, isForCancel));
      };
      let stopTimer = timers.set(LOOK_MS, look);
      const stop = (): void => {
        stopTimer();
        awaitedSchemas?.delete(answer);
      };
      void answer.then(resolve, reject).then(stop);
    });
  }

  /** True while a note is not durable whose schema may answer differently after a crash. No step may act on that value. */
  get holdsSteps(): boolean {
    return this.#holdsSteps;
  }

  get(subject: string): Noted | undefined {
    return this.#bySubject?.get(subject);
  }

  /** True if the next command is a recorded one, and was recorded without a note of this subject before it. */
  isBehindReplay(subject: string): boolean {
    const beforeCommand = this.get(subject)?.beforeCommand ?? Number.POSITIVE_INFINITY;
    return this.isReplaying && beforeCommand > this.#commands.nextIndex;
  }

  /** Adds a note of the stored journal. */
  load({ note, result }: NoteSignal): void {
    this.#keep(note, result, this.#commands.remaining + 1);
  }

  add(note: SchemaNote, result: Result, mayVary: boolean): void {
    this.#keep(note, result, this.#commands.nextIndex + this.#commands.remaining);
    if (this.#host.start.takesSchemaNotes !== true) return;
    this.#holdsSteps ||= mayVary;
    this.#unrecorded += 1;
    if (this.#unsent.push({ type: MessageType.ProposeSchemaNote, note, result }) === 1)
      this.#host.environment.turns.whenQuiet(() => this.flush());
  }

  #keep(note: SchemaNote, result: Result, beforeCommand: number): void {
    this.#bySubject ??= new Map();
    const first = this.#bySubject.get(note.subject) ?? { beforeCommand, firstSchema: note.schema };
    this.#bySubject.set(note.subject, { ...first, note, result });
  }

  /** Returns true if the message tells that a note of this attempt is durable. */
  acknowledge(message: EngineMessage): boolean {
    if (!isNote(message)) return false;
    this.#unrecorded -= 1;
    if (this.#unrecorded > 0 || !this.#holdsSteps) return true;
    // Not at once: a step that the handler starts now would overtake those that are held.
    this.#host.environment.turns.whenQuiet(() => {
      if (this.#unrecorded > 0) return;
      this.#holdsSteps = false;
      this.#host.resumed();
    });
    return true;
  }

  flush(): void {
    if (this.#unsent.length === 0 || this.#isClosed || this.#commands.remaining > 0) return;
    for (const message of this.#unsent.splice(0)) this.#engine.receive(message);
  }

  receive(message: SdkMessage): void {
    if (message.type !== MessageType.Output && message.type !== MessageType.End) this.flush();
    // Where no acknowledgement arrives, the steps that wait for a note start in the next attempt.
    const wakes =
      message.type === MessageType.Suspension &&
      this.#holdsSteps &&
      this.#host.awaited().some(({ kind }) => kind === "run");
    this.#engine.receive(wakes ? { ...message, signals: [...message.signals, SCHEMA_SIGNAL] } : message);
  }

  closed(reason: string): void {
    this.#engine.closed(reason);
  }

  /** The error that ends the attempt. After a mismatch nothing is noted, and a schema that may be its cause is named instead. */
  explain(error: ErrorMessage): ErrorMessage {
    if (error.code !== JOURNAL_MISMATCH) return error;
    this.#unsent = [];
    if (this.suspicion === undefined) return error;
    const other = `If this schema has not changed, other code no longer matches the journal at command ${error.relatedCommandIndex}.`;
    return { ...handlerError(new PauseError(`${this.suspicion} ${other}`), undefined), stacktrace: "" };
  }

  close(): void {
    this.#isClosed = true;
  }
}
