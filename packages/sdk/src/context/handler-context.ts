/** Implements `ctx` for all kinds of handlers. The interfaces in `context.ts` expose only the methods that each kind may use. */
import {
  CLOCK_STEP_NAME,
  FIRST_AWAKEABLE_INDEX,
  formatAwakeableId,
  EVENTS_HEADER,
  MessageType,
  reasonText,
  SCHEDULE_DUE_HEADER,
  SCHEDULE_NAME_HEADER,
  FAILURE_INFO_HEADER,
  type AnyHandlerRef,
  type Duration,
  type InputCommand,
  type AttachTarget,
  type LogEntry,
  type StepRole,
  warnOfUnknownOptions,
} from "@holdfast/protocol";

import type {
  Awakeable,
  CallPromise,
  Context,
  DurableDate,
  InvocationRef,
  Log,
  NamedPromise,
  OpenState,
  RaceOptions,
  RunOptions,
  SendHandle,
  SendOptions,
  StepContext,
  LogFields,
} from "../context.ts";
import { remainingWaitMs } from "../definition/durations.ts";
import { requireBoolean } from "../definition/execution-options.ts";
import {
  SEND_OPTION_KEYS,
  WAIT_FOR_OPTION_KEYS,
  STEP_OPTION_KEYS,
  STREAM_OPTION_KEYS,
} from "../definition/option-names.ts";
import type { RuntimeHandler } from "../definition/runtime-definition.ts";
import { UsageError } from "../errors.ts";
import { sessionForCleanup } from "../replay/cleanup-session.ts";
import { warnOfUnprotectedCleanup } from "../replay/development-warnings.ts";
import { watchPromise } from "../replay/development/unconsumed-handles.ts";
import { neverSettles, type DurableOp } from "../replay/durable-operations.ts";
import type { ValuePlace } from "../replay/environment.ts";
import { triggeringEvents } from "../replay/event-payloads.ts";
import { withoutPlaceholders } from "../replay/omitted-results.ts";
import { checkAwakeableName, checkCtxOptions, checkIdempotencyKey } from "../replay/option-checks.ts";
import { readVoidResult, optionalScopeField } from "../replay/session-codec.ts";
import type { HandlerSession } from "../replay/session.ts";
import type { ParsedStepOptions } from "../replay/step-runner.ts";
import { streamItemEncoder, toStreamTarget } from "../replay/stream-write-target.ts";
import { type StandardSchema, requireSchema } from "../standard-schema.ts";
import type { EmitOptions, StreamOptions, StreamWriter, WaitForOptions } from "../stream-types.ts";
import { splitCallArgs, requireFlowControl } from "./call-arguments.ts";
import { emitHandlerEvent, EventWaitDispatcher } from "./events.ts";
import { startHandlerCall } from "./handler-call.ts";
import { keepLegacyDurations } from "./legacy-durations.ts";
import { DurableNamedPromise } from "./named-promise.ts";
import { raceDurableOperations } from "./race.ts";
import { SeededRandom, randomValueName } from "./random.ts";
import { clockReader, ResultValidators } from "./result-validators.ts";
import { HandlerStateAccessor } from "./state.ts";
import { readRawInput } from "./stored-input.ts";
import { WaitsWithTimeout } from "./timed-waits.ts";
import {
  requireAwakeableId,
  toHeaderPairs,
  parseIdempotencyKey,
  optionalString,
  throwInvalidStep,
  requireHandlerRef,
  toStoredString,
  parseStepOptions,
} from "./validate-arguments.ts";
import { CodeVersionMarkers } from "./version-markers.ts";

let findSession: (context: object | undefined) => HandlerSession | undefined;

function requireSession(context: HandlerContext | undefined, what: string): HandlerSession {
  const session = findSession(context);
  if (session !== undefined) return session;
  throw new UsageError(
    `${what} must be called as a method of the original ctx. It does not work after \`const { … } = ctx\`, or on a copy or Proxy of ctx.`,
  );
}

/** Must be called first in every method of `ctx`. Returns the session. */
function enter(context: HandlerContext | undefined, what: string): HandlerSession {
  const session = requireSession(context, what);
  session.assertOutsideStep(what);
  return session;
}

/**
 * The key of the method that returns a context's session. It is a global symbol, because a library may depend on its own
 * copy of the SDK.
 */
const ENTER = Symbol.for("holdfast.enter");

/** Like `enter`, for functions of the SDK that take `ctx` as an argument. */
export function requireContextSession(ctx: unknown, what: string): HandlerSession {
  const context = ctx as Partial<HandlerContext> | null | undefined;
  const session = context?.[ENTER]?.(what);
  if (session !== undefined) return session;
  throw new UsageError(`${what} requires a handler's ctx as its first argument.`);
}

/** Returns true if the invocation has recorded strict cancellation, whatever the handler's options are now. */
export function hasStrictCancellation(ctx: Context): boolean {
  return requireContextSession(ctx, "hasStrictCancellation").strict !== undefined;
}

/** Checks the options of an adapter's function by the rules of the invocation. `ctx` may be a test double. */
export function checkAdapterOptions(
  ctx: Context,
  options: unknown,
  names: Record<string, true>,
  where: string,
): void {
  const session = findSession(ctx);
  if (session?.rejectsMisuse() === true) checkCtxOptions(session, options, names, where);
  else warnOfUnknownOptions(options, names, where);
}

export class HandlerContext implements Context {
  readonly #session: HandlerSession;
  readonly #handler: RuntimeHandler;
  readonly #input: InputCommand;
  readonly #waits: WaitsWithTimeout;
  /** The context that the handler received. The context of `cleanup` shares its counters and caches. */
  readonly #root: HandlerContext;
  #cleanup: HandlerContext | undefined = undefined;
  #cleanupSignal: AbortSignal | undefined = undefined;
  #nextSignal: number;
  #random: SeededRandom | undefined = undefined;
  #headers: ReadonlyMap<string, string> | undefined = undefined;
  #rawInput: Uint8Array | undefined = undefined;
  #state: OpenState | undefined = undefined;
  #log: Log | undefined = undefined;
  #checked: ResultValidators | undefined = undefined;
  #eventWaits: EventWaitDispatcher | undefined = undefined;
  #since: CodeVersionMarkers | undefined = undefined;

  constructor(session: HandlerSession, handler: RuntimeHandler, input: InputCommand, root?: HandlerContext) {
    this.#root = root ?? this;
    this.#session = session;
    this.#handler = handler;
    this.#input = input;
    this.#waits = new WaitsWithTimeout(session);
    this.#nextSignal = session.start.firstAwakeable ?? FIRST_AWAKEABLE_INDEX;
  }

  static {
    findSession = (context) => (context !== undefined && #session in context ? context.#session : undefined);
  }

  [ENTER](what: string): HandlerSession {
    return enter(this, what);
  }

  get invocationId(): string {
    return this.#session.start.invocationId;
  }

  get attempt(): number {
    return this.#session.start.attempt;
  }

  get key(): string {
    return this.#session.start.key;
  }

  get idempotencyKey(): string | undefined {
    return this.#session.start.idempotencyKey;
  }

  get scope(): string | undefined {
    return this.#session.start.scope;
  }

  get limitKey(): string | undefined {
    return this.#session.start.limitKey;
  }

  get headers(): ReadonlyMap<string, string> {
    // A handler may forward its headers, and a callee that received one of these would misread its input.
    this.#headers ??= new Map(
      this.#input.headers
        .filter(([name]) => name !== EVENTS_HEADER && name !== FAILURE_INFO_HEADER)
        .map(([name, value]) => [name.toLowerCase(), value]),
    );
    return this.#headers;
  }

  get rawInput(): Uint8Array {
    this.#rawInput ??= readRawInput(this.#session, this.#handler, this.#input);
    return this.#rawInput;
  }

  get schedule(): { readonly name: string; readonly due: Date } | undefined {
    const [name, due] = [this.headers.get(SCHEDULE_NAME_HEADER), this.headers.get(SCHEDULE_DUE_HEADER)];
    return name === undefined || due === undefined ? undefined : { name, due: new Date(due) };
  }

  get events(): Context["events"] {
    return (triggeringEvents(this.#input) ?? []).map(([name, key, id]) => ({ name, key, id }));
  }

  get abortSignal(): AbortSignal {
    return this.#session.handlerAbortSignal;
  }

  get cancelSignal(): AbortSignal {
    return this.#root === this && this.#session.points?.isInside !== true
      ? this.#session.lifecycle.cancellations.signal
      : (this.#cleanupSignal ??= new AbortController().signal);
  }

  get log(): Log {
    this.#log ??= new HandlerLog(this.#session);
    return this.#log;
  }

  get state(): OpenState {
    this.#state ??= new HandlerStateAccessor(
      this.#session,
      this.#handler.kind !== "shared",
      this.#root === this ? undefined : (this.#root.state as HandlerStateAccessor),
    );
    return this.#state;
  }

  get date(): DurableDate {
    const session = this.#session;
    const now = (): Promise<number> => {
      session.assertOutsideStep("ctx.date.now");
      const options: ParsedStepOptions = { role: "clock", readerOf: (place) => clockReader(session, place) };
      const time = session.run(CLOCK_STEP_NAME, session.environment.now, options, now) as Promise<number>;
      return watchPromise(session, time, now, "ctx.date.now");
    };
    return { now };
  }

  run<Output>(
    name: string,
    step: (step: StepContext) => Output | Promise<Output>,
    options?: RunOptions<Output>,
  ): Promise<Output> {
    enter(this, "ctx.run");
    const stepName = optionalString(name, "The name passed to ctx.run", 'ctx.run("name", fn)') ?? "";
    if (typeof step !== "function") throwInvalidStep(stepName, step);
    const known =
      options === undefined
        ? undefined
        : parseRunOptions(this.#session, stepName, options as RunOptions<unknown>, () => this.#checks());
    this.#session.environment.onStep?.(stepName, step);
    const run = this.#session.stepInterceptors?.wrap(stepName, step) ?? step;
    const result = this.#session.run(stepName, run, known, this.run) as Promise<Output>;
    return watchPromise(this.#session, result, this.run, "ctx.run", stepName);
  }

  sleep(duration: Duration, name?: string): Promise<void> {
    enter(this, "ctx.sleep");
    const sleep = this.#waits.sleep(
      duration,
      optionalString(name, "The name passed to ctx.sleep"),
      this.sleep,
    );
    return watchPromise(this.#session, sleep.promise, this.sleep, "ctx.sleep", sleep.name);
  }

  sleepUntil(moment: Date | string | number, name?: string): Promise<void> {
    enter(this, "ctx.sleepUntil");
    const sleepName = optionalString(name, "The name passed to ctx.sleepUntil");
    const { promise } = this.#waits.sleepUntil(moment, sleepName, this.sleepUntil);
    return watchPromise(this.#session, promise, this.sleepUntil, "ctx.sleepUntil");
  }

  call<Ref extends AnyHandlerRef>(handler: Ref, ...args: readonly unknown[]): CallPromise<Ref["~output"]> {
    return startHandlerCall(enter(this, "ctx.call"), handler, args, this.call);
  }

  send<Ref extends AnyHandlerRef>(
    handler: Ref,
    ...args: readonly unknown[]
  ): Promise<SendHandle<Ref["~output"]>> {
    try {
      enter(this, "ctx.send");
      return (this.#issueSend(handler, args) as DurableOp<string>).wrap((invocationId) => ({
        invocationId,
        cancel: () => this.cancel(invocationId),
        reschedule: (delay) => this.#reschedule(invocationId, delay),
      }));
    } catch (error) {
      return Promise.reject(error);
    }
  }

  #issueSend(handler: AnyHandlerRef, args: readonly unknown[]): DurableOp {
    const session = this.#session;
    const {
      service,
      handler: name,
      key,
      flow,
      parameter,
      options,
    } = splitCallArgs<SendOptions>(session, handler, args);
    checkCtxOptions(session, options, SEND_OPTION_KEYS, "ctx.send");
    const start = this.#startAfter(options?.delay ?? undefined, "delay");
    const headers = toHeaderPairs(options?.headers);
    const idempotencyKey = parseIdempotencyKey(options?.id, "id");
    checkIdempotencyKey(session, options?.id, "ctx.send");
    const build = (invocationIdCompletionId: number) =>
      ({
        type: MessageType.OneWayCall,
        service,
        handler: name,
        key,
        parameter,
        ...start,
        headers,
        ...(idempotencyKey === undefined ? {} : { idempotencyKey }),
        ...flow,
        invocationIdCompletionId,
      }) as const;
    return session.request("send", `${service}/${name}`, build, readVoidResult, this.send);
  }

  #reschedule(target: string, delay: Duration): Promise<boolean> {
    const session = this.#session;
    session.assertOutsideStep("reschedule");
    const start = this.#startAfter(delay, "reschedule");
    const build = (completionId: number) =>
      ({ type: MessageType.Reschedule, target, ...start, completionId }) as const;
    return session.request("reschedule", target, build, (result) => result.kind !== "failure", this.send)
      .promise;
  }

  #startAfter(delay: Duration | undefined, what: string): { invokeAt: number; afterMs?: number } {
    if (delay === undefined) return { invokeAt: 0 };
    const now = this.#session.environment.now();
    const afterMs = remainingWaitMs(keepLegacyDurations(this.#session, delay), what, now);
    return { invokeAt: now + afterMs, afterMs };
  }

  attach<Output = unknown>(invocation: InvocationRef<Output>): Promise<Output> {
    const session = enter(this, "ctx.attach");
    const target = toTarget(invocation, "ctx.attach");
    const build = (completionId: number) =>
      ({ type: MessageType.AttachInvocation, target, completionId }) as const;
    const read = session.values.reader(outputLocation(target));
    const { promise } = session.request("attach", targetName(target), build, read, this.attach);
    return watchPromise(session, promise as Promise<Output>, this.attach, "ctx.attach");
  }

  output<Output = unknown>(
    invocation: InvocationRef<Output>,
  ): Promise<{ readonly value: Output } | undefined> {
    const session = enter(this, "ctx.output");
    const target = toTarget(invocation, "ctx.output");
    const build = (completionId: number) =>
      ({ type: MessageType.GetInvocationOutput, target, completionId }) as const;
    const read = session.values.reader(outputLocation(target));
    const operation = session.request(
      "output",
      targetName(target),
      build,
      (result) => (result.kind === "void" ? undefined : { value: read(result) as Output }),
      this.output,
    );
    return watchPromise(session, operation.promise, this.output, "ctx.output");
  }

  cancel(invocationId: string): void {
    enter(this, "ctx.cancel");
    this.#session.cancelInvocation(
      toStoredString(invocationId, "The invocation ID passed to ctx.cancel"),
      this.cancel,
    );
  }

  cleanup<Output>(work: (context: never) => Output | PromiseLike<Output>): Promise<Output> {
    const session = enter(this, "ctx.cleanup");
    if (typeof work !== "function")
      throw new UsageError('ctx.cleanup requires a function: ctx.cleanup((c) => c.run("release", release)).');
    const { strict, program } = session;
    if (strict === undefined) {
      if (
        session.environment.isDevelopment === true &&
        !session.rules.expectsStrictCancellation &&
        program.warnings !== false
      )
        warnOfUnprotectedCleanup(session);
      // Add no microtask, so that an invocation from before the handler became strict replays in its recorded order.
      const result = work(this as never);
      return result instanceof Promise ? (result as Promise<Output>) : Promise.resolve(result);
    }
    const root = this.#root;
    root.#cleanup ??= new HandlerContext(sessionForCleanup(root.#session), this.#handler, this.#input, root);
    return strict.cleanup(async () => await work(root.#cleanup as never));
  }

  pointOfNoReturn<Output>(work: (context: never) => Output | PromiseLike<Output>): Promise<Output> {
    const session = this.#enterStrict("ctx.pointOfNoReturn");
    if (typeof work !== "function")
      throw new UsageError(
        'ctx.pointOfNoReturn requires a function: ctx.pointOfNoReturn((c) => c.run("ship", ship)).',
      );
    const protect = async (): Promise<Output> => {
      if (!session.passPointOfNoReturn()) return await neverSettles();
      const { strict } = session;
      if (strict !== undefined)
        return await session.runPointOfNoReturn(strict, (view) =>
          work(new HandlerContext(view, this.#handler, this.#input, this.#root) as never),
        );
      // The invocation began before its handler became strict.
      const output = await work(this as never);
      session.discardUndos();
      return output;
    };
    return protect();
  }

  discardUndos(): void {
    this.#enterStrict("ctx.discardUndos").discardUndos();
  }

  #enterStrict(what: string): HandlerSession {
    const session = enter(this, what);
    if (!session.rules.expectsStrictCancellation)
      throw new UsageError(
        `${what} requires cancellation: "strict". Set that option on the handler or its service.`,
      );
    return session;
  }

  race(items: unknown, options?: RaceOptions): Promise<never> {
    const winner = raceDurableOperations(enter(this, "ctx.race"), items, options, this.race);
    return watchPromise(this.#session, winner as Promise<never>, this.race, "ctx.race");
  }

  awakeable<Value = unknown>(first?: string | StandardSchema, second?: StandardSchema): Awakeable<Value> {
    const [name, schema] = typeof first === "string" ? [first.toWellFormed(), second] : [undefined, first];
    checkAwakeableName(enter(this, "ctx.awakeable"), name);
    if (schema?.["~standard"] === undefined) checkCtxOptions(this.#session, schema, {}, "ctx.awakeable");
    this.#session.callPositions.count("awakeable", name);
    const index = this.#root.#nextSignal;
    this.#root.#nextSignal += 1;
    const id = formatAwakeableId(this.invocationId, index);
    const location = { kind: "awakeable", id } as const;
    const read =
      schema === undefined
        ? this.#session.values.reader(location)
        : this.#checks().awakeable(index, location, schema);
    const operation = this.#session.expect("awakeable", id, { kind: "signal", index }, read);
    const promise = watchPromise(this.#session, operation.promise, this.awakeable, "ctx.awakeable", name);
    return { id, promise: promise as Promise<Value> };
  }

  resolveAwakeable(id: string, value?: unknown): void {
    enter(this, "ctx.resolveAwakeable");
    const awakeableId = requireAwakeableId(id, "ctx.resolveAwakeable");
    const location = { kind: "awakeable", id: awakeableId } as const;
    const bytes = this.#session.values.encodeArgument(value, "value of the awakeable", location);
    const result = { kind: "value", value: bytes } as const;
    this.#session.issue({ type: MessageType.CompleteAwakeable, awakeableId, result }, this.resolveAwakeable);
  }

  rejectAwakeable(id: string, reason: string): void {
    enter(this, "ctx.rejectAwakeable");
    const awakeableId = requireAwakeableId(id, "ctx.rejectAwakeable");
    const result = { kind: "failure", failure: { code: 500, message: reasonText(reason) } } as const;
    this.#session.issue({ type: MessageType.CompleteAwakeable, awakeableId, result }, this.rejectAwakeable);
  }

  signal(
    input: string,
    options?: { readonly schema?: StandardSchema; readonly timeout?: Duration },
  ): Promise<never> {
    enter(this, "ctx.signal");
    const name = toStoredString(input, "The name passed to ctx.signal");
    const location = { kind: "signal", invocationId: this.invocationId, name } as const;
    checkCtxOptions(this.#session, options, { schema: true, timeout: true }, "ctx.signal");
    const schema = options?.schema ?? undefined;
    const read =
      schema === undefined
        ? this.#session.values.reader(location)
        : this.#checks().received(toSignalName(name), location, schema);
    const operation = this.#session.expect("signal", name, { kind: "named signal", name }, read);
    const wait = this.#waits.within(operation, options?.timeout, this.signal) as Promise<never>;
    return watchPromise(this.#session, wait, this.signal, "ctx.signal", name);
  }

  emit(event: unknown, payload: unknown, options?: EmitOptions): void {
    emitHandlerEvent(enter(this, "ctx.emit"), event, payload, options, this.emit);
  }

  waitFor(
    event: unknown,
    key: string,
    options?: WaitForOptions & { readonly timeout?: Duration },
  ): Promise<never> {
    const session = enter(this, "ctx.waitFor");
    checkCtxOptions(session, options, WAIT_FOR_OPTION_KEYS, "ctx.waitFor");
    this.#root.#eventWaits ??= new EventWaitDispatcher(this.#root.#session, this.#checks());
    const operation = this.#root.#eventWaits.wait(session, event, key, options, this.waitFor);
    const wait = this.#waits.within(operation, options?.timeout, this.waitFor) as Promise<never>;
    return watchPromise(session, wait, this.waitFor, "ctx.waitFor");
  }

  stream<Item>(name: string, options?: StreamOptions): StreamWriter<Item> {
    return createStreamWriter(requireSession(this, "ctx.stream"), name, options);
  }

  sendSignal(invocationId: string, name: string, value?: unknown): void {
    enter(this, "ctx.sendSignal");
    const target = toStoredString(invocationId, "The invocation ID passed to ctx.sendSignal");
    const signalName = toStoredString(name, "The name passed to ctx.sendSignal");
    const location = { kind: "signal", invocationId: target, name: signalName } as const;
    const bytes = this.#session.values.encodeArgument(value, toSignalName(signalName), location);
    const result = { kind: "value", value: bytes } as const;
    this.#session.issue({ type: MessageType.SendSignal, target, signalName, result }, this.sendSignal);
  }

  since(name: string): boolean {
    enter(this, "ctx.since");
    this.#root.#since ??= new CodeVersionMarkers(this.#root.#session);
    return this.#root.#since.answer(toStoredString(name, "The name passed to ctx.since"));
  }

  random(...args: readonly unknown[]): number {
    enter(this, "ctx.random").callPositions.count("random", randomValueName(args));
    return this.#seeded().next();
  }

  uuid(...args: readonly unknown[]): string {
    enter(this, "ctx.uuid").callPositions.count("uuid", randomValueName(args));
    return this.#seeded().uuid();
  }

  promise(input: string, misplacedOptions?: unknown): NamedPromise<never, never> {
    checkCtxOptions(requireSession(this, "ctx.promise"), misplacedOptions, {}, "ctx.promise");
    const name = toStoredString(input, "The name passed to ctx.promise");
    const { promises, service } = this.#handler;
    const schema = promises !== undefined && Object.hasOwn(promises, name) ? promises[name] : undefined;
    if (promises === undefined)
      throw new UsageError(
        `ctx.promise is available only in workflows, and "${service}" is not a workflow. Use ctx.awakeable instead.`,
      );
    if (schema === undefined) {
      const known = Object.keys(promises).join(", ");
      throw new UsageError(
        `workflow "${service}" does not declare a promise "${name}". Declared promises: ${known === "" ? "none" : known}.`,
      );
    }
    const checked = this.#checks().promise(
      name,
      this.#session.values.keyed("promise", name.toWellFormed()),
      schema,
      promises,
    );
    const watched = this.#session.unconsumed?.add(this.promise, "ctx.promise", name);
    return new DurableNamedPromise(this.#session, this.#waits, name, checked, watched) as NamedPromise<
      never,
      unknown
    > as NamedPromise<never, never>;
  }

  #checks(): ResultValidators {
    this.#root.#checked ??= new ResultValidators(this.#root.#session);
    return this.#root.#checked;
  }

  /** Returns the generator of the value that was just counted. */
  #seeded(): SeededRandom {
    const { start, callPositions } = this.#session;
    const newSeed = start.newSeeds?.find(({ after }) => after + 1 === callPositions.randomValues);
    if (newSeed !== undefined) this.#root.#random = new SeededRandom(newSeed.randomSeed);
    this.#root.#random ??= new SeededRandom(start.randomSeed);
    return this.#root.#random;
  }
}

function toTarget(invocation: InvocationRef, what: string): AttachTarget {
  if (typeof invocation !== "object" || invocation === null || "invocationId" in invocation) {
    const id = typeof invocation === "object" && invocation !== null ? invocation.invocationId : invocation;
    return { kind: "invocation", id: toStoredString(id, `The invocation ID passed to ${what}`) };
  }
  const scope = optionalScopeField(requireFlowControl(optionalScopeField(invocation)));
  if ("workflow" in invocation) {
    requireHandlerRef(invocation.workflow, `workflow of ${what}`);
    const key = toStoredString(invocation.key, `The key passed to ${what}`);
    return { kind: "workflow", service: invocation.workflow.service, key, ...scope };
  }
  const { handler, key, idempotencyKey } = invocation;
  requireHandlerRef(handler, `handler of ${what}`);
  return {
    kind: "idempotent",
    service: handler.service,
    handler: handler.handler,
    key: optionalString(key, `The key passed to ${what}`) ?? "",
    idempotencyKey: toStoredString(idempotencyKey, `The idempotency key passed to ${what}`),
    ...scope,
  };
}

/**
 * Returns the `ValuePlace` of the target invocation's output. It contains only the fields that can be determined from
 * `target`.
 */
function outputLocation(target: AttachTarget): ValuePlace {
  if (target.kind === "invocation") return { kind: "output", invocationId: target.id };
  const { service, key } = target;
  const handler = target.kind === "workflow" ? "run" : target.handler;
  return { kind: "output", service, key, handler, ...optionalScopeField(target) };
}

function targetName(target: AttachTarget): string {
  return target.kind === "invocation" ? target.id : `${target.service}/${target.key}`;
}

function toSignalName(name: string): string {
  return `signal ${JSON.stringify(name)}`;
}

/** Logs each message once. Messages are suppressed during replay, because an earlier attempt already logged them. */
class HandlerLog implements Log {
  readonly #session: HandlerSession;

  constructor(session: HandlerSession) {
    this.#session = session;
  }

  debug(message: string, fields?: LogFields): void {
    this.#write("debug", message, fields);
  }

  info(message: string, fields?: LogFields): void {
    this.#write("info", message, fields);
  }

  warn(message: string, fields?: LogFields): void {
    this.#write("warn", message, fields);
  }

  error(message: string, fields?: LogFields): void {
    this.#write("error", message, fields);
  }

  #write(level: LogEntry["level"], message: string, input: LogFields | undefined): void {
    if (this.#session.isReplaying) return;
    const { invocationId, service, handler, key, attempt } = this.#session.start;
    const fields = withoutPlaceholders(input);
    this.#session.environment.log({ level, message, fields, invocationId, service, handler, key, attempt });
  }
}

// Validates the options of `ctx.run`, and converts them to the options of a step.

function parseRunOptions(
  session: HandlerSession,
  name: string,
  input: RunOptions<unknown>,
  checks: () => ResultValidators,
): ParsedStepOptions {
  checkCtxOptions(session, input, STEP_OPTION_KEYS, "ctx.run");
  const checked = parseStepOptions(keepLegacyDurations(session, input));
  const role = parseRole(checked);
  const { lostEntries, isTrial } = session.start;
  if (role === "at-most-once" && lostEntries === undefined && isTrial !== true && !session.peekRecorded())
    throw new UsageError(
      "atMostOnce requires a newer server. This server does not report interrupted attempts.",
    );
  const options = { ...(session.stepInterceptors?.wrapUndo(name, checked) ?? checked), role };
  const { output } = checked;
  if (output === undefined) return options;
  requireSchema(output, `output of ctx.run(${JSON.stringify(name)})`);
  return { ...options, readerOf: (location, id) => checks().step(name, id, location, output) };
}

function parseRole({ repeatable, atMostOnce, retry, undoIfUnknown }: RunOptions<unknown>): StepRole {
  requireBoolean(repeatable, "repeatable");
  requireBoolean(atMostOnce, "atMostOnce");
  requireBoolean(undoIfUnknown, "undoIfUnknown");
  if (atMostOnce !== true) return repeatable === true ? "repeatable" : "step";
  if (retry === undefined && repeatable !== true) return "at-most-once";
  throw new UsageError(
    `atMostOnce cannot be combined with ${retry === undefined ? "repeatable" : "retry"}, because the step never runs again. Remove one of the options.`,
  );
}

const INSIDE_STEP =
  "Write through the step's argument: ctx.run(name, (step) => step.stream(name).write(item)).";

function createStreamWriter(session: HandlerSession, name: string, options?: StreamOptions): StreamWriter {
  checkCtxOptions(session, options, STREAM_OPTION_KEYS, "ctx.stream");
  const address = toStreamTarget(session.start, name, options);
  const encode = streamItemEncoder(session, address);
  const write = (item: unknown): void => {
    let bytes: Uint8Array;
    try {
      session.assertOutsideStep("ctx.stream", INSIDE_STEP);
      bytes = encode(item);
    } catch (error) {
      // The caller may be an event listener, where an exception would end the process. It may belong to any running step.
      return session.failWith(error, true);
    }
    session.issue({ type: MessageType.WriteStream, ...address, items: [bytes] }, write);
  };
  return { write };
}
