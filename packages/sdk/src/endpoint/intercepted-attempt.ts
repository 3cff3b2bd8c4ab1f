/**
 * Runs an attempt inside its interceptors. This class sits between the engine and the session, where the time that
 * interceptors take is indistinguishable from network latency and therefore cannot affect a replay.
 *
 * The session opens when the innermost interceptor calls `next`. Its last message is sent after the interceptors have returned,
 * because a serverless platform may stop the process once it has responded.
 */
import {
  type AttemptInfo,
  type AttemptOutcome,
  type AttemptTraceContext,
  isFinalAttemptMessage,
  type EngineMessage,
  type EngineSessionPort,
  EVENTS_HEADER,
  FAILURE_INFO_HEADER,
  type InputCommand,
  MessageType,
  parseInvocationId,
  type Result,
  type SdkMessage,
  type SdkSessionPort,
  type StartMessage,
  toHex,
} from "@holdfast/protocol";

import { retryErrorDelayMs } from "../definition/retry-policy.ts";
import { toSafelyReadableError } from "../errors.ts";
import type { Environment } from "../replay/environment.ts";
import {
  failureToError,
  handlerAttemptError,
  logFailedAttempt,
  logUnhandledRejection,
  logWarning,
} from "../replay/error-conversion.ts";
import { InterceptorChain, type InterceptorHooks } from "../replay/interceptors/chain.ts";
import { StepInterceptors } from "../replay/interceptors/step-interceptors.ts";
import { queueMicrotask } from "../replay/microtask-drain.ts";
import { HandlerSession, type RunnableHandler } from "../replay/session.ts";

// Describes an attempt to its interceptors.

const TRACE_PARENT = /^00-((?!0{32})[0-9a-f]{32})-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2}$/;
const TRACE_ID_BYTES = 16;

function attemptInfo(start: StartMessage, input: InputCommand | undefined): AttemptInfo {
  const { invocationId, service, handler, key, scope, attempt } = start;
  const headers = new Map(input?.headers.map(([name, value]) => [name.toLowerCase(), value]));
  headers.delete(EVENTS_HEADER);
  headers.delete(FAILURE_INFO_HEADER);
  const { traceId, traceparent, tracestate, isNewTrace } = start.trace ?? ownTrace(invocationId, headers);
  return {
    invocationId,
    service,
    handler,
    key,
    scope,
    attempt,
    headers,
    traceId,
    traceparent,
    tracestate,
    isNewTrace,
  };
}

/** Returns the trace of this invocation alone, for a server that does not know about the interceptors. */
function ownTrace(id: string, headers: ReadonlyMap<string, string>): AttemptTraceContext {
  const [traceparent, traceId] = TRACE_PARENT.exec(headers.get("traceparent") ?? "") ?? [];
  if (traceId !== undefined)
    return { traceId, traceparent, tracestate: headers.get("tracestate"), isNewTrace: false };
  const bytes = parseInvocationId(id)?.subarray(-TRACE_ID_BYTES) ?? new Uint8Array(0);
  return { traceId: toHex(bytes), isNewTrace: true };
}

export class InterceptingSession implements SdkSessionPort {
  readonly start: StartMessage;
  readonly environment: Environment;
  readonly #engine: EngineSessionPort;
  readonly #program: RunnableHandler;
  readonly #hooks: InterceptorHooks;
  /** The messages that arrived before the session opened. */
  readonly #buffered: EngineMessage[] = [];
  #chain: InterceptorChain<AttemptInfo, AttemptOutcome> | undefined;
  #session: HandlerSession | undefined;
  /** The handler's result, from this attempt or from the journal. */
  #output: Result | undefined;
  #sendEnd: (() => void) | undefined;
  #hasStarted = false;
  #isAborted = false;

  constructor(
    start: StartMessage,
    engine: EngineSessionPort,
    environment: Environment,
    program: RunnableHandler,
    hooks: InterceptorHooks,
  ) {
    this.start = start;
    this.environment = environment;
    this.#engine = engine;
    this.#program = program;
    this.#hooks = hooks;
    environment.left.attemptBegins(this);
  }

  receive(message: EngineMessage): void {
    if (message.type === MessageType.Output) this.#output = message.result;
    if (this.#session !== undefined) return this.#session.receive(message);
    this.#buffered.push(message);
    // Requests can overtake the journal. If its first entry is not the input, the session reports the violation.
    const isRequest =
      message.type === MessageType.SuspendRequest || message.type === MessageType.AwaitingRequest;
    if (this.#hasStarted || isRequest) return;
    this.#hasStarted = true;
    const info = attemptInfo(this.start, message.type === MessageType.Input ? message : undefined);
    const { contexts } = this.environment;
    const run = (): void => void this.#run(info);
    queueMicrotask(() => (contexts === undefined ? run() : contexts.runHandler(this, run)));
  }

  abort(reason: string): void {
    this.#isAborted = true;
    this.environment.left.attemptEnds(this);
    this.#session?.abort(reason);
    this.#chain?.end({
      value: { status: "aborted", error: new Error(`the attempt was aborted: ${reason}`) },
    });
  }

  unhandledRejection(reason: unknown): void {
    logUnhandledRejection(this, reason);
  }

  async #run(info: AttemptInfo): Promise<void> {
    if (this.#isAborted) return;
    this.#chain = new InterceptorChain(this, {
      kind: "attempt",
      hooks: this.#hooks.attempt,
      info,
      start: () => this.#open(info),
      prevented: (error) => ({ value: this.#fail(toSafelyReadableError(error)) }),
    });
    // A test engine does not advance its clock while interceptors are running.
    this.environment.awaitedSchemas?.add(this);
    await this.#chain.run();
    this.environment.awaitedSchemas?.delete(this);
    this.environment.left.attemptEnds(this);
    if (!this.#isAborted) this.#sendEnd?.();
  }

  #open(info: AttemptInfo): void {
    const { start, environment } = this;
    environment.awaitedSchemas?.delete(this);
    const engine: EngineSessionPort = {
      receive: (message) => {
        if (message.type === MessageType.Output) this.#output = message.result;
        if (isFinalAttemptMessage(message))
          this.#end(this.#toOutcome(message), () => this.#engine.receive(message));
        else this.#engine.receive(message);
      },
      closed: (reason) => this.#end({ status: "suspended" }, () => this.#engine.closed(reason)),
      wasSilent: () => this.#engine.wasSilent?.() === true,
    };
    const session = new HandlerSession(start, engine, environment, this.#program);
    this.#session = session;
    // A newer attempt aborts the session directly.
    const { abortSignal } = session;
    abortSignal.addEventListener("abort", () =>
      this.#chain?.end({ value: { status: "aborted", error: abortSignal.reason as Error } }),
    );
    session.outerContext = environment.contexts?.capture();
    if (this.#hooks.step.length > 0)
      session.stepInterceptors = new StepInterceptors(this, this.#hooks.step, info);
    for (const message of this.#buffered.splice(0)) session.receive(message);
  }

  #end(outcome: AttemptOutcome, send: () => void): void {
    this.#sendEnd ??= send;
    this.environment.awaitedSchemas?.add(this);
    this.#chain?.end({ value: outcome });
  }

  /** Even a terminal error fails only the attempt, because the undo steps cannot run without the handler. */
  #fail(error: unknown): AttemptOutcome {
    const delayMs = retryErrorDelayMs(error, this.environment.now(), (problem) => logWarning(this, problem));
    const failure = handlerAttemptError(error, delayMs);
    const message = { ...failure, message: `interceptor: ${failure.message}` };
    this.#sendEnd = () => this.#engine.receive(message);
    logFailedAttempt(this, message);
    return this.#toOutcome(message);
  }

  #toOutcome(last: SdkMessage): AttemptOutcome {
    if (last.type === MessageType.Suspension) return { status: "suspended" };
    if (last.type === MessageType.Error)
      return { status: "errored", error: Object.assign(new Error(last.message), { stack: last.stacktrace }) };
    const output = this.#output;
    return output?.kind === "failure"
      ? { status: "failed", error: failureToError(output.failure) }
      : { status: "succeeded" };
  }
}
