/** Calls the handlers of an engine in the same process. It is the in-process equivalent of the HTTP client. */

import { toObjectRowKey, latestWorkflowRun, type ObjectRef, type RecordBody } from "@holdfast/engine";
import {
  type AnyHandlerRef,
  type AnyWorkflowRef,
  type HandlerArgsOf,
  CANCEL_STREAM_OPTION_KEYS,
  type CancelStreamOptions,
  decodeValue,
  durationOptionToString,
  type EmitResponse,
  type EmitResult,
  encodeMessage,
  encodeValue,
  EVENT_OPTION_KEYS,
  type EventList,
  type EventRef,
  FIRST_AWAKEABLE_INDEX,
  FLOW_CONTROL_OPTION_KEYS,
  type FlowControl,
  type HandlerKind,
  readHeadersOption,
  HoldfastError,
  readIdempotencyKeyOption,
  type InvocationAction,
  type InvocationActionRequest,
  type InvocationActionResponse,
  type InvocationFilter,
  type InvocationSummary,
  isFirstWarning,
  MessageType,
  type OptionNames,
  type HandlerOutputOf,
  parseAwakeableId,
  type PayloadOf,
  type PromiseNames,
  type QueueOptions,
  READ_STREAM_OPTION_KEYS,
  readFlowOptions,
  parseQueueConfig,
  type ReadStreamOptions,
  reasonText,
  type Result,
  type Schedules,
  type SendEventOptions,
  type SendResponse,
  STREAM_TOKEN_OPTION_KEYS,
  type StreamEvent,
  type StreamTokenOptions,
  type WorkflowSubmitArgs,
  warnOfUnknownOptions,
  readAbandonedSteps,
  toCancellationDetails,
  type CancelReason,
  type Failure,
  toScheduleJson,
  stringifyRequest,
  type ScheduleInfo,
} from "@holdfast/protocol";

import {
  matchingCalls,
  invocationSummary,
  rowIfMatching,
  actOnInvocationById,
  parseCallAction,
  parseCallFilter,
  filterWithWaitInfo,
  ScheduleOperations,
} from "../../admin/index.ts";
import { checkEncodedInput } from "../../base/index.ts";
import {
  awakeableInputCheck,
  defaultCallLimits,
  toInvokeRecord,
  dedupeWebhook,
  type ParsedCall,
  validateScope,
  requireIngressCallable,
  validateCall,
  workflowNotFound,
} from "../../ingress/index.ts";
import {
  changeRules,
  issueStreamToken,
  type Engine,
  type EngineAccess,
  newRuleWarning,
  rejectedRecordError,
  setPauseRule,
  rejectIfPaused,
  requireLimitPattern,
  liftPauseRule,
  sendEvent,
  proposeEvents,
  prefixScheduleWarning,
} from "../../runtime/index.ts";
import { toLimitRuleChanges, type LimitRules } from "./limit-rules.ts";
import { prepareEvent, prepareEvents, prepareEmbeddedInput, warnOfServerHeaders } from "./local-input.ts";
import { LocalPromise } from "./local-promise.ts";
import { toValidStreamName, EmbeddedStreams } from "./local-streams.ts";

export type LocalCallOptions = FlowControl &
  QueueOptions & {
    /** The path and query of a webhook's request, for its verifier. Default: the handler's path. */
    readonly url?: string;
    /** Deduplicates calls: calls to the same handler and key with the same idempotency key run only once. */
    readonly idempotencyKey?: string;
    readonly headers?: Readonly<Record<string, string>>;
  };

export type LocalSendOptions = LocalCallOptions & {
  /** The delay before the invocation starts, as a duration such as "3d" or a number of milliseconds. Default: none. */
  readonly delay?: string | number;
};

const SEND_OPTIONS: OptionNames<LocalSendOptions> = {
  ...FLOW_CONTROL_OPTION_KEYS,
  idempotencyKey: true,
  headers: true,
  url: true,
  delay: true,
};

/** A handle to an invocation that you sent, or whose ID you know. */
export type LocalHandle<Output> = {
  readonly invocationId: string;
  /** Waits for the result. Throws `InvocationFailedError` if the invocation fails. */
  attach(): Promise<Output>;
  /**
   * Returns the result without waiting, or undefined if there is none yet. Throws `InvocationFailedError` if the invocation
   * has failed.
   */
  output(): Promise<{ readonly value: Output } | undefined>;
  cancel(): Promise<void>;
  /** Resumes the invocation if it is paused, for example after you fix a bug in its handler. */
  resume(): Promise<void>;
  /**
   * Runs an operator action on the invocation. `request` is the body that the admin API accepts for that action.
   *
   * @example await handle.act("reschedule", { delay: "1h" });
   */
  act<Action extends InvocationAction>(
    action: Action,
    request?: InvocationActionRequest<Action>,
  ): Promise<InvocationActionResponse>;
};

/** A handle to one run of a workflow, identified by its key. */
export type LocalWorkflow<Ref extends AnyHandlerRef> = Omit<
  LocalHandle<HandlerOutputOf<Ref>>,
  "invocationId"
> & {
  readonly key: string;
  /** Starts the workflow, unless a run already exists for this key. The response's `status` reports which case applied. */
  submit(...args: WorkflowSubmitArgs<Ref>): Promise<SendResponse>;
};

/** The input type of the promise's schema, or `unknown` if the types do not identify the promise. */
type PromiseInput<Ref, Name> = Ref extends AnyWorkflowRef
  ? Name extends PromiseNames<Ref>
    ? PayloadOf<Ref, Name>["input"]
    : unknown
  : unknown;

type CallArguments = { readonly key: string; readonly input: unknown; readonly options: LocalSendOptions };

const KINDS: ReadonlySet<unknown> = new Set(["plain", "exclusive", "shared", "run"] satisfies HandlerKind[]);

/** Validates a handler reference, because JavaScript callers are not type-checked. Throws `request-invalid`. */
function requireRef(ref: unknown): void {
  const { service, handler, kind } = (ref ?? {}) as Partial<Record<keyof AnyHandlerRef, unknown>>;
  if (typeof service === "string" && typeof handler === "string" && KINDS.has(kind)) return;
  const reason =
    "the argument is not a handler. Pass a handler from a service definition, such as greeter.greet";
  const hint =
    "The first argument is the handler to call. A workflow's other handlers are under `handlers`, as in signup.handlers.confirm.";
  throw new HoldfastError("request-invalid", { reason }, { hint });
}

/** Parses the arguments that follow the handler reference: `[key], input, options`. */
function parseArguments(ref: AnyHandlerRef, args: readonly unknown[]): CallArguments {
  requireRef(ref);
  const keyOf = ref.keyOf as ((input: unknown) => unknown) | undefined;
  const key = ref.kind === "plain" ? "" : requireKey(ref, keyOf === undefined ? args[0] : keyOf(args[0]));
  const inputAt = ref.kind === "plain" || keyOf !== undefined ? 0 : 1;
  return { key, input: args[inputAt], options: (args[inputAt + 1] ?? {}) as LocalSendOptions };
}

function requireKey({ service }: AnyHandlerRef, key: unknown): string {
  if (typeof key === "string" && key !== "") return key;
  throw new HoldfastError(
    "key-missing",
    { service },
    { hint: "Pass a non-empty string after the handler, or return one from the workflow's key function." },
  );
}

export class LocalClient {
  /** Creates, reads and updates schedules. Schedules declared in service definitions are managed automatically. */
  readonly schedules: Schedules;
  protected readonly localStreams: EmbeddedStreams;
  readonly #engine: Engine;
  readonly #onWarning: (message: string) => void;
  #waiting = 0;

  constructor(engine: Engine, onWarning: (message: string) => void = () => {}) {
    this.#engine = engine;
    this.#onWarning = onWarning;
    this.schedules = localSchedules(engine, onWarning);
    this.localStreams = new EmbeddedStreams(engine);
  }

  /** The number of results that are currently being awaited. */
  protected get waiting(): number {
    return this.#waiting;
  }

  /** Calls a handler and waits for its result. Throws `InvocationFailedError` if it fails. */
  async call<Ref extends AnyHandlerRef>(
    ref: Ref,
    ...args: [...HandlerArgsOf<Ref>, options?: LocalCallOptions]
  ): Promise<HandlerOutputOf<Ref>> {
    const id = await this.#start(ref, args, "call");
    return this.handle<HandlerOutputOf<Ref>>(id).attach();
  }

  /** Starts an invocation, now or after a delay, without waiting for its result. Resolves once the invocation is durable. */
  async send<Ref extends AnyHandlerRef>(
    ref: Ref,
    ...args: [...HandlerArgsOf<Ref>, options?: LocalSendOptions]
  ): Promise<LocalHandle<HandlerOutputOf<Ref>>> {
    return this.handle(await this.#start(ref, args, "send"));
  }

  /**
   * Returns a handle to one run of a workflow, whether or not it has started. Pass the run's scope and limit key, if any, in
   * `flow`.
   *
   * @example
   * const run = engine.workflow(deploy, "shop@42");
   * await run.submit(); // does nothing if the workflow was already started, even by an earlier process
   * await run.attach();
   */
  workflow<Ref extends AnyHandlerRef>(
    workflow: Ref,
    key: string,
    flow: FlowControl & QueueOptions = {},
  ): LocalWorkflow<Ref> {
    requireRef(workflow);
    if (workflow.kind !== "run") {
      const reason = `"${workflow.service}" is not a workflow`;
      const hint = "Pass the definition that `workflow` returned.";
      throw new HoldfastError("request-invalid", { reason }, { hint });
    }
    warnOfUnknownOptions(flow, SEND_OPTIONS, "workflow", this.#onWarning);
    const { service, handler } = workflow;
    const run = { service, key: requireKey(workflow, key), ...validateScope(flow?.scope) };
    const newest = (): LocalHandle<HandlerOutputOf<Ref>> => {
      const address = { ...run, key: this.#storedKey(run), handler, isRun: true };
      return this.handle(
        latestWorkflowRun(this.#engine.tables, address)?.id ?? this.#engine.invocationIdFor(address),
      );
    };
    const started = (): LocalHandle<HandlerOutputOf<Ref>> => {
      const handle = newest();
      const { invocationId: id } = handle;
      if (this.#engine.tables.invocations.get(id) === undefined) throw workflowNotFound(id, run);
      return handle;
    };
    return {
      key,
      submit: async (...args) => {
        warnOfUnknownOptions(args.at(1), {}, "submit", this.#onWarning);
        const { id, isNew } = await this.#submit(
          workflow,
          { key, input: args[0], options: flow ?? {} },
          "send",
        );
        return { invocationId: id, status: isNew ? "Accepted" : "PreviouslyAccepted" };
      },
      attach: async (...args) => started().attach(...args),
      output: async () => started().output(),
      cancel: () => newest().cancel(),
      resume: () => newest().resume(),
      act: async (action, request) => started().act(action, request),
    };
  }

  handle<Output = unknown>(invocationId: string): LocalHandle<Output> {
    return {
      invocationId,
      attach: (options?: unknown) => {
        warnOfUnknownOptions(options, {}, "attach", this.#onWarning);
        return this.#outcome(invocationId) as Promise<Output>;
      },
      output: async () => {
        const row = this.#engine.tables.invocations.get(invocationId);
        if (row !== undefined && row.result === undefined) return undefined;
        return { value: (await this.#outcome(invocationId)) as Output };
      },
      cancel: () => this.#propose({ kind: "cancel", id: invocationId }),
      resume: () => this.#propose({ kind: "resume", id: invocationId, deployment: undefined }),
      act: async (action, request) =>
        actOnInvocationById(this.#engine, invocationId, parseCallAction(action, request)),
    };
  }

  /**
   * Returns the current state of an invocation, or undefined if it does not exist. The state may include changes that are not durable yet.
   *
   * @example engine.describe(invocationId)?.status; // "backing-off"
   */
  describe(invocationId: string): InvocationSummary | undefined {
    return describeInvocation(this.#engine, invocationId);
  }

  /**
   * Yields each invocation that matches the filter once, in no particular order. Invocations that start during the iteration are omitted.
   *
   * @example for await (const { id } of engine.list({ status: ["paused"] })) await engine.handle(id).resume();
   */
  list(filter: InvocationFilter = {}): AsyncIterable<InvocationSummary> {
    return eachInvocation(this.#engine, filter);
  }

  /**
   * Yields the events of a stream, which does not have to exist yet. Throws `shutting-down` when the engine closes.
   *
   * @example for await (const event of holdfast.stream("build/42", { invocationId })) console.log(event);
   */
  stream<Item = unknown>(
    name: string,
    options: ReadStreamOptions = {},
  ): AsyncGenerator<StreamEvent<Item>, void> {
    warnOfUnknownOptions(options, READ_STREAM_OPTION_KEYS, "stream", this.#onWarning);
    return this.localStreams.read(name, options);
  }

  /** Returns a short-lived token with which a browser can read one stream, and optionally cancel its writers. */
  async streamToken(name: string, options: StreamTokenOptions = {}): Promise<string> {
    warnOfUnknownOptions(options, STREAM_TOKEN_OPTION_KEYS, "streamToken", this.#onWarning);
    return (await issueStreamToken(this.#engine, toValidStreamName(name, options.scope), options)).token;
  }

  /** Cancels the in-flight invocations that have written to a stream, or only the given one. Returns their number. */
  cancelStream(name: string, options: CancelStreamOptions = {}): Promise<number> {
    warnOfUnknownOptions(options, CANCEL_STREAM_OPTION_KEYS, "cancelStream", this.#onWarning);
    return this.localStreams.cancel(name, options);
  }

  /**
   * Sends an event, and resolves once it is durable.
   *
   * @example await holdfast.emit(paid, { orderId: "4711" }, { id: "payment-17" });
   */
  async emit<Input>(
    event: EventRef<Input, unknown>,
    payload: NoInfer<Input>,
    options: SendEventOptions = {},
  ): Promise<EmitResponse> {
    warnOfUnknownOptions(options, EVENT_OPTION_KEYS, "emit", this.#onWarning);
    return sendEvent(this.#engine, await prepareEvent({ ...options, event, payload }));
  }

  /**
   * Sends up to 100 events in order, and returns a result for each. If an event is invalid, this throws and sends nothing.
   * Otherwise, each event is accepted or rejected independently, so check every `status`.
   *
   * @example await holdfast.emitAll(payments.map((payload) => ({ event: paid, payload, id: payload.id })));
   */
  async emitAll<Inputs extends readonly unknown[]>(
    events: readonly [...EventList<Inputs>],
  ): Promise<EmitResult[]> {
    for (const event of events) warnOfUnknownOptions(event, EVENT_OPTION_KEYS, "emitAll", this.#onWarning);
    return proposeEvents(this.#engine, await prepareEvents(events));
  }

  async #propose(action: RecordBody): Promise<void> {
    const outcome = await this.#engine.propose(action);
    if (!outcome.ok) throw rejectedRecordError(outcome);
  }

  /**
   * Resolves an awakeable with a value. Returns false, and changes nothing, if the awakeable was already settled. If the
   * engine can determine that the value violates the awakeable's schema, throws `input-invalid` and leaves the awakeable
   * pending.
   */
  resolveAwakeable(id: string, value?: unknown): Promise<boolean> {
    return this.#settleAwakeable(id, { kind: "value", value: encodeValue(value, "value of the awakeable") });
  }

  /** Rejects an awakeable. Returns false, and changes nothing, if the awakeable was already settled. */
  rejectAwakeable(id: string, reason: string): Promise<boolean> {
    return this.#settleAwakeable(id, {
      kind: "failure",
      failure: { code: 500, message: reasonText(reason) },
    });
  }

  async #settleAwakeable(awakeableId: string, result: Result): Promise<boolean> {
    const address = parseAwakeableId(awakeableId);
    // Lower indexes are reserved for the engine's own signals, such as cancel.
    if (address === undefined || address.signalIndex < FIRST_AWAKEABLE_INDEX) {
      throw new HoldfastError("awakeable-id-invalid", { awakeableId });
    }
    if (result.kind === "value")
      checkEncodedInput(result.value, awakeableInputCheck(this.#engine.tables, awakeableId, address));
    const { invocationId: id, signalIndex: index } = address;
    const outcome = await this.#engine.propose({
      kind: "signal",
      id,
      index,
      name: undefined,
      result,
      cause: "ingress",
    });
    if (outcome.ok) return outcome.detail?.unchanged !== true;
    // A duplicate delivery is not an error, even if the invocation has completed.
    if (this.#engine.tables.invocations.get(id)?.settledSignals.has(index) === true) return false;
    throw outcome.code === "invocation-not-found"
      ? new HoldfastError("awakeable-not-found", { awakeableId })
      : rejectedRecordError(outcome);
  }

  /** Returns a handle to a workflow's durable promise. `scope` is the scope in which the workflow was started, if any. */
  promise<Ref extends AnyHandlerRef, Name extends string>(
    workflow: Ref,
    key: string,
    name: Name,
    options: Pick<FlowControl, "scope"> = {},
  ): LocalPromise<PromiseInput<Ref, Name>> {
    requireRef(workflow);
    warnOfUnknownOptions(options, { scope: true }, "promise", this.#onWarning);
    const run = {
      service: workflow.service,
      key: requireKey(workflow, key),
      ...validateScope(options?.scope),
    };
    return new LocalPromise(this.#engine, { ...run, key: this.#storedKey(run), name });
  }

  /**
   * Normalizes a key to the form that handler calls and HTTP requests use. A lone surrogate, as in a string that was cut
   * inside an emoji, cannot be encoded as UTF-8 and is replaced. If data is already stored under the original key, the
   * original key is used.
   */
  #storedKey(name: ObjectRef): string {
    const isKnown =
      name.key.isWellFormed() || this.#engine.tables.objects.get(toObjectRowKey(name)) !== undefined;
    return isKnown ? name.key : name.key.toWellFormed();
  }

  /**
   * Sets rules that limit how many invocations run concurrently and how fast they start. The pattern "acme" applies to the
   * scope "acme", "*" to each scope, "acme/eu" to the limit key "eu" in the scope "acme", and "handler:mail/*" to all
   * callers of the service "mail" combined.
   *
   * `null` removes a rule. Rules that you omit are left unchanged. Rules are durable, and also apply to invocations that are
   * already waiting. A rule that matches no registered handler is stored, and reported as a warning.
   *
   * @example await engine.setLimitRules({ "*": 2, acme: 10 }); // ten for the tenant "acme", two for every other tenant
   * @example await engine.setLimitRules({ "handler:mail/*": { rate: "100/1s", concurrency: 20 }, acme: { weight: 3 } });
   */
  async setLimitRules(rules: LimitRules): Promise<void> {
    const changes = toLimitRuleChanges(rules);
    await changeRules(this.#engine, changes);
    for (const { pattern, rule } of changes) if (rule !== undefined) this.#warnAbout(pattern);
  }

  #warnAbout(pattern: string): void {
    const warning = newRuleWarning(this.#engine.tables, pattern);
    if (warning !== undefined) this.#onWarning(warning);
  }

  /**
   * Pauses the calls that match a pattern. No attempt starts until you call `resumeCalls`. With `refuse`, new calls throw
   * instead of being queued.
   *
   * @example await engine.pauseCalls("handler:billing/*", { because: "gateway is down" });
   */
  async pauseCalls(
    pattern: string,
    options: { readonly because: string; readonly refuse?: boolean },
  ): Promise<void> {
    warnOfUnknownOptions(options, { because: true, refuse: true }, "pauseCalls", this.#onWarning);
    const { because, refuse = false } = options;
    const rule = await setPauseRule(this.#engine, requireLimitPattern(pattern), { because, refuse });
    this.#warnAbout(rule.pattern);
  }

  /** Lifts a pause, and restores the rule that applied before it. */
  async resumeCalls(pattern: string): Promise<void> {
    await liftPauseRule(this.#engine, requireLimitPattern(pattern));
  }

  /** Starts an invocation and returns its ID. Throws if the target is a workflow that was already started for this key. */
  async #start(ref: AnyHandlerRef, args: readonly unknown[], mode: ParsedCall["mode"]): Promise<string> {
    const addressed = parseArguments(ref, args);
    warnOfUnknownOptions(addressed.options, SEND_OPTIONS, mode, this.#onWarning);
    const { id, isNew, isDelivery } = await this.#submit(ref, addressed, mode);
    if (isNew || isDelivery || ref.kind !== "run") return id;
    throw new HoldfastError("workflow-already-started", {
      service: ref.service,
      key: addressed.key,
      invocationId: id,
    });
  }

  async #submit(
    { service, handler, kind }: AnyHandlerRef,
    { key: rawKey, input, options }: CallArguments,
    mode: ParsedCall["mode"],
  ): Promise<{ readonly id: string; readonly isNew: boolean; readonly isDelivery: boolean }> {
    const manifest = this.#engine.tables.service(service)?.handlers.get(handler);
    const isDelivery = manifest?.verifies === true;
    const prepared = prepareEmbeddedInput(this.#engine, manifest, {
      service,
      key: isDelivery ? rawKey.toWellFormed() : rawKey,
      input,
      idempotencyKey: readIdempotencyKeyOption(options.idempotencyKey, this.#onWarning),
      headers: readHeadersOption(options.headers, this.#onWarning),
      url: options.url,
    });
    // Await only if necessary, so that other calls are proposed in the order in which they were made.
    const { key, idempotencyKey, value, headers } = prepared instanceof Promise ? await prepared : prepared;
    const flow = readFlowOptions(options);
    const parsed = {
      service,
      handler,
      kind,
      key: this.#storedKey({ service, key, ...flow }),
      mode,
      flow,
      idempotencyKey,
      delay: durationOptionToString(options.delay),
      queueing: parseQueueConfig(options),
    };
    const call = validateCall(parsed, this.#engine.now());
    this.#warnIfServerRejects(parsed);
    if (!isDelivery) warnOfServerHeaders(headers, idempotencyKey !== undefined, this.#onWarning);
    const message = encodeMessage({ type: MessageType.Input, headers, value });
    const record = toInvokeRecord(this.#engine, call, value, { input: message, digest: undefined });
    rejectIfPaused(this.#engine.tables, record);
    const outcome = await this.#engine.propose(isDelivery ? dedupeWebhook(this.#engine, record) : record);
    if (!outcome.ok) throw rejectedRecordError(outcome);
    return { id: outcome.detail?.id ?? record.id, isNew: outcome.detail?.existed !== true, isDelivery };
  }

  /** Without this warning, a call could pass its tests and fail in production. */
  #warnIfServerRejects(call: ParsedCall): void {
    try {
      requireIngressCallable(call, defaultCallLimits);
    } catch (error) {
      if (!(error instanceof HoldfastError)) throw error;
      const subject = `A server would reject this call to ${call.service}/${call.handler} with ${error.code}`;
      if (isFirstWarning(this.#onWarning, subject)) this.#onWarning(`${subject}: ${error.message}`);
    }
  }

  async #outcome(id: string): Promise<unknown> {
    const row = this.#engine.tables.invocations.get(id);
    if (row === undefined) throw new HoldfastError("invocation-not-found", { invocationId: id });
    let { result } = row;
    if (result === undefined) result = await this.#completion(id);
    // The result may not be durable yet. An empty proposal resolves once it is.
    else await this.#engine.propose({ kind: "timers-fired", keys: [] });
    if (result.kind === "failure") throw new InvocationFailedError(id, result.failure);
    return result.kind === "value" ? decodeValue(result.value) : undefined;
  }

  #completion(id: string): Promise<Result> {
    this.#waiting++;
    return new Promise((resolve) => {
      this.#engine.onCompleted(id, (result) => {
        this.#waiting--;
        resolve(result);
      });
    });
  }
}

// Describes and lists the invocations of an in-process engine, in the same format as the admin API.

/**
 * Returns a snapshot of an invocation. The snapshot is read from the tables only: a running handler is not asked what it is
 * waiting for.
 */
function describeInvocation(engine: EngineAccess, id: string): InvocationSummary | undefined {
  const { tables } = engine;
  const row = tables.invocations.get(id);
  if (row === undefined) return undefined;
  const unreachable = new Set(engine.health().deploymentsUnreachable);
  return invocationSummary({ tables, now: engine.now(), unreachable, awaited: new Map() }, row);
}

async function* eachInvocation(
  engine: EngineAccess,
  filter: InvocationFilter,
): AsyncGenerator<InvocationSummary, void, undefined> {
  const query = await filterWithWaitInfo(engine, parseCallFilter(filter, ""));
  for await (const matches of matchingCalls(engine, query)) {
    for (const { id } of matches) {
      // Check the filter again, because the caller may have changed the invocation since the search.
      const summary = (await rowIfMatching(engine, query, id)) && describeInvocation(engine, id);
      if (summary !== undefined) yield summary;
    }
  }
}

/** Thrown when an invocation failed, was cancelled or was killed. */
export class InvocationFailedError extends Error {
  override readonly name = "InvocationFailedError";
  /** The code of the handler's `TerminalError`. Defaults to `status`. */
  readonly code: string | number;
  /** An HTTP status code. It is 500 unless the handler set another, and 409 for cancelled and killed invocations. */
  readonly status: number;
  readonly invocationId: string;
  /** The name of the error that the handler threw, e.g. "TerminalError". */
  readonly errorName: string;
  /** The data of the handler's `TerminalError`. */
  readonly data: unknown;
  /** Why the invocation was cancelled, if it was. */
  readonly cancelReason: CancelReason | undefined;
  /** The steps that were still running when the invocation failed. */
  readonly abandonedSteps: readonly string[];

  constructor(invocationId: string, failure: Failure) {
    super(failure.message);
    const metadata = new Map(failure.metadata ?? []);
    const data = metadata.get("holdfast.data");
    this.code = metadata.get("holdfast.code") ?? failure.code;
    this.status = failure.code;
    this.cancelReason = toCancellationDetails(failure).cancelReason;
    this.abandonedSteps = readAbandonedSteps(failure);
    this.invocationId = invocationId;
    this.errorName = metadata.get("holdfast.name") ?? "TerminalError";
    this.data = data === undefined ? undefined : decodeValue(new TextEncoder().encode(data));
  }
}

/**
 * Creates the schedule API. `create` and `update` also pass the schedule's warnings to `warn`, because callers rarely
 * inspect the return value. Requests are converted to the form that they would have over HTTP.
 */
function localSchedules(engine: EngineAccess, warn: (message: string) => void): Schedules {
  const operations = new ScheduleOperations(engine);
  const reported = (info: ScheduleInfo): ScheduleInfo => {
    for (const warning of info.warnings ?? []) warn(prefixScheduleWarning(info.name, warning));
    return cloneJson(info);
  };
  return {
    create: async (name, { service, handler }, options) =>
      reported(await operations.create(cloneJson({ ...toScheduleJson(options), name, service, handler }))),
    get: async (name) => cloneJson(await operations.get(name)),
    list: async (filter) => cloneJson(await operations.list(filter)),
    update: async (name, changes) =>
      reported(await operations.update(name, cloneJson(toScheduleJson(changes)))),
    pause: async (name, reason) => cloneJson(await operations.pause(name, { reason })),
    resume: async (name) => cloneJson(await operations.resume(name, {})),
    run: (name, options) => operations.run(name, options),
    backfill: async (name, request) => operations.backfill(name, cloneJson(request)),
    delete: (name) => operations.delete(name),
  };
}

/** Copies a value through JSON, so that dates become strings and the application shares no object with the engine's tables. */
function cloneJson<Value extends object>(value: Value): Value {
  return JSON.parse(stringifyRequest(value)) as Value;
}
