/**
 * Validates a stored value with a schema. The schema runs in the first attempt that reads the value, and its result is
 * recorded in a note that later attempts reuse. The value is validated again only if the schema may have changed
 * (docs/guides/schemas.md).
 */
import {
  encodeValue,
  type Failure,
  isSameBytes,
  type Result,
  type SchemaNote,
  withInstancesRejected,
} from "@holdfast/protocol";

import { declaredFieldPredicate } from "../definition/schema-field-lookup.ts";
import { schemaTraits, type SchemaTraits } from "../definition/schema-traits.ts";
import { CancelledError, PauseError, asTerminalError, type TerminalError } from "../errors.ts";
import { ignoreReads } from "../replay/development/read-warnings.ts";
import type { ValuePlace } from "../replay/environment.ts";
import {
  AttemptOver,
  failureToError,
  toFailure,
  markCodeIncompatible,
  markThrownBySchema,
  errorString,
} from "../replay/error-conversion.ts";
import { ValidationTimeout, type SchemaMismatch, type RecordedValidation } from "../replay/schema-notes.ts";
import type { HandlerSession } from "../replay/session.ts";
import {
  schemaIssuesText,
  type validateWithSchema,
  type StandardIssue,
  type StandardResult,
  type StandardSchema,
} from "../standard-schema.ts";
import { addNewSchemaDefaults, shapeChangeIssues } from "./schema-evolution.ts";

export interface StoredValueToValidate {
  readonly schema: StandardSchema;
  /** The name of the value's note. It is the same in every attempt. */
  readonly subject: string;
  /** A description for messages, e.g. `signal "paid"`. */
  readonly what: string;
  readonly bytes: Uint8Array;
  readonly location: ValuePlace;
  /** True if the operation that is waiting for the value can be interrupted by a cancellation. */
  readonly isAwaited: boolean;
  /** Returns a new copy each time, because schemas and handlers may mutate the value. */
  decode(): unknown;
  /**
   * Called when the schema rejects a value that has no note. Returns the error for the handler, or the value to continue
   * with.
   */
  onInvalid(issues: readonly StandardIssue[]): TerminalError | { readonly value: unknown };
}

/**
 * The size limit, in bytes, up to which the schema's output is stored in the note even if it differs from the input only in
 * encoding.
 */
const COPIED_BYTES_MAX = 256;
const UNCHANGED: Result = { kind: "void" };
/** The failure message that is recorded when a cancellation interrupts a pending schema. */
const GAVE_WAY = "Cancelled before a schema had answered";

/** Schemas whose output could not be stored and for which a warning has been logged. */
const warnedOf = new WeakSet<StandardSchema>();

/** Returns the value for the handler, or a promise of the value if the schema is asynchronous. */
export function validateStoredValue(session: HandlerSession, stored: StoredValueToValidate): unknown {
  const noted = session.notes.get(stored.subject);
  return new Validation(session, stored).read(noted);
}

/** Pauses the invocation, because a previously accepted value does not match the schema in the current code. */
export function pauseOnSchemaMismatch(
  session: HandlerSession,
  what: string,
  issues: readonly StandardIssue[],
  more = "",
): never {
  const mismatch = toSchemaMismatch(session, what, issues);
  session.notes.mismatch ??= mismatch;
  session.failWith(markCodeIncompatible(new PauseError(mismatch.message + more)));
  throw new AttemptOver();
}

export function toSchemaMismatch(
  { invocationId }: HandlerSession,
  what: string,
  issues: readonly StandardIssue[],
): SchemaMismatch {
  const detail = schemaIssuesText(issues);
  const message = `${what} was accepted earlier, and the current schema rejects it: ${detail}. ${remediationHint(invocationId)}`;
  return { what, detail, message };
}

function remediationHint(id: string): string {
  return (
    `Change the schema to also accept the old format, then run: holdfast invocations resume ${id} (add --on to use another deployment). ` +
    `Or cancel the invocation: holdfast invocations cancel ${id}.`
  );
}

class Validation {
  readonly #session: HandlerSession;
  readonly #stored: StoredValueToValidate;
  readonly #traits: SchemaTraits;
  /**
   * The schema's fingerprint. If the schema's structure is unknown, the fingerprint includes the process identity, because
   * the schema is only known to be unchanged within one process.
   */
  readonly #fingerprint: string;
  #isAsync = false;

  constructor(session: HandlerSession, stored: StoredValueToValidate) {
    this.#session = session;
    this.#stored = stored;
    this.#traits = schemaTraits(stored.schema);
    const { fingerprint, isDescribed } = this.#traits;
    this.#fingerprint = isDescribed ? fingerprint : `${fingerprint}@${session.notes.process}`;
  }

  read(noted: RecordedValidation | undefined): unknown {
    const { notes, start } = this.#session;
    if (noted === undefined)
      return this.#run(
        (checked) => this.#evaluate(checked),
        (error) => this.#onError(error instanceof ValidationTimeout ? error : markThrownBySchema(error)),
        // Let a cancellation interrupt the schema only if a note can record the interruption, and only if no recorded
        // command could depend on the schema's result.
        start.takesSchemaNotes === true && !notes.isReplaying && !notes.isOutputNext,
      );
    const { note, result } = noted;
    if (note.isUnstorable === true)
      return this.#run(
        (checked) => this.#recreate(checked),
        (error) => (this.#session.lifecycle.isCancelAhead ? this.#stored.decode() : this.#failed(error)),
        false,
      );
    // Skip revalidation if a cancellation is pending. The cleanup must see the recorded value that the earlier work used,
    // regardless of the current schema.
    if (
      note.schema !== this.#fingerprint &&
      result.kind !== "failure" &&
      !this.#session.lifecycle.isCancelAhead
    )
      return this.#run(
        (checked) => this.#compare(noted, checked),
        (error) => this.#onRevalidationError(noted, error),
        true,
      );
    if (note.isAsync !== true) return this.#recorded(result);
    return this.#session.inTurn(Promise.resolve()).then(() => this.#recorded(result));
  }

  #run(
    use: (checked: StandardResult<unknown>) => unknown,
    threw: (error: unknown) => unknown,
    yieldsToCancel: boolean,
  ): unknown {
    const value = this.#stored.decode();
    this.#session.notes.hasValidated = true;
    let checked: ReturnType<typeof validateWithSchema>;
    try {
      checked = this.#session.notes.validate(this.#stored.schema, value);
    } catch (error) {
      return threw(error);
    }
    if (!(checked instanceof Promise)) return use(checked);
    this.#isAsync = true;
    const session = this.#session;
    const result = session.notes.withTimeout(
      checked,
      this.#stored.what,
      () => yieldsToCancel && session.lifecycle.isCancelAhead,
    );
    return session.inTurn(result).then(use, threw);
  }

  #recorded(result: Result): unknown {
    if (result.kind === "failure") throw this.#recordedError(result.failure);
    if (result.kind === "void") return this.#stored.decode();
    return this.#session.values.decode(result.value, this.#stored.location, true, true);
  }

  /**
   * Returns the error for a recorded failure. If a cancellation interrupted the schema, the wait stays pending until the
   * cancellation is delivered, so that the handler sees the cancellation only once.
   */
  #recordedError(failure: Failure): unknown {
    const { isCancelAhead, isCancelDelivered } = this.#session.lifecycle;
    const staysOpen =
      failure.message === GAVE_WAY && this.#stored.isAwaited && isCancelAhead && !isCancelDelivered;
    return staysOpen ? new AttemptOver() : failureToError(failure);
  }

  #evaluate(checked: StandardResult<unknown>): unknown {
    if (checked.issues === undefined) return this.#accept(checked.value);
    const rejection = this.#stored.onInvalid(checked.issues);
    return rejection instanceof Error ? this.#onError(rejection) : rejection.value;
  }

  /**
   * Records a `TerminalError` as the schema's result. Other errors do not mean that the value is invalid, so they are not
   * recorded and the schema runs again.
   */
  #onError(error: unknown): never {
    if (error instanceof ValidationTimeout) return this.#giveUp(error);
    const terminal = asTerminalError(error);
    if (terminal !== undefined) this.#record({ kind: "failure", failure: toFailure(terminal) }, true);
    throw error;
  }

  #giveUp(error: ValidationTimeout): never {
    if (!error.isForCancel) {
      this.#session.failWith(error);
      throw new AttemptOver();
    }
    this.#session.warn(error.message);
    const failure = toFailure(new CancelledError(GAVE_WAY));
    this.#record({ kind: "failure", failure }, true);
    throw this.#recordedError(failure);
  }

  #failed(error: unknown): never {
    const [{ what }, detail] = [this.#stored, errorString(error)];
    const message = `${what} was accepted earlier, and the current schema throws an error: ${detail}`;
    this.#session.notes.mismatch ??= { what, detail, message };
    this.#session.failWith(markCodeIncompatible(new Error(message, { cause: error })));
    throw new AttemptOver();
  }

  /** Records the output in a note, and returns it in the form that later attempts will receive. */
  #accept(output: unknown): unknown {
    const { callsUser, hasDefaults } = this.#traits;
    if (this.#isUnchanged(output)) {
      this.#record(UNCHANGED, callsUser);
      return output;
    }
    const { what, location, schema } = this.#stored;
    let value: Uint8Array;
    try {
      // The handler expects the class that its schema creates, and a schema can run again to recreate the instance.
      value = withInstancesRejected(() =>
        this.#session.values.encode(output, `the schema's output for ${what}`, location),
      );
    } catch (error) {
      if (!warnedOf.has(schema))
        this.#session.warn(
          `the schema runs again in every attempt, because its output cannot be recorded: ${errorString(error)}`,
        );
      warnedOf.add(schema);
      this.#record(UNCHANGED, true, { isUnstorable: true });
      return output;
    }
    this.#record({ kind: "value", value }, callsUser || hasDefaults);
    return this.#recorded({ kind: "value", value });
  }

  #isUnchanged(output: unknown): boolean {
    const { bytes } = this.#stored;
    try {
      const plain = withInstancesRejected(() => encodeValue(output));
      const isSameText = isSameBytes(plain, bytes);
      // With `exactIntegers`, the text of a number in the output can decode to a bigint.
      if (isSameText && this.#session.rules.exactIntegers === undefined) return true;
      // The sender may have encoded the value with whitespace, or encrypted it.
      return (
        (isSameText || bytes.length > COPIED_BYTES_MAX) &&
        isSameBytes(plain, encodeValue(this.#stored.decode()))
      );
    } catch {
      return false; // The default codec cannot encode the value, although a custom codec might.
    }
  }

  #record(result: Result, mayVary: boolean, more?: Pick<SchemaNote, "isUnstorable">): void {
    const note = { subject: this.#stored.subject, schema: this.#fingerprint, ...more };
    this.#session.notes.add(this.#isAsync ? { ...note, isAsync: true } : note, result, mayVary);
  }

  #recreate(checked: StandardResult<unknown>): unknown {
    if (checked.issues === undefined) return checked.value;
    if (this.#session.lifecycle.isCancelAhead) return this.#stored.decode();
    return pauseOnSchemaMismatch(this.#session, this.#stored.what, checked.issues);
  }

  #isOtherThan(note: SchemaNote): boolean {
    // Two unknown structures cannot be compared. The notes of older SDKs have a hash of source text before the "@".
    return this.#traits.isDescribed ? note.schema !== this.#fingerprint : !note.schema.includes("@");
  }

  #keep(recorded: unknown, problem: string): unknown {
    this.#session.warn(
      `${this.#stored.what} keeps its recorded value, although its schema now reports`,
      problem,
    );
    return this.#accept(recorded);
  }

  /**
   * Handles an error that the schema threw during revalidation. Only user code in a schema can throw. If the schema has
   * changed, a `TypeError` indicates that this code accessed a missing field.
   */
  #onRevalidationError({ note, result }: RecordedValidation, error: unknown): unknown {
    if (error instanceof TypeError && this.#isOtherThan(note)) return this.#failed(error);
    return this.#keep(this.#recorded(result), errorString(error));
  }

  /**
   * Handles a schema that may have changed. Keeps the recorded value if it is compatible, and adds the fields that a changed
   * schema declares.
   */
  #compare({ note, result }: RecordedValidation, checked: StandardResult<unknown>): unknown {
    const session = this.#session;
    const { what, schema } = this.#stored;
    const isOtherSchema = this.#isOtherThan(note);
    const recorded = this.#recorded(result);
    if (checked.issues !== undefined) {
      const mismatches = shapeChangeIssues(checked.issues, this.#stored.decode(), isOtherSchema);
      if (mismatches.length > 0) return pauseOnSchemaMismatch(session, what, mismatches);
      return this.#keep(recorded, schemaIssuesText(checked.issues));
    }
    if (!isOtherSchema) return recorded;
    const isDeclared = ignoreReads(() => declaredFieldPredicate(schema));
    const { value, added, omitted, mismatches } = addNewSchemaDefaults(recorded, checked.value, isDeclared);
    if (mismatches.length > 0) return pauseOnSchemaMismatch(session, what, mismatches);
    if (omitted.length > 0)
      session.warn(
        `${what} keeps its recorded value, without the undeclared fields that its schema now adds`,
        schemaIssuesText(omitted),
      );
    if (added.length > 0) {
      const detail = schemaIssuesText(added);
      const message = `${what} was accepted earlier, and the current schema adds fields that the recorded value lacks: ${detail}. ${remediationHint(session.invocationId)}`;
      session.notes.suspicion ??= { what, detail, message };
    }
    return this.#accept(value);
  }
}
