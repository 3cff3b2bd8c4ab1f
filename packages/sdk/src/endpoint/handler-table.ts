/** Looks up the handler for an attempt and calls it with its validated input. */
import {
  decodeValue,
  type EngineMessage,
  type EngineSessionPort,
  findLossyInteger,
  INPUT_REJECTED,
  type InputCommand,
  type Interceptor,
  missingHandlerFinding,
  precisionLossMessage,
  type SdkSessionPort,
  type StartMessage,
  type Verdict,
  WEBHOOK_VERIFY_SUFFIX,
  hasTags,
  isTagValue,
  TAG_LENGTH_MAX,
  TAG_NAME_PATTERN,
  TAGS_MAX,
  readAbandonedSteps,
  toStopDetails,
  detectKillOrCancel,
  FAILURE_HEADER,
  isStoredBytes,
  toRawBytes,
  type Failure,
  type FailureHeader,
  truncateText,
  type EventHeader,
  type InvalidEvent,
} from "@holdfast/protocol";

import type { Log } from "../context.ts";
import {
  decodeEvents,
  triggeringEvents,
  isEventBatch,
  eventInputSchema,
  eventDecoders,
} from "../context/event-input.ts";
import { HandlerContext } from "../context/handler-context.ts";
import { bypassesCodec, decodeScheduledInput } from "../context/stored-input.ts";
import { validateStored, pauseOnSchemaMismatch, toSchemaMismatch } from "../context/validate-stored-value.ts";
import { withFormerNames, type DefinedHandler, type Definition } from "../definition/definition.ts";
import type { FailedInvocation } from "../definition/failure-options.ts";
import { schemaTraits } from "../definition/schema-traits.ts";
import { tagEntries, type TagsFunction } from "../definition/tag-paths.ts";
import type { Verifier } from "../definition/webhook-options.ts";
import { CancelledError, PauseError, TerminalError, UnencryptedValueError } from "../errors.ts";
import { catchUnhandledRejections } from "../replay/async-contexts.ts";
import { CallSites } from "../replay/command-tracker.ts";
import type { Environment, ValuePlace } from "../replay/environment.ts";
import {
  markIncompatible,
  errorText,
  failureToError,
  AttemptOver,
  InvalidBatchError,
} from "../replay/error-conversion.ts";
import { collectHooks, type InterceptorHooks } from "../replay/interceptors/chain.ts";
import { inputLocation } from "../replay/session-codec.ts";
import { type HandlerProgram, Session } from "../replay/session.ts";
import { describeIssues, type StandardIssue, type StandardSchema } from "../standard-schema.ts";
import { InterceptedAttempt } from "./intercepted-attempt.ts";
import { NonDurableWaitMonitor } from "./non-durable-waits.ts";
import { openReplayCheck, runReplayCheck, type ReplayCheck } from "./replay-check.ts";
import { openWebhookCheck, requireVerifiedWebhook } from "./webhook-verification.ts";

// Warns when a handler's input contains an integer that was rounded. The call still proceeds, because many inputs have a
// 64-bit id that the handler never reads, and in-flight invocations must replay with their original values.

const warnedHandlers = new WeakSet<object>();

function warnOfRoundedInput(
  { environment, isReplaying }: Session,
  handler: object,
  input: Uint8Array,
  context: { readonly log: Log },
): void {
  // A custom codec may preserve every digit.
  if (isReplaying || environment.codec.decode !== decodeValue || warnedHandlers.has(handler)) return;
  const rounded = findLossyInteger(input);
  if (rounded === undefined) return;
  warnedHandlers.add(handler);
  context.log.warn(`${precisionLossMessage("The input", rounded)} This is logged once for each handler.`);
}

export class HandlerTable {
  readonly #programs = new Map<string, Map<string, ReplayCheck["program"]>>();
  /** Keyed by "service/handler", followed by `WEBHOOK_VERIFY_SUFFIX`. */
  readonly #verifiers = new Map<string, Verifier>();
  readonly #hooks: InterceptorHooks | undefined;
  readonly #outsideWaits = new NonDurableWaitMonitor();

  constructor(served: readonly Definition[], interceptors?: readonly Interceptor[]) {
    const definitions = withFormerNames(served);
    this.#hooks = collectHooks(interceptors);
    catchUnhandledRejections();
    for (const { name, handlers, options: defaults } of definitions) {
      const programs = [...handlers.values()].map(
        (handler: DefinedHandler) => [handler.name, toProgram(definitions, handler, defaults)] as const,
      );
      this.#programs.set(name, new Map(programs));
      for (const { name: handler, options } of handlers.values())
        if (options.verify !== undefined)
          this.#verifiers.set(`${name}/${handler}${WEBHOOK_VERIFY_SUFFIX}`, options.verify);
    }
  }

  /** Opens a session for the attempt. If the handler does not exist, the attempt fails with an error that reports this. */
  open(
    start: StartMessage,
    engine: EngineSessionPort,
    environment: Environment,
    waitForTick?: () => Promise<void>,
  ): SdkSessionPort {
    const program = this.#programs.get(start.service)?.get(start.handler);
    if (start.isTrial !== true) {
      this.#outsideWaits.watch(environment);
      if (this.#hooks !== undefined && program !== undefined)
        return new InterceptedAttempt(start, engine, environment, program, this.#hooks);
      return new Session(start, engine, environment, program ?? missingHandler(start));
    }
    if (start.handler.endsWith(WEBHOOK_VERIFY_SUFFIX))
      return openWebhookCheck(
        start,
        engine,
        environment,
        this.#verifiers.get(`${start.service}/${start.handler}`),
      );
    const decide = async (journal: readonly EngineMessage[]): Promise<Verdict> =>
      program === undefined
        ? missingHandlerFinding(start)
        : await runReplayCheck({ start, program, environment, services: this.#programs }, journal);
    return openReplayCheck(start, engine, decide, waitForTick);
  }
}

function missingHandler({ service, handler }: StartMessage): HandlerProgram {
  return {
    callSites: new CallSites(),
    output: undefined,
    isExclusive: false,
    invoke(): never {
      const message = `this endpoint serves no handler "${service}/${handler}". Restore the handler under this name until its invocations have completed.`;
      throw markIncompatible(new Error(message));
    },
  };
}

const UNKNOWN_CAUSE_HINT =
  " The input may also have been invalid from the start. The handlers were restarted or re-registered while the call was waiting, and " +
  "changes to a schema without `~standard.jsonSchema` cannot be detected. If so, cancel the invocation, which also unlocks its key.";

function schemaAdvice(schema: StandardSchema, hasStarted: boolean, isBatched: boolean): string {
  if (isBatched)
    return " The input is a batch of events. To process the valid ones, kill the invocation and restart it with an edited input.";
  return hasStarted || schemaTraits(schema).isDescribed ? "" : UNKNOWN_CAUSE_HINT;
}

function toProgram(
  definitions: readonly Definition[],
  handler: DefinedHandler,
  defaults: Definition["options"],
): ReplayCheck["program"] {
  return {
    callSites: new CallSites(),
    currentName: handler.currentName,
    output: handler.output,
    cancellation: handler.options.cancellation ?? defaults.cancellation,
    undoIfUnknown: handler.options.undoIfUnknown ?? defaults.undoIfUnknown,
    warnings: handler.options.warnings ?? defaults.warnings,
    isExclusive: handler.kind === "exclusive",
    input: handler.input,
    invoke(session, input): unknown {
      if (handler.options.verify !== undefined) requireVerifiedWebhook(session, input);
      const { service, handler: name } = session.start;
      const location = inputLocation(session.start, session.start);
      const failed = readFailureHeader(input);
      const events = failed === undefined ? triggeringEvents(input) : undefined;
      const decode = (): unknown =>
        failed === undefined
          ? decodeInput(session, handler, input, location)
          : decodeFailedInvocation(session, definitions, failed, input);
      const schema =
        handler.input ?? (events && handler.subscription && eventInputSchema(handler.subscription, events));
      if (schema === undefined) return callHandler(session, handler, input, decode());
      const what = `the input of ${service}/${name}`;
      const value = validateStored(session, {
        schema,
        subject: "input",
        isAwaited: false,
        what,
        bytes: input.value,
        location,
        decode,
        onInvalid: (issues) => {
          const hasStarted = session.notes.isReplaying;
          if (events !== undefined && isEventBatch(events) && !hasStarted && !session.isCancelAhead)
            failInvalidEvents(session, what, events, issues);
          // Failing a whole batch could also fail valid events, so the invocation pauses instead.
          if (!hasStarted && !isEventBatch(events) && !mayHaveBeenValid(session, schema))
            return invalidInputError(handler, issues);
          if (!session.isCancelAhead)
            pauseOnSchemaMismatch(
              session,
              what,
              issues,
              schemaAdvice(schema, hasStarted, isEventBatch(events)),
            );
          // An older SDK recorded no note, so the schema's original output is unknown. The unvalidated input is the best
          // approximation of the value that the recorded steps used.
          return hasStarted ? { value: decode() } : new CancelledError();
        },
      });
      if (!(value instanceof Promise)) return callHandler(session, handler, input, value);
      return value.then((late) => callHandler(session, handler, input, late));
    },
  };
}

function callHandler(
  session: Session,
  handler: DefinedHandler,
  input: InputCommand,
  value: unknown,
): unknown {
  if (handler.tags !== undefined) reportTags(session, handler.tags, value);
  const context = new HandlerContext(session, handler, input);
  warnOfRoundedInput(session, handler, input.value, context);
  try {
    return handler.run(context as never, value as never);
  } finally {
    session.handlerStarted();
  }
}

/**
 * Returns true if the code was replaced while the call was waiting, so the schema may have been different when the call was
 * accepted.
 */
function mayHaveBeenValid({ start, environment, notes }: Session, schema: StandardSchema): boolean {
  const { fingerprint, isDescribed } = schemaTraits(schema);
  if (notes.isOutputNext || (isDescribed && start.acceptedBy?.input === fingerprint)) return false;
  // The engine cannot detect a process that restarts with different code at the same address, so also check whether this
  // process started after the last journal entry.
  return (
    start.isCodeReplaced === true ||
    start.sinceLastEntryMs > environment.elapsed() - environment.process.startedAt
  );
}

function decodeInput(
  session: Session,
  handler: DefinedHandler,
  input: InputCommand,
  location: ValuePlace,
): unknown {
  const events = triggeringEvents(input);
  try {
    if (events !== undefined)
      return decodeEvents(session, handler.subscription?.batch !== undefined, events, input.value);
    if (bypassesCodec(session, handler, input)) return decodeValue(input.value);
    return decodeScheduledInput(handler, input, () =>
      session.environment.codec.decode(input.value, location),
    );
  } catch (cause) {
    if (events !== undefined && isEventBatch(events))
      throw undecodableBatchError(session, events, input.value, cause);
    // The decryption key may be missing only temporarily, so pause the invocation instead of failing the call.
    if (cause instanceof PauseError) throw cause;
    throw inputError("the input cannot be decoded", cause);
  }
}

function invalidInputError(handler: DefinedHandler, issues: readonly StandardIssue[]): TerminalError {
  return inputError(
    `invalid input for ${handler.service}/${handler.name}: ${describeIssues(issues)}`,
    undefined,
    {
      issues: issues.map(({ message, path }) => ({
        message,
        path: (path ?? []).map((part) => String(typeof part === "object" ? part.key : part)),
      })),
    },
  );
}

function inputError(message: string, cause: unknown, data?: object): TerminalError {
  return new TerminalError(message, { status: 400, code: INPUT_REJECTED, cause, data });
}

// Runs a handler's `tags` function at the start of an attempt, and reports the tags if they differ from the engine's stored
// tags.

/** Never throws. It is better for an invocation to run without tags than to fail because of them. */
function reportTags(session: Session, tagsOf: TagsFunction, input: unknown): void {
  const { tags: known, attempt } = session.start;
  // Older engines do not support tags.
  if (known === undefined) return;
  const warn = (problem: string): void => void (attempt === 1 && session.warn(problem));
  const found: Array<readonly [string, string]> = [];
  try {
    for (const [name, value] of tagEntries(tagsOf(input as never))) {
      if (value === undefined || value === null || value === "") continue;
      const text = toTagValue(value);
      if (text !== undefined && isTagValue(text) && TAG_NAME_PATTERN.test(name) && found.length < TAGS_MAX)
        found.push([name, text]);
      else warn(`ignoring the tag "${name.slice(0, 64)}": ${LIMITS}`);
    }
  } catch (error) {
    warn(`the \`tags\` function failed, so the invocation continues without its result: ${errorText(error)}`);
    return;
  }
  const tags = Object.fromEntries(found);
  if (found.length !== Object.keys(known).length || !hasTags(known, tags)) session.setTags(tags);
}

const LIMITS = `at most ${TAGS_MAX} tags are allowed, and each must be a string of up to ${TAG_LENGTH_MAX} characters, a number, a boolean or a date`;

function toTagValue(value: unknown): string | undefined {
  if (value instanceof Date) return Number.isNaN(value.getTime()) ? undefined : value.toISOString();
  return ["string", "number", "boolean", "bigint"].includes(typeof value) ? String(value) : undefined;
}

// Builds the input of a failure handler. A codec binds the stored value to the failed handler, not to this one.

function readFailureHeader({ headers }: InputCommand): FailureHeader | undefined {
  const header = headers.find(([name]) => name === FAILURE_HEADER);
  return header === undefined ? undefined : (JSON.parse(header[1]) as FailureHeader);
}

function decodeFailedInvocation(
  session: Session,
  definitions: readonly Definition[],
  header: FailureHeader,
  input: InputCommand,
): FailedInvocation {
  const { invocationId, service, handler, key } = header;
  const failed = { invocationId, service, handler, key, failure: describeFailure(header.failure) };
  const defined = definitions.find(({ name }) => name === service)?.handlers.get(handler);
  try {
    const value = decodeOriginal(session, defined, header, input);
    return { ...failed, input: header.isRaw === true ? (toRawBytes(value) ?? value) : value };
  } catch (error) {
    // A missing decryption key can be restored. Any other error is permanent, and may be the reason for the failure.
    if (mayPass(error)) throw error;
    return { ...failed, input: undefined, inputError: errorText(error) };
  }
}

/** Only the failed handler's definition can exempt JSON from an encrypting codec, because the header is not authenticated. */
function decodeOriginal(
  session: Session,
  defined: DefinedHandler | undefined,
  header: FailureHeader,
  input: InputCommand,
): unknown {
  const events = triggeringEvents(input);
  if (events !== undefined)
    return decodeEvents(session, header.takesBatches === true || isEventBatch(events), events, input.value);
  const decode = (): unknown =>
    session.environment.codec.decode(input.value, inputLocation(header, session.start));
  if (defined === undefined)
    return header.isRaw === true && isStoredBytes(input.value) ? decodeValue(input.value) : decode();
  return bypassesCodec(session, defined, input)
    ? decodeValue(input.value)
    : decodeScheduledInput(defined, input, decode);
}

function describeFailure(failure: Failure): FailedInvocation["failure"] {
  const { name, message, code, status, data } = failureToError(failure);
  const { cancelReason } = toStopDetails(failure);
  const fallback =
    detectKillOrCancel(failure) ?? (cancelReason === undefined ? "invocation-failed" : "cancelled");
  return {
    name,
    message,
    code: typeof code === "string" ? code : fallback,
    status,
    ...(data === undefined ? {} : { data }),
    ...(cancelReason && { cancelReason }),
    abandonedSteps: readAbandonedSteps(failure),
  };
}

// Finds the invalid events of a batch, so that the engine can fail them without holding up the others.

/** Bounds the error message of a batch in which every event is invalid. */
const MESSAGE_LENGTH_MAX = 500;
const ADVICE =
  "If the invocation pauses, correct the schema and resume it, or kill it and restart it with only the valid events.";

/** Ends the attempt if every issue belongs to one event. Returns if the schema rejects the batch as a whole. */
function failInvalidEvents(
  session: Session,
  what: string,
  events: readonly EventHeader[],
  issues: readonly StandardIssue[],
): void {
  const { service, handler } = session.start;
  const invalid: InvalidEvent[] = [];
  const byEvent = new Map<number, StandardIssue[]>();
  for (const issue of issues) {
    const first = issue.path?.[0];
    const index = Number(String(typeof first === "object" ? first.key : first));
    if (events[index] === undefined) return;
    if (byEvent.get(index)?.push(issue) === undefined) byEvent.set(index, [issue]);
  }
  for (const [index, own] of byEvent) {
    const detail = describeIssues(own.map(({ message, path = [] }) => ({ message, path: path.slice(1) })));
    invalid.push(invalidEvent(index, `invalid input for ${service}/${handler}: ${detail}`));
  }
  if (invalid.length === 0) return;
  session.notes.mismatch ??= toSchemaMismatch(session, what, issues);
  session.failWith(markIncompatible(batchError(events, invalid, describeIssues(issues))));
  throw new AttemptOver();
}

function undecodableBatchError(
  session: Session,
  events: readonly EventHeader[],
  input: Uint8Array,
  cause: unknown,
): PauseError {
  if (mayPass(cause)) return cause;
  const invalid: InvalidEvent[] = [];
  for (const [index, decode] of eventDecoders(session, events, input).entries()) {
    try {
      decode();
    } catch (error) {
      if (mayPass(error)) return error;
      invalid.push(invalidEvent(index, `the input cannot be decoded: ${errorText(error)}`));
    }
  }
  return batchError(events, invalid, `a payload cannot be decoded: ${errorText(cause)}`);
}

/** Returns true if the payload may be valid. For example, a missing decryption key can be restored. */
function mayPass(error: unknown): error is PauseError {
  return error instanceof PauseError && !(error instanceof UnencryptedValueError);
}

function invalidEvent(index: number, message: string): InvalidEvent {
  return { index, message: truncateText(message, MESSAGE_LENGTH_MAX) };
}

function batchError(
  events: readonly EventHeader[],
  invalid: readonly InvalidEvent[],
  detail: string,
): PauseError {
  const message = `${invalid.length} of the ${events.length} events in the batch ${invalid.length === 1 ? "is" : "are"} invalid. ${ADVICE} Cause: ${detail}`;
  return new InvalidBatchError(message, invalid);
}
