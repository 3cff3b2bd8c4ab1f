/** Encodes and decodes the values of one session, passing each value's location to the codec. */
import {
  decodeOmittedResult,
  decodeValue,
  OMITTED_RESULT_LAST_BYTE,
  type OmittedResult,
  findRoundedInteger,
  formatAwakeableId,
  parseAwakeableId,
  precisionLossMessage,
  ValueDecodeError,
  withExactIntegers,
  withInstancesRejected,
  type CallCommand,
  type FlowControl,
  type NotificationResult,
  type StartMessage,
} from "@holdfast/protocol";

import { MessageTooLargeError, PauseError, TerminalError } from "../errors.ts";
import type { DurableOp, ResultDecoder } from "./durable-operations.ts";
import type { Environment, ValuePlace } from "./environment.ts";
import { AttemptOver, failureToError, logWarning, mayLogPayloads } from "./error-conversion.ts";
import type { InvocationRules } from "./invocation-rules.ts";

/**
 * The kinds of values that come from other parties. A decoding error is permanent for these values, because they are never
 * resent. State, in contrast, can be corrected.
 */
const COMES_FROM_OTHERS: ReadonlySet<ValuePlace["kind"]> = new Set([
  "awakeable",
  "signal",
  "event",
  "promise",
  "output",
]);

export const EXACT_INTEGERS_HINT =
  " To receive it as a bigint in new invocations, set the handler's option exactIntegers.";

/** The handlers and kinds of values for which a rounded integer has been logged. */
const warnedSubjects = new Set<string>();

interface CodecHost {
  readonly rules: Pick<InvocationRules, "isV1" | "exactIntegers">;
  readonly received: { addDecoded(value: unknown): void } | undefined;
  failWith(error: PauseError): void;
  readOmitted(operation: DurableOp, bytes: Uint8Array, omitted: OmittedResult): unknown;
}

export class SessionCodec {
  readonly #start: StartMessage;
  readonly #environment: Environment;
  readonly #session: CodecHost;
  /**
   * The random seed as a string, used as `ValuePlace.journal`. It is the same for an invocation and for restarts that keep
   * part of its journal.
   */
  #journal: string | undefined = undefined;

  constructor(start: StartMessage, environment: Environment, session: CodecHost) {
    this.#start = start;
    this.#environment = environment;
    this.#session = session;
  }

  /** Throws UnstorableValueError or MessageTooLargeError, with a message that starts with `root`. */
  encode(value: unknown, root: string, location: ValuePlace): Uint8Array {
    const { codec, messageBytesMax } = this.#environment;
    const bytes = codec.encode(value, root, location);
    if (bytes.length <= messageBytesMax) return bytes;
    throw new MessageTooLargeError(
      `${root} has ${bytes.length} bytes, more than the ${messageBytesMax} that one message may hold. ` +
        "Store large data elsewhere, and record its address.",
    );
  }

  /**
   * Encodes an argument of a `ctx` method. The older rules also reject an instance that has only data: if a handler has caught
   * that error, its journal lacks the command, so every replay must throw again.
   */
  encodeArgument(value: unknown, root: string, location: ValuePlace): Uint8Array {
    if (this.#session.rules.isV1) return this.encode(value, root, location);
    return withInstancesRejected(() => this.encode(value, root, location));
  }

  /**
   * Decodes a value. If the codec reports that the value is temporarily unreadable (e.g. a key is missing), this method ends
   * the attempt and throws AttemptOver. Otherwise a handler that catches errors could mistake the codec's error for a step
   * failure. `isFingerprinted` is false for a value that the handler does not receive, or that not every replay decodes.
   * `isOwn` is true for a value that this handler has encoded, whose numbers must remain numbers.
   */
  decode(bytes: Uint8Array, location: ValuePlace, isFingerprinted = true, isOwn = false): unknown {
    const { codec } = this.#environment;
    try {
      const isExact =
        this.#session.rules.exactIntegers !== undefined && !isOwn && COMES_FROM_OTHERS.has(location.kind);
      if (codec.decode === decodeValue && location.kind !== "step" && !isExact)
        this.#warnOfRounding(bytes, location.kind);
      const value = isExact
        ? this.#decodeExactly(bytes, location)
        : this.#decodeForAnyAddressee(bytes, location);
      if (isFingerprinted) this.#session.received?.addDecoded(value);
      return value;
    } catch (error) {
      if (error instanceof ValueDecodeError && COMES_FROM_OTHERS.has(location.kind)) {
        throw new TerminalError(`The value of the ${location.kind} cannot be decoded: ${error.message}`, {
          status: 400,
          code: "payload-invalid",
        });
      }
      if (!(error instanceof PauseError)) throw error;
      this.#session.failWith(error);
      throw new AttemptOver();
    }
  }

  #decodeExactly(bytes: Uint8Array, location: ValuePlace): unknown {
    return withExactIntegers(() => this.#decodeForAnyAddressee(bytes, location));
  }

  /** A restart receives the messages that were addressed to its originals, and a codec may have bound them to those IDs. */
  #decodeForAnyAddressee(bytes: Uint8Array, location: ValuePlace): unknown {
    const { codec } = this.#environment;
    try {
      return codec.decode(bytes, location);
    } catch (error) {
      for (const earlier of earlierLocations(location, this.#start)) {
        try {
          return codec.decode(bytes, earlier);
        } catch {
          // The error for the current location is reported.
        }
      }
      throw error;
    }
  }

  /** Like an input, a value from another writer is still used, because the handler may never read the integer. */
  #warnOfRounding(bytes: Uint8Array, kind: ValuePlace["kind"]): void {
    const rounded = findRoundedInteger(bytes);
    if (rounded === undefined) return;
    const [start, environment] = [this.#start, this.#environment];
    const subject = `${start.service}/${start.handler}/${kind}`;
    if (warnedSubjects.has(subject)) return;
    warnedSubjects.add(subject);
    const quoted = mayLogPayloads({ start, environment }) ? rounded : undefined;
    const message = precisionLossMessage(`The value of the ${kind}`, quoted);
    logWarning(
      { start, environment },
      `${message}${COMES_FROM_OTHERS.has(kind) ? EXACT_INTEGERS_HINT : ""} This is logged once for each handler.`,
    );
  }

  reader(location: ValuePlace, isFingerprinted = true): ResultDecoder<unknown> {
    return (result, operation) => {
      if (result.kind === "failure") throw failureToError(result.failure, location.kind === "output");
      if (result.kind !== "value") return readVoidResult(result);
      const { value } = result;
      if (value[value.length - 1] === OMITTED_RESULT_LAST_BYTE && operation?.step !== undefined) {
        const omitted = decodeOmittedResult(value);
        if (omitted !== undefined) return this.#session.readOmitted(operation, value, omitted);
      }
      return this.decode(value, location, isFingerprinted);
    };
  }

  step(completionId: number): ValuePlace {
    this.#journal ??= this.#start.randomSeed.toString(16);
    return { kind: "step", journal: this.#journal, completionId };
  }

  output(): ValuePlace {
    const { invocationId, service, handler, key } = this.#start;
    return { kind: "output", invocationId, service, handler, key, ...optionalScopeField(this.#start) };
  }

  /** The location of a value that belongs to the invocation's key. */
  keyed(kind: "state" | "list" | "promise", name: string): ValuePlace {
    const { service, key } = this.#start;
    return { kind, service, key, name, ...optionalScopeField(this.#start) };
  }
}

/** Returns the locations that a signal or awakeable of this invocation had in the invocations that it was restarted from. */
function earlierLocations(
  location: ValuePlace,
  { invocationId, earlierIds = [] }: StartMessage,
): readonly ValuePlace[] {
  if (location.kind === "signal" && location.invocationId === invocationId)
    return earlierIds.map((id) => ({ ...location, invocationId: id }));
  const awakeable = location.kind === "awakeable" ? parseAwakeableId(location.id) : undefined;
  if (awakeable?.invocationId !== invocationId) return [];
  return earlierIds.map((id) => ({ kind: "awakeable", id: formatAwakeableId(id, awakeable.signalIndex) }));
}

export function optionalScopeField({ scope }: FlowControl): { readonly scope?: string } {
  return scope === undefined ? {} : { scope };
}

export function callInputLocation(
  { service, handler, key }: Pick<CallCommand, "service" | "handler" | "key">,
  flow: FlowControl,
): ValuePlace {
  return { kind: "input", service, handler, key, ...optionalScopeField(flow) };
}

/** The reader for results that contain no user value. */
export const readVoidResult: ResultDecoder<unknown> = (result: NotificationResult) => {
  switch (result.kind) {
    case "failure":
      throw failureToError(result.failure);
    case "invocation-id":
      return result.id;
    case "state-keys":
      return result.keys;
    case "value":
    case "void":
      return undefined;
  }
};
