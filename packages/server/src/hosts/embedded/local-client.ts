/** Calls the handlers of an engine in the same process. It is the in-process equivalent of the HTTP client. */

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
  encodeValue,
  EVENT_OPTION_KEYS,
  type EventList,
  type EventRef,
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
  type OptionNames,
  type HandlerOutputOf,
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
  encodeScheduleInput,
  stringifyRequest,
  type ScheduleInfo,
} from "@holdfast/protocol";

import {
  matchingCalls,
  invocationSummary,
  rowIfMatching,
  parseCallAction,
  parseCallFilter,
} from "../../admin/index.ts";
import { type ParsedCall, validateScope } from "../../ingress/index.ts";
import {
  type Engine,
  type EngineAccess,
  needsFailureReceipt,
  requireLimitPattern,
  prefixScheduleWarning,
} from "../../runtime/index.ts";
import { type ClientBackend, directBackend } from "./client-backend.ts";
import type { Submitted } from "./client-operations.ts";
import { toLimitRuleChanges, type LimitRules } from "./limit-rules.ts";
import { prepareEvent, prepareEvents, toHeaderPairs, toPortableInput } from "./local-input.ts";
import { LocalPromise } from "./local-promise.ts";
import { toValidStreamName, type EmbeddedStreams } from "./local-streams.ts";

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
  readonly #backend: ClientBackend;
  readonly #onWarning: (message: string) => void;
  #waiting = 0;

  constructor(engine: Engine | ClientBackend, onWarning: (message: string) => void = () => {}) {
    this.#backend = "run" in engine ? engine : directBackend(engine, onWarning);
    this.#onWarning = onWarning;
    this.schedules = localSchedules(this.#backend, onWarning);
  }

  protected get localStreams(): EmbeddedStreams {
    return this.#backend.streams;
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
    try {
      return await this.handle<HandlerOutputOf<Ref>>(id).attach();
    } catch (error) {
      // A lost receipt only causes an alert.
      if (error instanceof InvocationFailedError) this.#recordFailureReceipt(id).catch(() => {});
      throw error;
    }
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
    const withRun = async <Output>(
      mustExist: boolean,
      use: (handle: LocalHandle<HandlerOutputOf<Ref>>) => Promise<Output>,
    ): Promise<Output> => {
      const id = this.#backend.run("findRun", run, handler, mustExist);
      // Await only if necessary, so that calls are proposed in the order in which they were made.
      return use(this.handle(typeof id === "string" ? id : await id));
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
      attach: (...args) => withRun(true, (handle) => handle.attach(...args)),
      output: () => withRun(true, (handle) => handle.output()),
      cancel: () => withRun(false, (handle) => handle.cancel()),
      resume: () => withRun(false, (handle) => handle.resume()),
      act: (action, request) => withRun(true, (handle) => handle.act(action, request)),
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
        const result = await this.#backend.run("output", invocationId);
        return result && { value: decodeResult(invocationId, result) as Output };
      },
      cancel: async () => this.#backend.run("cancel", invocationId),
      resume: async () => this.#backend.run("resume", invocationId),
      act: async (action, request) =>
        this.#backend.run("act", invocationId, parseCallAction(action, request)),
    };
  }

  /**
   * Returns the current state of an invocation, or undefined if it does not exist. The state may include changes that are not durable yet.
   *
   * @example engine.describe(invocationId)?.status; // "backing-off"
   */
  describe(invocationId: string): InvocationSummary | undefined {
    const engine = this.#backend.readable;
    const summary = describeInvocation(engine, invocationId);
    // The caller may be waiting for the status "suspended".
    if (summary?.status === "running") void engine.suspendHeldAttempts([invocationId]);
    return summary;
  }

  /**
   * Yields each invocation that matches the filter once, in no particular order. Invocations that start during the iteration are omitted.
   *
   * @example for await (const { id } of engine.list({ status: ["paused"] })) await engine.handle(id).resume();
   */
  list(filter: InvocationFilter = {}): AsyncIterable<InvocationSummary> {
    return eachInvocation(this.#backend, filter);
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
    return this.#backend.run("streamToken", toValidStreamName(name, options.scope), options);
  }

  /** Cancels the in-flight invocations that have written to a stream, or only the given one. Returns their number. */
  async cancelStream(name: string, options: CancelStreamOptions = {}): Promise<number> {
    warnOfUnknownOptions(options, CANCEL_STREAM_OPTION_KEYS, "cancelStream", this.#onWarning);
    const { scope, token, invocationId } = options;
    return this.#backend.run(
      "cancelStream",
      toValidStreamName(name, scope),
      typeof token === "function" ? String(await token()) : token,
      invocationId,
    );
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
    return this.#backend.run("emit", await prepareEvent({ ...options, event, payload }));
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
    return this.#backend.run("emitAll", await prepareEvents(events));
  }

  /**
   * Resolves an awakeable with a value. Returns false, and changes nothing, if the awakeable was already settled. If the
   * engine can determine that the value violates the awakeable's schema, throws `input-invalid` and leaves the awakeable
   * pending. Unlike the HTTP client, this also throws if the invocation is gone, or completed while the awakeable was pending.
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

  async #settleAwakeable(id: string, result: Result): Promise<boolean> {
    return this.#backend.run("settleAwakeable", id, result);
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
    return new LocalPromise(this.#backend, { ...run, name });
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
    await this.#backend.run("changeRules", toLimitRuleChanges(rules));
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
    await this.#backend.run("pauseCalls", requireLimitPattern(pattern), because, refuse);
  }

  /** Lifts a pause, and restores the rule that applied before it. */
  async resumeCalls(pattern: string): Promise<void> {
    await this.#backend.run("resumeCalls", requireLimitPattern(pattern));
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

  #submit(
    { service, handler, kind }: AnyHandlerRef,
    { key, input, options }: CallArguments,
    mode: ParsedCall["mode"],
  ): Submitted | Promise<Submitted> {
    return this.#backend.run("submit", {
      service,
      handler,
      kind,
      key,
      mode,
      idempotencyKey: readIdempotencyKeyOption(options.idempotencyKey, this.#onWarning),
      headers: toHeaderPairs(readHeadersOption(options.headers, this.#onWarning)),
      input: toPortableInput(input),
      url: String(options.url ?? ""),
      flow: readFlowOptions(options),
      delay: durationOptionToString(options.delay),
      queueing: parseQueueConfig(options),
    });
  }

  /** The check also keeps the operation from a leader of an earlier release. */
  async #recordFailureReceipt(id: string): Promise<void> {
    if (needsFailureReceipt(this.#backend.readable.tables, id))
      await this.#backend.run("recordFailureReceipt", id);
  }

  async #outcome(id: string): Promise<unknown> {
    this.#waiting++;
    try {
      return decodeResult(id, await this.#backend.run("result", id));
    } finally {
      this.#waiting--;
    }
  }
}

function decodeResult(id: string, result: Result): unknown {
  if (result.kind === "failure") throw new InvocationFailedError(id, result.failure);
  return result.kind === "value" ? decodeValue(result.value) : undefined;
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

/** Starts over if a replica replaces its engine, and skips the invocations that it has already yielded. */
async function* eachInvocation(
  backend: ClientBackend,
  filter: InvocationFilter,
): AsyncGenerator<InvocationSummary, void, undefined> {
  const yielded = backend.isReadable === undefined ? undefined : new Set<string>();
  let query = await backend.run("addWaitInfo", parseCallFilter(filter, ""));
  for (;;) {
    const engine = backend.readable;
    const isReplaced = (): boolean => backend.isReadable?.(engine) === false;
    const now = Math.max(engine.now(), engine.tables.meta.now);
    query = { ...query, createdBefore: Math.min(now + 1, query.createdBefore ?? Infinity) };
    try {
      for await (const matches of matchingCalls(engine, query)) {
        for (const { id } of matches) {
          // Check the filter again, because the caller may have changed the invocation since the search.
          const row = await rowIfMatching(engine, query, id);
          if (isReplaced()) break;
          const summary = row && describeInvocation(engine, id);
          if (summary === undefined || yielded?.has(id) === true) continue;
          yielded?.add(id);
          yield summary;
        }
      }
      if (!isReplaced()) return;
    } catch (error) {
      if (!isReplaced()) throw error;
    }
    await backend.run("catchUp");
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
function localSchedules(backend: ClientBackend, warn: (message: string) => void): Schedules {
  const read = async <Output extends object>(method: "get" | "list", ...args: unknown[]): Promise<Output> =>
    cloneJson((await backend.run("readSchedules", method, args)) as Output);
  const change = async <Output = ScheduleInfo>(
    method: keyof Schedules,
    ...args: unknown[]
  ): Promise<Output> => (await backend.run("changeSchedules", method, args)) as Output;
  const reported = (info: ScheduleInfo): ScheduleInfo => {
    for (const warning of info.warnings ?? []) warn(prefixScheduleWarning(info.name, warning));
    return cloneJson(info);
  };
  return {
    create: async (name, { service, handler }, options) =>
      reported(
        await change(
          "create",
          cloneJson({ ...toScheduleJson(options), name, service, handler }),
          encodeScheduleInput(options.input),
        ),
      ),
    get: (name) => read("get", name),
    list: (filter) => read("list", filter),
    update: async (name, changes) =>
      reported(
        await change("update", name, cloneJson(toScheduleJson(changes)), encodeScheduleInput(changes.input)),
      ),
    pause: async (name, reason) => cloneJson(await change("pause", name, { reason })),
    resume: async (name) => cloneJson(await change("resume", name, {})),
    run: (name, options) => change("run", name, options),
    backfill: async (name, request) => change("backfill", name, cloneJson(request)),
    delete: (name) => change("delete", name),
    purge: (name) => change("purge", name, {}),
  };
}

/** Copies a value through JSON, so that dates become strings and the application shares no object with the engine's tables. */
function cloneJson<Value extends object>(value: Value): Value {
  return JSON.parse(stringifyRequest(value)) as Value;
}
