/** Looks up the handler for an attempt and calls it with its validated input. */
import {
  decodeValue,
  type EngineMessage,
  type EngineSessionPort,
  findRoundedInteger,
  INPUT_INVALID_CODE,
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
  TAG_VALUE_LENGTH_MAX,
  TAG_NAME_PATTERN,
  TAGS_MAX,
  readAbandonedSteps,
  toCancellationDetails,
  detectKillOrCancel,
  FAILURE_INFO_HEADER,
  hasEncodedBytesPrefix,
  toRawBytes,
  type Failure,
  type OnFailureHeader,
  truncateText,
  type EventMetadata,
  type BatchEventIssue,
} from "@holdfast/protocol";

import type { Log } from "../context.ts";
import { subscriberInputSchema } from "../context/event-input.ts";
import { decodeWithExactIntegers } from "../context/exact-integers.ts";
import { HandlerContext } from "../context/handler-context.ts";
import { inputBypassesCodec, decodeScheduledInput } from "../context/stored-input.ts";
import {
  validateStoredValue,
  pauseOnSchemaMismatch,
  toSchemaMismatch,
} from "../context/validate-stored-value.ts";
import { parseExactIntegers } from "../definition/execution-options.ts";
import type { FailedInvocation } from "../definition/failure-options.ts";
import { withFormerNames, type RuntimeHandler, type ServiceSpec } from "../definition/runtime-definition.ts";
import { schemaTraits } from "../definition/schema-traits.ts";
import { requireTagEntries, type TagsFunction } from "../definition/tag-paths.ts";
import type { Verifier } from "../definition/webhook-options.ts";
import { CancelledError, PauseError, TerminalError, UnencryptedValueError } from "../errors.ts";
import { catchUnhandledRejections, systemAsyncContexts } from "../replay/async-contexts.ts";
import { CallSites } from "../replay/command-tracker.ts";
import {
  isProductionProcess,
  toDevelopmentEnvironment,
  toUnwatchedPort,
} from "../replay/development/read-warnings.ts";
import { type Environment, type ValuePlace, withSuspendSleep } from "../replay/environment.ts";
import {
  markCodeIncompatible,
  errorString,
  failureToError,
  AttemptOver,
  InvalidBatchError,
  mayLogPayloads,
} from "../replay/error-conversion.ts";
import {
  decodeEvents,
  triggeringEvents,
  isEventBatch,
  eventPayloadDecoders,
} from "../replay/event-payloads.ts";
import { interceptorHooks, type InterceptorHooks } from "../replay/interceptors/chain.ts";
import { observeNativeRaces } from "../replay/native-races.ts";
import { callInputLocation, EXACT_INTEGERS_HINT } from "../replay/session-codec.ts";
import { type RunnableHandler, HandlerSession } from "../replay/session.ts";
import {
  firstIssues,
  schemaIssuesText,
  type StandardIssue,
  type StandardSchema,
} from "../standard-schema.ts";
import { InterceptingSession } from "./intercepted-attempt.ts";
import { NonDurableWaitMonitor } from "./non-durable-waits.ts";
import { openReplayCheckSession, computeReplayVerdict, type ReplayCheckSetup } from "./replay-check.ts";
import { openWebhookVerification, requireVerifiedWebhook } from "./webhook-verification.ts";

// Warns when a handler's input contains an integer that was rounded. The call still proceeds, because many inputs have a
// 64-bit id that the handler never reads, and in-flight invocations must replay with their original values.

const warnedHandlers = new WeakSet<object>();

function warnOfRoundedInput(
  session: HandlerSession,
  handler: RuntimeHandler,
  input: InputCommand,
  context: { readonly log: Log },
): void {
  const { start, environment, isReplaying, rules } = session;
  if (isReplaying || rules.exactIntegers !== undefined || warnedHandlers.has(handler)) return;
  // A custom codec may preserve every digit.
  if (environment.codec.decode !== decodeValue && !inputBypassesCodec(session, handler, input)) return;
  const rounded = findRoundedInteger(input.value);
  if (rounded === undefined) return;
  warnedHandlers.add(handler);
  const quoted = mayLogPayloads({ start, environment }) ? rounded : undefined;
  context.log.warn(
    `${precisionLossMessage("The input", quoted)}${EXACT_INTEGERS_HINT} This is logged once for each handler.`,
  );
}

const handlersWithEncryptedResponse = new WeakSet<RuntimeHandler>();

/** The endpoint still starts, because release 0.6 accepted this combination, and a provider may ignore the response. */
function warnOfEncryptedResponse(session: HandlerSession, handler: RuntimeHandler): void {
  if (handler.options.responseType === undefined || session.environment.codec.isRandomized !== true) return;
  if (handlersWithEncryptedResponse.has(handler)) return;
  handlersWithEncryptedResponse.add(handler);
  session.warn(
    "responseType has no effect, because the codec encrypts the result. The provider receives ciphertext. " +
      "Serve this handler from an endpoint without keys. This is logged once for each handler.",
  );
}

export class HandlerRegistry {
  readonly #programs = new Map<string, Map<string, ReplayCheckSetup["program"]>>();
  /** Keyed by "service/handler", followed by `WEBHOOK_VERIFY_SUFFIX`. */
  readonly #verifiers = new Map<string, Verifier>();
  readonly #hooks: InterceptorHooks | undefined;
  readonly #outsideWaits = new NonDurableWaitMonitor();

  constructor(served: readonly ServiceSpec[], interceptors?: readonly Interceptor[]) {
    const definitions = withFormerNames(served);
    this.#hooks = interceptorHooks(interceptors);
    catchUnhandledRejections();
    for (const definition of definitions) {
      const { name, handlers } = definition;
      const programs = [...handlers.values()].map(
        (handler: RuntimeHandler) => [handler.name, toProgram(definitions, handler, definition)] as const,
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
      const { testTime } = start;
      const timed: Environment =
        testTime === undefined
          ? withSuspendSleep(environment, start.suspendSleepMs)
          : { ...environment, now: () => testTime, isClockStopped: true };
      const isDevelopment =
        environment.isDevelopment === true || (start.isDevelopment === true && !isProductionProcess());
      const own = isDevelopment ? toDevelopmentEnvironment(timed) : timed;
      const port = isDevelopment ? toUnwatchedPort(engine) : engine;
      if (this.#hooks !== undefined && program !== undefined)
        return new InterceptingSession(start, port, own, program, this.#hooks);
      return new HandlerSession(start, port, own, program ?? missingHandler(start));
    }
    if (start.handler.endsWith(WEBHOOK_VERIFY_SUFFIX))
      return openWebhookVerification(
        start,
        engine,
        environment,
        this.#verifiers.get(`${start.service}/${start.handler}`),
      );
    const decide = async (journal: readonly EngineMessage[]): Promise<Verdict> =>
      program === undefined
        ? missingHandlerFinding(start)
        : await computeReplayVerdict({ start, program, environment, services: this.#programs }, journal);
    return openReplayCheckSession(start, engine, decide, waitForTick);
  }
}

function missingHandler({ service, handler }: StartMessage): RunnableHandler {
  return {
    callSites: new CallSites(),
    output: undefined,
    isExclusive: false,
    invoke(): never {
      const message = `this endpoint serves no handler "${service}/${handler}". Restore the handler under this name until its invocations have completed.`;
      throw markCodeIncompatible(new Error(message));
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
  definitions: readonly ServiceSpec[],
  handler: RuntimeHandler,
  { options: defaults, state }: ServiceSpec,
): ReplayCheckSetup["program"] {
  const seesRaces = observeNativeRaces(systemAsyncContexts);
  return {
    callSites: new CallSites(),
    currentName: handler.currentName,
    output: handler.output,
    isV1: handler.isV1,
    flags: handler.isV1 === true && seesRaces ? ["races"] : undefined,
    cancellation: handler.options.cancellation ?? defaults.cancellation,
    undoIfUnknown: handler.options.undoIfUnknown ?? defaults.undoIfUnknown,
    concurrentUndos: handler.options.concurrentUndos ?? defaults.concurrentUndos,
    warnings: handler.options.warnings ?? defaults.warnings,
    exactIntegers: parseExactIntegers(handler.options.exactIntegers ?? defaults.exactIntegers),
    isExclusive: handler.kind === "exclusive",
    input: handler.input,
    state,
    events: handler.subscription?.events,
    invoke(session, input): unknown {
      if (handler.options.verify !== undefined) requireVerifiedWebhook(session, input);
      const { service, handler: name } = session.start;
      const location = callInputLocation(session.start, session.start);
      const failed = readFailureHeader(input);
      const events = failed === undefined ? triggeringEvents(input) : undefined;
      const { exactIntegers } = session.rules;
      const decode = (): unknown => {
        if (failed !== undefined) return decodeFailedInvocation(session, definitions, failed, input);
        if (exactIntegers === undefined) return decodeInput(session, handler, input, location);
        return decodeWithExactIntegers(exactIntegers, () => decodeInput(session, handler, input, location));
      };
      const schema =
        handler.input ??
        (events && handler.subscription && subscriberInputSchema(handler.subscription, events));
      if (schema === undefined) return callHandler(session, handler, input, decode());
      const what = `the input of ${service}/${name}`;
      const value = validateStoredValue(session, {
        schema,
        subject: "input",
        isAwaited: false,
        what,
        bytes: input.value,
        location,
        decode,
        onInvalid: (issues) => {
          const hasStarted = session.notes.isReplaying;
          if (events !== undefined && isEventBatch(events) && !hasStarted && !session.lifecycle.isCancelAhead)
            failInvalidEvents(session, what, events, issues);
          // Failing a whole batch could also fail valid events, so the invocation pauses instead.
          if (!hasStarted && !isEventBatch(events) && !mayHaveBeenValid(session, schema))
            return invalidInputError(handler, issues);
          if (!session.lifecycle.isCancelAhead)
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
  session: HandlerSession,
  handler: RuntimeHandler,
  input: InputCommand,
  value: unknown,
): unknown {
  if (handler.tags !== undefined) reportTags(session, handler.tags, value);
  const context = new HandlerContext(session, handler, input);
  warnOfRoundedInput(session, handler, input, context);
  warnOfEncryptedResponse(session, handler);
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
function mayHaveBeenValid({ start, environment, notes }: HandlerSession, schema: StandardSchema): boolean {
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
  session: HandlerSession,
  handler: RuntimeHandler,
  input: InputCommand,
  location: ValuePlace,
): unknown {
  const events = triggeringEvents(input);
  try {
    if (events !== undefined)
      return decodeEvents(session, handler.subscription?.batch !== undefined, events, input.value);
    if (inputBypassesCodec(session, handler, input)) return decodeValue(input.value);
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

function invalidInputError(handler: RuntimeHandler, issues: readonly StandardIssue[]): TerminalError {
  return inputError(
    `invalid input for ${handler.service}/${handler.name}: ${schemaIssuesText(issues)}`,
    undefined,
    {
      issues: firstIssues(issues).map(({ message, path }) => ({
        message,
        path: (path ?? []).map((part) => String(typeof part === "object" ? part.key : part)),
      })),
    },
  );
}

function inputError(message: string, cause: unknown, data?: object): TerminalError {
  return new TerminalError(message, { status: 400, code: INPUT_INVALID_CODE, cause, data });
}

// Runs a handler's `tags` function at the start of an attempt, and reports the tags if they differ from the engine's stored
// tags.

/** Never throws. It is better for an invocation to run without tags than to fail because of them. */
function reportTags(session: HandlerSession, tagsOf: TagsFunction, input: unknown): void {
  const { tags: known, attempt } = session.start;
  // Older engines do not support tags.
  if (known === undefined) return;
  const warn = (problem: string): void => void (attempt === 1 && session.warn(problem));
  const found: Array<readonly [string, string]> = [];
  try {
    for (const [name, value] of requireTagEntries(tagsOf(input as never))) {
      if (value === undefined || value === null || value === "") continue;
      const text = toTagValue(value);
      if (text !== undefined && isTagValue(text) && TAG_NAME_PATTERN.test(name) && found.length < TAGS_MAX)
        found.push([name, text]);
      else warn(`ignoring the tag "${name.slice(0, 64)}": ${LIMITS}`);
    }
  } catch (error) {
    warn(
      `the \`tags\` function failed, so the invocation continues without its result: ${errorString(error)}`,
    );
    return;
  }
  const tags = Object.fromEntries(found);
  if (found.length !== Object.keys(known).length || !hasTags(known, tags)) session.setTags(tags);
}

const LIMITS = `at most ${TAGS_MAX} tags are allowed, and each must be a string of up to ${TAG_VALUE_LENGTH_MAX} characters, a number, a boolean or a date`;

function toTagValue(value: unknown): string | undefined {
  if (value instanceof Date) return Number.isNaN(value.getTime()) ? undefined : value.toISOString();
  return ["string", "number", "boolean", "bigint"].includes(typeof value) ? String(value) : undefined;
}

// Builds the input of a failure handler. A codec binds the stored value to the failed handler, not to this one.

function readFailureHeader({ headers }: InputCommand): OnFailureHeader | undefined {
  const header = headers.find(([name]) => name === FAILURE_INFO_HEADER);
  return header === undefined ? undefined : (JSON.parse(header[1]) as OnFailureHeader);
}

function decodeFailedInvocation(
  session: HandlerSession,
  definitions: readonly ServiceSpec[],
  header: OnFailureHeader,
  input: InputCommand,
): FailedInvocation {
  const { invocationId, service, handler, key } = header;
  const failed = { invocationId, service, handler, key, failure: describeFailure(header.failure) };
  const defined = definitions.find(({ name }) => name === service)?.handlers.get(handler);
  try {
    const value = decodeWithExactIntegers(session.rules.exactIntegers, () =>
      decodeOriginal(session, defined, header, input),
    );
    return { ...failed, input: header.isRaw === true ? (toRawBytes(value) ?? value) : value };
  } catch (error) {
    // A missing decryption key can be restored. Any other error is permanent, and may be the reason for the failure.
    if (mayPass(error)) throw error;
    return { ...failed, input: undefined, inputError: errorString(error) };
  }
}

/** Only the failed handler's definition can exempt JSON from an encrypting codec, because the header is not authenticated. */
function decodeOriginal(
  session: HandlerSession,
  defined: RuntimeHandler | undefined,
  header: OnFailureHeader,
  input: InputCommand,
): unknown {
  const events = triggeringEvents(input);
  if (events !== undefined)
    return decodeEvents(session, header.takesBatches === true || isEventBatch(events), events, input.value);
  const decode = (): unknown =>
    session.environment.codec.decode(input.value, callInputLocation(header, session.start));
  if (defined === undefined)
    return header.isRaw === true && hasEncodedBytesPrefix(input.value) ? decodeValue(input.value) : decode();
  return inputBypassesCodec(session, defined, input)
    ? decodeValue(input.value)
    : decodeScheduledInput(defined, input, decode);
}

function describeFailure(failure: Failure): FailedInvocation["failure"] {
  const { name, message, code, status, data } = failureToError(failure);
  const { cancelReason } = toCancellationDetails(failure);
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
  session: HandlerSession,
  what: string,
  events: readonly EventMetadata[],
  issues: readonly StandardIssue[],
): void {
  const { service, handler } = session.start;
  const invalid: BatchEventIssue[] = [];
  const byEvent = new Map<number, StandardIssue[]>();
  for (const issue of issues) {
    const first = issue.path?.[0];
    const index = Number(String(typeof first === "object" ? first.key : first));
    if (events[index] === undefined) return;
    if (byEvent.get(index)?.push(issue) === undefined) byEvent.set(index, [issue]);
  }
  for (const [index, own] of byEvent) {
    const detail = schemaIssuesText(own.map(({ message, path = [] }) => ({ message, path: path.slice(1) })));
    invalid.push(invalidEvent(index, `invalid input for ${service}/${handler}: ${detail}`));
  }
  if (invalid.length === 0) return;
  session.notes.mismatch ??= toSchemaMismatch(session, what, issues);
  session.failWith(markCodeIncompatible(batchError(events, invalid, schemaIssuesText(issues))));
  throw new AttemptOver();
}

function undecodableBatchError(
  session: HandlerSession,
  events: readonly EventMetadata[],
  input: Uint8Array,
  cause: unknown,
): PauseError {
  if (mayPass(cause)) return cause;
  const invalid: BatchEventIssue[] = [];
  for (const [index, decode] of eventPayloadDecoders(session, events, input).entries()) {
    try {
      decode();
    } catch (error) {
      if (mayPass(error)) return error;
      invalid.push(invalidEvent(index, `the input cannot be decoded: ${errorString(error)}`));
    }
  }
  return batchError(events, invalid, `a payload cannot be decoded: ${errorString(cause)}`);
}

/** Returns true if the payload may be valid. For example, a missing decryption key can be restored. */
function mayPass(error: unknown): error is PauseError {
  return error instanceof PauseError && !(error instanceof UnencryptedValueError);
}

function invalidEvent(index: number, message: string): BatchEventIssue {
  return { index, message: truncateText(message, MESSAGE_LENGTH_MAX) };
}

function batchError(
  events: readonly EventMetadata[],
  invalid: readonly BatchEventIssue[],
  detail: string,
): PauseError {
  const message = `${invalid.length} of the ${events.length} events in the batch ${invalid.length === 1 ? "is" : "are"} invalid. ${ADVICE} Cause: ${detail}`;
  return new InvalidBatchError(message, invalid);
}
