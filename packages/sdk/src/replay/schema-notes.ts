/**
 * The notes of a journal on what schemas made of values. A note has to be recorded before anything that follows from the value, so
 * the session calls `flush` before it sends a message.
 *
 * A new note waits until the handler sends something or comes to rest, so a handler that returns at once records none. It also
 * waits until the replay has matched: a note from code that does not fit the journal would outlast that code.
 */
import {
  JOURNAL_MISMATCH,
  MessageType,
  type EngineEnd,
  type EngineMessage,
  type ErrorMessage,
  type ProposeSchemaNoteMessage,
  type Result,
  type SchemaNote,
  type SignalNotification,
  type StartMessage,
} from "@holdfast/protocol";

import { PauseError } from "../errors.ts";
import { validate, type StandardSchema } from "../standard-schema.ts";
import type { Commands } from "./commands.ts";
import type { Environment } from "./environment.ts";
import { handlerError } from "./failure.ts";

export interface Noted {
  readonly note: SchemaNote;
  readonly result: Result;
  /** Position that the next command had when the first note of this subject was recorded. */
  readonly beforeCommand: number;
  /** Fingerprint in the first note of this subject. */
  readonly firstSchema: string;
}

/** A stored value that the schema of the present code does not accept. */
export interface Misfit {
  /** E.g. `signal "paid"`. */
  readonly what: string;
  /** The schema's issues, or its error. */
  readonly detail: string;
  /** The message of the attempt's error. */
  readonly message: string;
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

export class SchemaNotes {
  /** True if a schema has run in this attempt. */
  hasJudged = false;
  /** What a schema did in this attempt that it may not have done in earlier ones. It explains a mismatch. */
  suspicion: Misfit | undefined = undefined;
  /** Set if a schema has failed the attempt. */
  misfit: Misfit | undefined = undefined;
  readonly #start: StartMessage;
  readonly #environment: Environment;
  readonly #engine: EngineEnd;
  readonly #commands: Commands;
  #bySubject: Map<string, Noted> | undefined = undefined;
  #unsent: ProposeSchemaNoteMessage[] = [];
  #unrecorded = 0;
  #holdsSteps = false;
  #isClosed = false;

  constructor(start: StartMessage, environment: Environment, engine: EngineEnd, commands: Commands) {
    this.#start = start;
    this.#environment = environment;
    this.#engine = engine;
    this.#commands = commands;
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
    return (this.#environment.process.firstFence ??= this.#start.fence ?? 0);
  }

  /** Runs a schema. It may read the clock or chance as a step may, so for a test that watches for that it counts as one. */
  validate(schema: StandardSchema, value: unknown): ReturnType<typeof validate> {
    const { isWatched, contexts } = this.#environment;
    if (isWatched !== true || contexts === undefined) return validate(schema, value);
    return contexts.runStep(this, () => validate(schema, value), undefined);
  }

  /** Rejects with NoAnswer if the schema takes too long, or when `yieldsToCancel` says that it keeps a cancel waiting. */
  inTime<Value>(answer: Promise<Value>, what: string, yieldsToCancel?: () => boolean): Promise<Value> {
    const { timers, elapsed, awaitedSchemas } = this.#environment;
    const end = elapsed() + ANSWER_MS_MAX;
    awaitedSchemas?.add(answer);
    return new Promise((resolve, reject) => {
      const look = (): void => {
        const isForCancel = yieldsToCancel?.() === true;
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
    if (this.#start.takesSchemaNotes !== true) return;
    this.#holdsSteps ||= mayVary;
    this.#unrecorded += 1;
    if (this.#unsent.push({ type: MessageType.ProposeSchemaNote, note, result }) === 1)
      this.#environment.turns.whenQuiet(() => this.flush());
  }

  #keep(note: SchemaNote, result: Result, beforeCommand: number): void {
    this.#bySubject ??= new Map();
    const first = this.#bySubject.get(note.subject) ?? { beforeCommand, firstSchema: note.schema };
    this.#bySubject.set(note.subject, { ...first, note, result });
  }

  /** Call when a note of this attempt is durable. Calls `resume` when steps no longer have to wait for notes. */
  acknowledged(resume: () => void): void {
    this.#unrecorded -= 1;
    if (this.#unrecorded > 0 || !this.#holdsSteps) return;
    // Not at once: a step that the handler starts now would overtake those that are held.
    this.#environment.turns.whenQuiet(() => {
      if (this.#unrecorded > 0) return;
      this.#holdsSteps = false;
      resume();
    });
  }

  flush(): void {
    if (this.#unsent.length === 0 || this.#isClosed || this.#commands.remaining > 0) return;
    for (const message of this.#unsent.splice(0)) this.#engine.receive(message);
  }

  /** The error that ends the attempt. After a mismatch nothing is noted, and a schema that may be its cause is named instead. */
  explain(error: ErrorMessage): ErrorMessage {
    if (error.code !== JOURNAL_MISMATCH) return error;
    this.#unsent = [];
    if (this.suspicion === undefined) return error;
    this.misfit = this.suspicion;
    const other = `If this schema has not changed, other code no longer matches the journal at command ${error.relatedCommandIndex}.`;
    return {
      ...handlerError(new PauseError(`${this.suspicion.message} ${other}`), undefined),
      stacktrace: "",
    };
  }

  close(): void {
    this.#isClosed = true;
  }
}
