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
} from "@holdfast/protocol";

import type { Log } from "../context.ts";
import { decodeEvents, triggeringEvents, isEventBatch, eventInputSchema } from "../context/event-input.ts";
import { HandlerContext } from "../context/handler-context.ts";
import { bypassesCodec, decodeScheduledInput } from "../context/stored-input.ts";
import { validateStored, pauseOnSchemaMismatch } from "../context/validate-stored-value.ts";
import { withFormerNames, type DefinedHandler, type Definition } from "../definition/definition.ts";
import { schemaTraits } from "../definition/schema-traits.ts";
import type { Verifier } from "../definition/webhook-options.ts";
import { CancelledError, PauseError, TerminalError } from "../errors.ts";
import { catchUnhandledRejections } from "../replay/async-contexts.ts";
import { CallSites } from "../replay/command-tracker.ts";
import type { Environment, ValuePlace } from "../replay/environment.ts";
import { markIncompatible } from "../replay/error-conversion.ts";
import { collectHooks, type InterceptorHooks } from "../replay/interceptors/chain.ts";
import { inputLocation } from "../replay/session-codec.ts";
import { type HandlerProgram, Session } from "../replay/session.ts";
import { describeIssues, type StandardIssue, type StandardSchema } from "../standard-schema.ts";
import { decodeFailedInvocation, readFailureHeader } from "./failure-handler-input.ts";
import { InterceptedAttempt } from "./intercepted-attempt.ts";
import { failInvalidEvents, undecodableBatchError } from "./invalid-event-batch.ts";
import { NonDurableWaitMonitor } from "./non-durable-waits.ts";
import { openReplayCheck, runReplayCheck, type ReplayCheck } from "./replay-check.ts";
import { reportTags } from "./report-tags.ts";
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
      const place = inputLocation(session.start, session.start);
      const failed = readFailureHeader(input);
      const events = failed === undefined ? triggeringEvents(input) : undefined;
      const decode = (): unknown =>
        failed === undefined
          ? decodeInput(session, handler, input, place)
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
        place,
        decode,
        refused: (issues) => {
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
  place: ValuePlace,
): unknown {
  const events = triggeringEvents(input);
  try {
    if (events !== undefined)
      return decodeEvents(session, handler.subscription?.batch !== undefined, events, input.value);
    if (bypassesCodec(session, handler, input)) return decodeValue(input.value);
    return decodeScheduledInput(handler, input, () => session.environment.codec.decode(input.value, place));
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
