/**
 * Lets a handler continue after a step whose result cannot be stored. The journal records only that the result is omitted, so it never
 * has a library's request, configuration or connection. The first run and every replay receive a placeholder, and reading it
 * pauses the invocation.
 */
import {
  decodeOmittedResult,
  decodeValue,
  encodeOmittedResult,
  type ErrorMessage,
  OMITTED_RESULT_NOTE_PREFIX,
  type OmittedResult,
  type Result,
  type SchemaNote,
  UnstorableValueError,
} from "@holdfast/protocol";

import { MessageTooLargeError, PauseError, safeInstanceOf } from "../errors.ts";
import { markIgnorableError } from "./async-contexts.ts";
import type { DurableOp } from "./durable-operations.ts";
import type { ValuePlace } from "./environment.ts";
import { AttemptOver, type LogContext } from "./error-conversion.ts";
import type { SessionCodec } from "./session-codec.ts";
import type { StepExecution } from "./step-executions.ts";
import {
  findRepetition,
  recordExecution,
  REPEATED_MARK_PREFIX,
  type Repetition,
  repetitionNote,
  type RepetitionNotes,
} from "./step-repetition.ts";
import { omittedResultError, summarizeProblem } from "./unstored-result.ts";

/**
 * Returns the notes that directly precede the error of a pause. `isAlone` is false if the error begins with another step's unstored
 * result. Supplying that result resumes the invocation, so the notes must then permit no repetition.
 */
export type PauseNotes = (isAlone: boolean) => readonly SchemaNote[];

interface Attempt extends LogContext {
  readonly invocationId: string;
  readonly values: SessionCodec;
  readonly notes: RepetitionNotes;
  readonly received: { addState(key: string, bytes: Uint8Array): void } | undefined;
  readonly lifecycle: { readonly isCancelled: boolean };
  readonly abortSignal: AbortSignal;
  halt(error: ErrorMessage, lastNotes: PauseNotes): void;
  endIfDraining(): boolean;
  inTurn<Value>(work: Promise<Value>): Promise<Value>;
}

interface Step {
  readonly name: string;
  readonly completionId: number;
  readonly commandIndex: number;
  readonly location: ValuePlace;
  readonly operation: DurableOp;
  readonly isRepeatable: boolean;
  repeat(signal: AbortSignal): Promise<unknown>;
}

/** The `schema` in the note of a result that was read, if the step can be repeated and if it cannot. */
const READ = "read by the code";
const READ_FINAL = "read by the code, and not repeated";

/** The recorded bytes of each placeholder. Undefined until the process has created one. */
let placeholders: WeakMap<object, Uint8Array> | undefined = undefined;

const LOGGED = "[omitted step result]";
/** The traps other than `get` that can reveal or change an object. */
const TRAPS =
  "apply construct defineProperty deleteProperty getOwnPropertyDescriptor getPrototypeOf has isExtensible ownKeys preventExtensions set setPrototypeOf";

export function isPlaceholder(value: unknown): boolean {
  return placeholders?.has(value as object) === true;
}

/** Returns an object that calls `onRead` for every use, except for the `then` that a promise looks for. */
function createPlaceholder(bytes: Uint8Array, { shape }: OmittedResult, onRead: () => never): object {
  const target = shape === "array" ? [] : shape === "function" ? () => {} : {};
  // The console inspects the target of a proxy, without its traps.
  Reflect.set(target, Symbol.for("nodejs.util.inspect.custom"), () => LOGGED);
  const placeholder = new Proxy(target, {
    ...Object.fromEntries(TRAPS.split(" ").map((trap) => [trap, onRead])),
    get: (_, key) => (key === "then" ? undefined : onRead()),
  });
  (placeholders ??= new WeakMap()).set(placeholder, bytes);
  return placeholder;
}

/**
 * Returns the record for a result that the codec has rejected with `cause`, or undefined if the result cannot be omitted. A
 * primitive has no placeholder, because `typeof` and `===` would give wrong results without a read.
 */
export function omitResult(
  { start, environment }: LogContext,
  value: unknown,
  cause: unknown,
): Uint8Array | undefined {
  if (start.takesOmittedResults !== true || Object(value) !== value) return undefined;
  const shape = Array.isArray(value) ? "array" : typeof value === "function" ? "function" : "object";
  const reason = describeRejection(cause, environment.codec.decode === decodeValue);
  return placeholders?.get(value as object) ?? encodeOmittedResult({ shape, reason });
}

/** Another codec may be meant to keep data from the server. Its own errors can quote data, and so can a path, as the key of a map. */
function describeRejection(cause: unknown, mayQuoteData: boolean): string {
  if (mayQuoteData || safeInstanceOf(cause, MessageTooLargeError)) return summarizeProblem(cause);
  if (!safeInstanceOf(cause, UnstorableValueError)) return "the codec failed to encode the result";
  return summarizeProblem(cause.message.replace(cause.path, "a part of the result"));
}

/** Returns what the handler or an undo receives for an omitted result: the value that replaces it, or else a placeholder. */
export function readOmittedResult(
  session: Attempt,
  commands: { readonly nextIndex: number; readonly remaining: number },
  step: Step,
  bytes: Uint8Array,
  omitted: OmittedResult,
): unknown {
  const { notes, invocationId, lifecycle } = session;
  const subject = OMITTED_RESULT_NOTE_PREFIX + step.completionId;
  const noted = notes.get(subject);
  if (noted?.result.kind === "value") {
    session.received?.addState(subject, noted.result.value);
    return session.values.decode(noted.result.value, step.location);
  }
  const position = commands.nextIndex;
  const isForUndo = step.operation.isSettled;
  const pause = (isRead: boolean): never => {
    const reader = isRead ? readingExecution(session) : undefined;
    // The step that reads the result fails, so it does not count as a later command.
    const isReaderNext = (reader?.owner as Step | undefined)?.commandIndex === position;
    const isLast = commands.nextIndex + commands.remaining === position + Number(isReaderNext);
    const isRepeated = isLast && step.isRepeatable && !isForUndo && !lifecycle.isCancelled;
    const message = omittedResultError(invocationId, step, omitted.reason, isRepeated);
    const error = new PauseError(message.message);
    markIgnorableError(error);
    reader?.fail(error);
    if (!isRepeated && notes.get(subject)?.note.schema !== READ_FINAL)
      notes.add({ subject, schema: READ_FINAL }, { kind: "void" }, false);
    session.halt({ ...message, stacktrace: error.stack ?? "" }, (isAlone) =>
      isRepeated
        ? [
            { subject, schema: isAlone ? READ : READ_FINAL },
            repetitionNote(session.start, position, step.completionId),
          ]
        : [],
    );
    throw error;
  };
  // After a read, a fix may have changed the step to return a number or a boolean, for which a placeholder cannot stand. A
  // cancellation must still be able to end the invocation.
  if (!lifecycle.isCancelled) {
    const state = noted?.note.schema;
    const repetition = isForUndo ? undefined : findRepetition(notes, invocationId, step.commandIndex);
    if (repetition !== undefined && position >= repetition.position && state !== repetition.mark) {
      // An operator who has supplied the result that was read has not agreed to repeat anything.
      const first = notes.get(OMITTED_RESULT_NOTE_PREFIX + repetition.completionId)?.note.schema;
      const isSupplied = first !== READ && first !== repetition.mark;
      if (isSupplied || state === READ_FINAL || !step.isRepeatable) pause(false);
      if (!session.endIfDraining())
        step.operation.readAgain(session.inTurn(repeatStep(session, step, repetition)), {
          kind: "value",
          value: bytes,
        });
      throw new AttemptOver();
    }
    if (state?.startsWith(REPEATED_MARK_PREFIX) === false) pause(false);
  }
  return createPlaceholder(bytes, omitted, () => pause(true));
}

/** Records the new result as a note. The step has already succeeded, so a failure only pauses the invocation again. */
async function repeatStep(session: Attempt, step: Step, repetition: Repetition): Promise<void> {
  const { awaitedSchemas } = session.environment;
  awaitedSchemas?.add(step);
  try {
    // The function must not run inside a call from the engine or the handler.
    await Promise.resolve();
    session.abortSignal.throwIfAborted();
    const value = await step.repeat(session.abortSignal);
    let result: Result = { kind: "void" };
    try {
      const root = `result of ctx.run(${JSON.stringify(step.name)})`;
      result = { kind: "value", value: session.values.encode(value, root, step.location) };
    } catch (error) {
      if (omitResult(session, value, error) === undefined) throw error;
    }
    session.abortSignal.throwIfAborted();
    recordExecution(session.notes, repetition, step.completionId, result);
  } catch (error) {
    session.halt(omittedResultError(session.invocationId, step, summarizeProblem(error), true), (isAlone) =>
      isAlone ? [] : [{ subject: OMITTED_RESULT_NOTE_PREFIX + step.completionId, schema: READ_FINAL }],
    );
    throw new AttemptOver();
  } finally {
    awaitedSchemas?.delete(step);
  }
}

/** Returns the execution that the calling code belongs to. Its `fail` takes effect even if its function catches the error. */
function readingExecution({ environment, invocationId }: Attempt): StepExecution | undefined {
  const execution = environment.contexts?.execution() as StepExecution | undefined;
  return execution?.invocationId === invocationId ? execution : undefined;
}

/** Encodes the result of a transaction for its database. An error of the codec itself still rolls the transaction back. */
export function encodeCommittedResult(
  session: Attempt,
  value: unknown,
  name: string,
  location: ValuePlace,
): Uint8Array {
  try {
    const root = `result of transaction ${JSON.stringify(name)}`;
    return placeholders?.get(value as object) ?? session.values.encode(value, root, location);
  } catch (error) {
    const isUnstorable =
      safeInstanceOf(error, UnstorableValueError) || safeInstanceOf(error, MessageTooLargeError);
    const omitted = isUnstorable ? omitResult(session, value, error) : undefined;
    if (omitted === undefined) throw error;
    return omitted;
  }
}

/** Only an undo can read the placeholder that this returns, and only if the journal lacks the result of its transaction. */
export function decodeCommittedResult(session: Attempt, bytes: Uint8Array, location: ValuePlace): unknown {
  const omitted = decodeOmittedResult(bytes);
  if (omitted === undefined) return session.environment.codec.decode(bytes, location);
  return createPlaceholder(bytes, omitted, () => {
    const error = new PauseError(
      `the undo reads a result that was not stored. ${omitted.reason}. Change the undo and resume the invocation, or reverse the transaction yourself and complete this step.`,
    );
    readingExecution(session)?.fail(error);
    throw error;
  });
}

/** Replaces the placeholders in log fields. A replay logs nothing, so a log sink must not be able to pause the invocation. */
export function withoutPlaceholders<Value>(value: Value, ancestors: readonly unknown[] = []): Value {
  if (placeholders === undefined || Object(value) !== value || ancestors.includes(value)) return value;
  if (isPlaceholder(value)) return (ancestors.length === 0 ? { result: LOGGED } : LOGGED) as Value;
  if (!Array.isArray(value) && Object.getPrototypeOf(value) !== Object.prototype) return value;
  let copy: object | undefined;
  for (const [key, { value: item }] of Object.entries(Object.getOwnPropertyDescriptors(value))) {
    const replaced: unknown = withoutPlaceholders(item, [...ancestors, value]);
    if (!Object.is(replaced, item))
      Reflect.set((copy ??= Array.isArray(value) ? [...value] : { ...(value as object) }), key, replaced);
  }
  return (copy ?? value) as Value;
}
