/** Readers for the values of signals, awakeables, promises and steps that have a schema. */
import {
  awakeableNoteKey,
  decodeValue,
  hash32,
  mayHaveCodeChanged,
  type NotificationResult,
  type Result,
} from "@holdfast/protocol";

import { promiseSchemasFingerprint } from "../definition/runtime-definition.ts";
import { schemaTraits } from "../definition/schema-traits.ts";
import { toServerSchema } from "../definition/server-validation-schema.ts";
import { PauseError, TerminalError } from "../errors.ts";
import type { ResultDecoder } from "../replay/durable-operations.ts";
import type { ValueCodec, ValuePlace } from "../replay/environment.ts";
import { AttemptOver, markCodeIncompatible } from "../replay/error-conversion.ts";
import { readVoidResult } from "../replay/session-codec.ts";
import type { HandlerSession } from "../replay/session.ts";
import {
  schemaIssuesText,
  type SchemaRecord,
  type StandardIssue,
  type StandardSchema,
} from "../standard-schema.ts";
import { shapeChangeIssues } from "./schema-evolution.ts";
import {
  toSchemaMismatch,
  validateStoredValue,
  pauseOnSchemaMismatch,
  type StoredValueToValidate,
} from "./validate-stored-value.ts";

interface Source {
  readonly schema: StandardSchema;
  readonly what: string;
  readonly location: ValuePlace;
  /** Set for a value that the handler supplies, rather than one that it waits for. */
  readonly isOffer?: true;
  /** Returns whether the value was sent under a different schema, or "maybe" if the schema's structure is unknown. */
  readonly wasOther: () => "yes" | "maybe" | "no";
}

/** Returns the reader for a clock step. An operator can replace its result, and the server cannot check an encrypted one. */
export function clockReader(session: HandlerSession, location: ValuePlace): ResultDecoder<number> {
  return (result) => {
    const time = session.values.reader(location)(result);
    if (typeof time === "number") return time;
    session.failWith(
      new PauseError(
        "The recorded result of ctx.date.now() is not a number. Cancel the invocation, and restart it with --edit to set that result to milliseconds since the Unix epoch.",
      ),
    );
    throw new AttemptOver();
  };
}

export class ResultValidators {
  readonly #session: HandlerSession;
  readonly #counts = new Map<string, number>();

  constructor(session: HandlerSession) {
    this.#session = session;
  }

  /** Returns the reader for a signal or an event. `what` is stored in the subject of its note. */
  received(what: string, location: ValuePlace, schema: StandardSchema): ResultDecoder<unknown> {
    // The value has no schema until a wait consumes it.
    const source = { schema, what, location, wasOther: never };
    return (result) => this.#read(source, result, (bytes) => this.#numbered(noteSubject(what, bytes)));
  }

  /**
   * Returns the reader for an awakeable. Also reports the awakeable's `ServerSideSchema` to the engine, so that a definitely
   * invalid value does not settle the awakeable.
   */
  awakeable(index: number, location: ValuePlace, schema: StandardSchema): ResultDecoder<unknown> {
    const { notes, start, environment } = this.#session;
    const { fingerprint, isDescribed } = schemaTraits(schema);
    const subject = awakeableNoteKey(index);
    if (notes.get(subject)?.note.schema !== fingerprint)
      notes.add({ subject, schema: fingerprint }, encodeServerSchema(schema, environment.codec), false);
    const wasOther = () => {
      if (!isDescribed) return mayHaveCodeChanged(start) ? "maybe" : "no";
      return notes.get(subject)?.firstSchema === fingerprint ? "no" : "yes";
    };
    const source = { schema, what: "the value of the awakeable", location, wasOther };
    return (result) => this.#read(source, result, (bytes) => noteSubject(`awakeable ${index}`, bytes));
  }

  /** Returns the reader for the result of a step. The step has taken effect, so a rejected result pauses the invocation. */
  step(
    name: string,
    completionId: number,
    location: ValuePlace,
    schema: StandardSchema,
  ): ResultDecoder<unknown> {
    const session = this.#session;
    const what = `the result of step ${JSON.stringify(name)}`;
    return (result, operation) => {
      const decode = (): unknown => session.values.reader(location)(result, operation);
      if (result.kind === "failure") return decode();
      const onInvalid: StoredValueToValidate["onInvalid"] = (issues) => {
        // The cleanup must be able to continue with the recorded value.
        if (session.lifecycle.isCancelled) return { value: decode() };
        const detail = schemaIssuesText(issues);
        const message = `${what} does not match its output schema: ${detail}. Change the schema to accept the recorded result, and resume the invocation. The step has run, and does not run again.`;
        session.notes.mismatch ??= { what, detail, message };
        session.failWith(markCodeIncompatible(new PauseError(message)));
        throw new AttemptOver();
      };
      const bytes = result.kind === "value" ? result.value : new Uint8Array(0);
      const subject = noteSubject(`result of step ${completionId}`, bytes);
      return validateStoredValue(session, {
        schema,
        what,
        location,
        bytes,
        decode,
        onInvalid,
        subject,
        isAwaited: true,
      });
    };
  }

  promise(name: string, location: ValuePlace, schema: StandardSchema, all: SchemaRecord): PromiseValidators {
    const session = this.#session;
    const what = `promise ${JSON.stringify(name)}`;
    const wasOther = () => {
      const { acceptedBy, isCodeReplaced } = session.start;
      if (isCodeReplaced !== true) return "no";
      if (!schemaTraits(schema).isDescribed) return "maybe";
      return (acceptedBy?.promises ?? "") === "" || acceptedBy?.promises === promiseSchemasFingerprint(all)
        ? "maybe"
        : "yes";
    };
    const source = { schema, what, location, wasOther };
    const read: ResultDecoder<unknown> = (result) =>
      this.#read(source, result, (bytes) => noteSubject(what, bytes));
    return {
      read,
      peek: (bytes) =>
        this.#wasUnchecked(noteSubject(what, bytes))
          ? session.values.decode(bytes, location)
          : read({ kind: "value", value: bytes }),
      offer: (bytes, value) => {
        const subject = this.#numbered(`value for ${what}`);
        if (this.#wasUnchecked(subject)) return value;
        return this.#read(
          { ...source, wasOther: never, isOffer: true },
          { kind: "value", value: bytes },
          () => subject,
        );
      },
    };
  }

  /**
   * Returns true if the value may have been used without validation. Earlier SDKs did not apply the schema in `peek` and
   * `resolve`, so any entries that they recorded after such a call are based on the unvalidated value.
   */
  #wasUnchecked(subject: string): boolean {
    const { notes, start } = this.#session;
    return start.takesSchemaNotes !== true || notes.isBehindReplay(subject);
  }

  /** Appends a sequence number to a repeated subject, so that equal values get distinct subjects. */
  #numbered(subject: string): string {
    const count = (this.#counts.get(subject) ?? 0) + 1;
    this.#counts.set(subject, count);
    return count === 1 ? subject : `${subject} #${count}`;
  }

  #read(source: Source, result: NotificationResult, subject: (bytes: Uint8Array) => string): unknown {
    const { schema, what, location } = source;
    if (result.kind !== "value" && result.kind !== "void") return readVoidResult(result);
    const bytes = result.kind === "value" ? result.value : new Uint8Array(0);
    const decode = (): unknown => this.#session.values.reader(location)(result);
    const onInvalid: StoredValueToValidate["onInvalid"] = (issues) => this.#reject(source, issues, decode());
    return validateStoredValue(this.#session, {
      schema,
      what,
      location,
      bytes,
      decode,
      onInvalid,
      isAwaited: source.isOffer !== true,
      subject: subject(bytes),
    });
  }

  #reject(
    { what, wasOther, isOffer }: Source,
    issues: readonly StandardIssue[],
    value: unknown,
  ): TerminalError {
    const session = this.#session;
    if (!session.notes.isReplaying || session.lifecycle.isCancelAhead) {
      const result = wasOther();
      const mismatches = result === "no" ? [] : shapeChangeIssues(issues, value, result === "yes");
      // Leave the wait pending, so that the cancellation interrupts it.
      if (mismatches.length > 0 && session.lifecycle.isCancelAhead) throw new AttemptOver();
      if (mismatches.length > 0) pauseOnSchemaMismatch(session, what, mismatches);
    }
    // Earlier SDKs recorded no note, so only the replay can show whether the original schema also rejected the value.
    if (session.notes.isReplaying) session.notes.suspicion = toSchemaMismatch(session, what, issues);
    else if (isOffer !== true) session.notes.rejected?.push({ what, detail: schemaIssuesText(issues) });
    const message = `${what} does not fit its schema: ${schemaIssuesText(issues)}`;
    return new TerminalError(message, { status: 400, code: "payload-invalid" });
  }
}

/** Each function returns the schema's output, or a promise of it. */
export interface PromiseValidators {
  readonly read: ResultDecoder<unknown>;
  readonly peek: (bytes: Uint8Array) => unknown;
  /** Checks a value with which the handler is about to settle the promise. */
  readonly offer: (bytes: Uint8Array, value: unknown) => unknown;
}

function never(): "no" {
  return "no";
}

/**
 * Returns the note subject for a value. The subject includes a hash of the value, because a restarted invocation can keep
 * the note but receive a different value.
 */
function noteSubject(what: string, bytes: Uint8Array): string {
  return `${what} (${hash32(bytes).toString(16)})`;
}

function encodeServerSchema(schema: StandardSchema, codec: ValueCodec): Result {
  const serverSide = toServerSchema(schema, codec.decode === decodeValue);
  if (serverSide === undefined) return { kind: "void" };
  return { kind: "value", value: new TextEncoder().encode(JSON.stringify(serverSide)) };
}
