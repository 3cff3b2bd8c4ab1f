/**
 * Manages a journal's schema notes, which record the result of validating a value. A note must be recorded before anything
 * that depends on the value, so the session calls `flush` before it sends a message.
 *
 * A new note is not sent until the handler sends a message or becomes idle, so a handler that returns immediately records no
 * notes. A note is also held back until the replay has matched the journal. Otherwise, a note from incompatible code would
 * stay in the journal after that code is replaced.
 */
import {
  JOURNAL_MISMATCH_CODE,
  MessageType,
  stepStartNoteKey,
  type EngineSessionPort,
  type EngineMessage,
  type ErrorMessage,
  type ProposeSchemaNoteMessage,
  type Result,
  type SchemaNote,
  type SignalNotification,
  type StartMessage,
} from "@holdfast/protocol";

import { PauseError } from "../errors.ts";
import { validateWithSchema, type StandardSchema } from "../standard-schema.ts";
import type { CommandTracker } from "./command-tracker.ts";
import { ignoreReads } from "./development/read-warnings.ts";
import type { Environment } from "./environment.ts";
import { handlerAttemptError, markCodeIncompatible } from "./error-conversion.ts";

export interface RecordedValidation {
  readonly note: SchemaNote;
  readonly result: Result;
  /** The position of the next command when the first note for this subject was recorded. */
  readonly beforeCommand: number;
  /** The fingerprint in the first note for this subject. */
  readonly firstSchema: string;
}

/** A stored value that the schema in the current code does not accept. */
export interface SchemaMismatch {
  /** A description of the value, e.g. `signal "paid"`. */
  readonly what: string;
  /** The schema's issues, or its error. */
  readonly detail: string;
  /** The message of the attempt's error. */
  readonly message: string;
}

/** How long an asynchronous schema may take, and how often it is polled in the meantime, in milliseconds. */
const TIMEOUT_MS = 60_000;
const POLL_MS = 250;

/** Thrown when the SDK stops waiting for an asynchronous schema. */
export class ValidationTimeout extends Error {
  readonly isForCancel: boolean;

  constructor(what: string, isForCancel: boolean) {
    super(
      `schema validation of ${what} did not finish ${isForCancel ? "before the cancellation" : `within ${TIMEOUT_MS / 1_000} s`}`,
    );
    this.isForCancel = isForCancel;
  }
}

type NoteSignal = SignalNotification & { readonly note: SchemaNote };

export function isSchemaSignal(message: EngineMessage): message is NoteSignal {
  return message.type === MessageType.Signal && message.note !== undefined;
}

export class ValidationNoteTracker {
  /** True if a schema has run in this attempt. */
  hasValidated = false;
  /**
   * Set if a schema's result in this attempt may differ from its result in earlier attempts. Used to explain a journal
   * mismatch.
   */
  suspicion: SchemaMismatch | undefined = undefined;
  /** Set if a schema has failed the attempt. */
  mismatch: SchemaMismatch | undefined = undefined;
  /** In a replay check, the values that a schema has rejected after the end of the journal. */
  rejected: Array<Omit<SchemaMismatch, "message">> | undefined = undefined;
  readonly #start: StartMessage;
  readonly #environment: Environment;
  readonly #engine: EngineSessionPort;
  readonly #commands: CommandTracker;
  #bySubject: Map<string, RecordedValidation> | undefined = undefined;
  #unsent: ProposeSchemaNoteMessage[] = [];
  #unrecorded = 0;
  #holdsSteps = false;
  #isClosed = false;

  constructor(
    start: StartMessage,
    environment: Environment,
    engine: EngineSessionPort,
    commands: CommandTracker,
  ) {
    this.#start = start;
    this.#environment = environment;
    this.#engine = engine;
    this.#commands = commands;
  }

  /** True if the next recorded command is the invocation's output. */
  get isOutputNext(): boolean {
    return this.#commands.peek()?.type === MessageType.Output;
  }

  /** True if earlier attempts continued past this point and recorded more than the output. */
  get isReplaying(): boolean {
    return this.#commands.remaining > 0 && !this.isOutputNext;
  }

  /**
   * An id that distinguishes this endpoint process from earlier and later ones. It is the fence of the endpoint's first
   * attempt that used a schema, which avoids generating a random number.
   */
  get process(): number {
    return (this.#environment.process.firstFence ??= this.#start.fence ?? 0);
  }

  /**
   * Runs a schema. A schema may use the clock or random numbers, as a step may. When a test watches for nondeterminism, the
   * schema therefore runs in a step context.
   */
  validate(schema: StandardSchema, value: unknown): ReturnType<typeof validateWithSchema> {
    const { isWatched, contexts } = this.#environment;
    if (isWatched !== true || contexts === undefined)
      return ignoreReads(() => validateWithSchema(schema, value));
    return contexts.runStep(this, () => validateWithSchema(schema, value), undefined);
  }

  /**
   * Waits for an asynchronous schema. Rejects with `ValidationTimeout` if the schema takes too long, or if `yieldsToCancel` reports
   * that a cancellation is waiting.
   */
  withTimeout<Value>(result: Promise<Value>, what: string, yieldsToCancel?: () => boolean): Promise<Value> {
    const { timers, elapsed, awaitedSchemas } = this.#environment;
    const end = elapsed() + TIMEOUT_MS;
    awaitedSchemas?.add(result);
    return new Promise((resolve, reject) => {
      const poll = (): void => {
        const isForCancel = yieldsToCancel?.() === true;
        if (!this.#isClosed && !isForCancel && elapsed() < end) {
          stopTimer = timers.set(POLL_MS, poll);
          return;
        }
        stop();
        if (!this.#isClosed) reject(new ValidationTimeout(what, isForCancel));
      };
      let stopTimer = timers.set(POLL_MS, poll);
      const stop = (): void => {
        stopTimer();
        awaitedSchemas?.delete(result);
      };
      void result.then(resolve, reject).then(stop);
    });
  }

  /**
   * True while a note is not yet durable and its schema might return a different result after a crash. Steps must not start
   * until then, because they could act on a value that later changes.
   */
  get holdsSteps(): boolean {
    return this.#holdsSteps;
  }

  get(subject: string): RecordedValidation | undefined {
    return this.#bySubject?.get(subject);
  }

  withPrefix(prefix: string): SchemaNote[] {
    return [...(this.#bySubject ?? [])].flatMap(([subject, { note }]) =>
      subject.startsWith(prefix) ? note : [],
    );
  }

  /** Returns true if the next command is already recorded, and no note for this subject was recorded before it. */
  isBehindReplay(subject: string): boolean {
    const beforeCommand = this.get(subject)?.beforeCommand ?? Number.POSITIVE_INFINITY;
    return this.isReplaying && beforeCommand > this.#commands.nextIndex;
  }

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

  /** Like `add`, but also sends the note during a replay. Use it for the outcome of work that must not be repeated. */
  addOutcome(note: SchemaNote, result: Result, mayVary: boolean): void {
    this.add(note, result, mayVary);
    const message = this.#unsent.pop();
    if (message !== undefined && !this.#isClosed) this.#engine.receive(message);
  }

  /** Holds the steps until the command of this step is durable. The note follows that command, and the engine acknowledges it. */
  holdStep(completionId: number): void {
    this.add({ subject: stepStartNoteKey(completionId), schema: "" }, { kind: "void" }, true);
  }

  #keep(note: SchemaNote, result: Result, beforeCommand: number): void {
    this.#bySubject ??= new Map();
    const first = this.#bySubject.get(note.subject) ?? { beforeCommand, firstSchema: note.schema };
    this.#bySubject.set(note.subject, { ...first, note, result });
  }

  /** Call when a note from this attempt is durable. Calls `resume` once steps no longer have to wait for notes. */
  acknowledged(resume: () => void): void {
    this.#unrecorded -= 1;
    if (this.#unrecorded > 0 || !this.#holdsSteps) return;
    // Defer releasing the steps. Otherwise a step that the handler starts now would run before the held steps.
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

  /**
   * Returns the error that ends the attempt. After a mismatch, unsent notes are discarded. If a schema may have caused the
   * mismatch, the error reports that schema instead.
   */
  explain(error: ErrorMessage): ErrorMessage {
    if (error.code !== JOURNAL_MISMATCH_CODE) return error;
    this.#unsent = [];
    if (this.suspicion === undefined) return error;
    this.mismatch = this.suspicion;
    const other = `If this schema has not changed, other code no longer matches the journal at command ${error.relatedCommandIndex}.`;
    return {
      ...handlerAttemptError(
        markCodeIncompatible(new PauseError(`${this.suspicion.message} ${other}`)),
        undefined,
      ),
      stacktrace: "",
    };
  }

  close(): void {
    this.#isClosed = true;
  }
}
