/**
 * The interfaces of `ctx`, the first argument of every handler. Everything that waits returns a native promise, so `Promise.all`,
 * `race`, `any` and `allSettled` work, and have the same outcome on every replay.
 */
import type {
  AnyHandlerRef,
  HandlerArgsOf,
  Duration,
  EventRef,
  FlowControl,
  QueueOptions,
  HandlerRef,
  HandlerOutputOf,
} from "@holdfast/protocol";

import type { CheckDurable, CheckNotFunction, IfOmitted, OmittedResult } from "./durable-value.ts";
import type { TerminalError } from "./errors.ts";
import type { OutputOf, SchemaRecord, StandardSchema } from "./standard-schema.ts";
import type {
  EmitOptions,
  List,
  ListView,
  StreamOptions,
  StreamWriter,
  WaitForOptions,
} from "./stream-types.ts";

/** The context that every handler receives. Handlers of objects and workflows receive an extended context. */
export interface Context {
  /** Id of this invocation, e.g. "inv_1…". The same in every attempt. */
  readonly invocationId: string;
  /** The number of this attempt, starting at 1. It differs between attempts, so branch on it only inside a step. */
  readonly attempt: number;
  /** Key of the object or workflow; "" in a plain service. */
  readonly key: string;
  /** The headers that the caller sent, keyed by lowercase name. */
  readonly headers: ReadonlyMap<string, string>;
  /**
   * The exact bytes of the input as the caller sent them, before parsing and validation. If a codec encoded the input of a
   * JSON handler, these are the encoded bytes.
   */
  readonly rawInput: Uint8Array;
  /** The schedule that started this invocation, if any. `due` is the scheduled time of the run, even if the run started late. */
  readonly schedule: { readonly name: string; readonly due: Date } | undefined;
  /** The events that started this invocation, in the order of their payloads. Empty if the invocation was called. */
  readonly events: ReadonlyArray<{ readonly name: string; readonly key: string; readonly id: string }>;
  /** Idempotency key of this call, if the caller sent one. */
  readonly idempotencyKey: string | undefined;
  /**
   * Scope of this call, if the caller set one. It is not inherited: calls and sends made here have no scope unless you set one.
   */
  readonly scope: string | undefined;
  /** Limit key of this call, if the caller set one. */
  readonly limitKey: string | undefined;
  /**
   * Aborts when the attempt ends before the handler returns. This happens if the invocation is suspended, killed or paused,
   * if the attempt times out, or if the connection is lost. Cancelling the invocation does not abort this signal. Use
   * `cancelSignal` for that. If running steps continue for the next server, it aborts when they have ended.
   */
  readonly abortSignal: AbortSignal;
  /**
   * Aborts when the handler receives a cancellation, at the same point in every replay. Its `reason` is the CancelledError. Pass it
   * to libraries that catch the errors of `ctx` calls. The signal stays aborted, so do not pass it to cleanup code.
   *
   * @example await pRetry(() => ctx.run("charge", charge), { signal: ctx.cancelSignal });
   */
  readonly cancelSignal: AbortSignal;
  /** A replay-aware logger. It logs nothing while the handler replays the work of an earlier attempt. */
  readonly log: Log;
  /** A durable clock. The time is recorded, so a replay sees the same value. */
  readonly date: DurableDate;

  /**
   * Runs `step` and records its result. A replay returns the recorded result and does not run `step` again.
   *
   * @param name The step's name, such as "build image". It is shown to operators and compared on replay.
   * @param options The retry policy, timeout and undo function. Without `retry`, an error in `step` ends the attempt, and
   * the handler's `retry` determines when the next attempt starts.
   * @throws TerminalError if `step` throws one, if the retries are exhausted, or if the invocation is cancelled.
   * @example
   * const { image } = await ctx.run("build", ({ signal }) => build(revision, signal), { retry: { attempts: 5 } });
   */
  run<Output>(
    name: string,
    step: ((step: StepContext) => Output | Promise<Output>) & CheckDurable<Output>,
    options?: RunOptions<Output>,
  ): Promise<Output>;
  /**
   * Runs a step whose result cannot be stored, such as an HTTP response. The handler and the undo must ignore the result, because
   * reading it pauses the invocation.
   */
  run<Output>(
    name: string,
    step: ((step: StepContext) => Output | Promise<Output>) & CheckNotFunction<Output>,
    options?: IfOmitted<Output, RunOptions<OmittedResult<Output>>, RunOptions<Output>>,
  ): Promise<OmittedResult<Output>>;

  /**
   * Sleeps for any duration, from milliseconds to months. The sleep survives restarts, and a long one uses no memory.
   *
   * @param duration A number with its unit, e.g. "500ms", "30s", "3d".
   * @param name Shown to operators.
   * @example await ctx.sleep("7d", "trial period");
   */
  sleep(duration: Duration, name?: string): Promise<void>;

  /**
   * Sleeps until a point in time, or continues immediately if it has passed. A replay uses the originally recorded time.
   *
   * @param moment A Date, an ISO string with a time zone such as "2027-01-31T08:00:00Z", or epoch milliseconds.
   * @param name Shown to operators.
   * @example await ctx.sleepUntil(trial.endsAt, "end of the trial");
   */
  sleepUntil(moment: Date | string | number, name?: string): Promise<void>;

  /**
   * Calls another handler. The promise settles with its outcome.
   *
   * @param args The key (for objects and workflows), the input, and options.
   * @throws TerminalError with the other handler's failure.
   * @example const receipt = await ctx.call(payments.charge, { order, cents });
   * @example const total = await ctx.call(counter.add, "visits", 1);
   * @example const image = await ctx.call(builds.build, revision, { scope: tenant, limitKey: revision.app });
   */
  call<Ref extends AnyHandlerRef>(
    handler: Ref,
    ...args: [...HandlerArgsOf<Ref>, options?: UndoableCallOptions<HandlerOutputOf<Ref>>]
  ): CallPromise<HandlerOutputOf<Ref>>;

  /**
   * Submits a call to another handler without waiting for its outcome. The invocation starts immediately or after `delay`.
   * Resolves when the call is recorded.
   *
   * @param args The key (for objects and workflows), the input, and options.
   * @example await ctx.send(cleanup.remove, { app, revision }, { delay: "3d", id: `cleanup:${app}@${revision}` });
   */
  send<Ref extends AnyHandlerRef>(
    handler: Ref,
    ...args: [...HandlerArgsOf<Ref>, options?: SendOptions]
  ): Promise<SendHandle<HandlerOutputOf<Ref>>>;

  /**
   * Waits for the outcome of any invocation, identified by its id, its workflow key or its idempotency key.
   *
   * @throws TerminalError with the invocation's failure, or with code 404 if there is no such invocation.
   * @example const receipt = await ctx.attach({ handler: payments.charge, idempotencyKey: order.id });
   */
  attach<Output = unknown>(invocation: InvocationRef<Output>): Promise<Output>;
  /**
   * Returns the result of an invocation without waiting, or `undefined` if it has not completed. Throws if the invocation
   * failed.
   */
  output<Output = unknown>(
    invocation: InvocationRef<Output>,
  ): Promise<{ readonly value: Output } | undefined>;
  /** Cancels an invocation. Its operations throw a CancelledError, and its cleanup and undo steps run. */
  cancel(invocationId: string): void;
  /**
   * Runs `work` now, with a context that no cancellation interrupts. The invocation does not end before `work` has. Use it
   * in `catch` and `finally` blocks. Under the older rules (docs/reference/older-rules.md), it only calls `work`.
   *
   * @example try { await ctx.sleep("1h"); } finally { await ctx.cleanup((c) => c.run("release", release)); }
   */
  cleanup<Self extends Context, Output>(
    this: Self,
    work: (context: Self) => Output | PromiseLike<Output>,
  ): Promise<Output>;
  /**
   * Runs work that cannot be reversed. No cancellation interrupts the operations that `work` starts. If `work` succeeds, its own
   * steps and calls are not undone, and neither are those that had finished before it began. A cancellation that arrived meanwhile
   * is too late, unless it rejects or interrupts another operation. If `work` throws, the undos are kept. Not available under the
   * older rules.
   *
   * @throws CancelledError if the handler has already been cancelled. `work` is then not called, and the undos run.
   * @example await ctx.pointOfNoReturn((c) => c.run("ship", ship));
   */
  pointOfNoReturn<Self extends Context, Output>(
    this: Self,
    work: (context: Self) => Output | PromiseLike<Output>,
  ): Promise<Output>;
  /**
   * Ensures that the steps and calls that have started are not undone, however the invocation ends. Later ones are. If work
   * must follow, use `pointOfNoReturn` instead. Not available under the older rules.
   *
   * @throws CancelledError if the handler has been cancelled. The undos then still run.
   */
  discardUndos(): void;
  /**
   * Returns the result of the first step, call, sleep or wait to complete. The losers consume no signal or event. Unlike
   * in `Promise.race`, a `.then()` on an item only converts its result, and does not keep a losing wait active.
   *
   * @example const song = await ctx.race([ctx.signal("song"), ctx.signal("stop").then(() => undefined)]);
   */
  race<Items extends ReadonlyArray<{ readonly then: unknown }> | []>(
    items: Items,
    options?: RaceOptions,
  ): Promise<Awaited<Items[number]>>;

  /**
   * Creates a promise that can be settled once by any handler, program or HTTP client that has its id. With a schema, an
   * invalid value rejects the promise with a TerminalError. If the engine can detect that a value is invalid, it rejects the
   * sender's request instead, and the promise stays pending.
   *
   * @example
   * const approval = ctx.awakeable("approval", z.object({ by: z.string() }));
   * await ctx.run("ask", () => mail.ask(approval.id));
   * const { by } = await approval.promise;
   */
  awakeable<Value = unknown>(): Awakeable<Value>;
  /** The name is recorded, so a replay fails if named awakeables are swapped. */
  awakeable<Value = unknown>(name: string): Awakeable<Value>;
  awakeable<Schema extends StandardSchema>(name: string, schema: Schema): Awakeable<OutputOf<Schema>>;
  awakeable<Schema extends StandardSchema>(schema: Schema): Awakeable<OutputOf<Schema>>;
  /** Resolves an awakeable with a value. Only the first call to settle it has an effect. */
  resolveAwakeable(id: string, value?: unknown): void;
  /** Settles an awakeable with a failure: awaiting it throws a TerminalError whose message is `reason`. */
  rejectAwakeable(id: string, reason: string): void;

  /**
   * Waits for the next signal of this name. Each signal is received once, in the order of arrival. With `timeout`, the result is
   * `{ ok: true, value }` or `{ ok: false, reason }`.
   *
   * @example const reply = await ctx.signal<string>("reply", { timeout: "24h" });
   */
  signal<Schema extends StandardSchema>(
    name: string,
    options: { readonly schema: Schema; readonly timeout: Duration },
  ): Promise<Wait<OutputOf<Schema>>>;
  signal<Schema extends StandardSchema>(
    name: string,
    options: { readonly schema: Schema },
  ): Promise<OutputOf<Schema>>;
  signal<Value = unknown>(name: string, options: { readonly timeout: Duration }): Promise<Wait<Value>>;
  signal<Value = unknown>(name: string): Promise<Value>;
  /** Sends a signal to an in-flight invocation. If the invocation has completed, the signal is dropped. */
  sendSignal(invocationId: string, name: string, value?: unknown): void;

  /**
   * Sends an event. It starts every handler that subscribes to it, and wakes every invocation that is waiting for its key.
   *
   * @example ctx.emit(paid, { orderId, cents }, { id: charge.id });
   */
  emit<Input>(event: EventRef<Input, unknown>, payload: NoInfer<Input>, options?: EmitOptions): void;

  /**
   * Waits for the next event with this key. Events that arrived since the invocation was created count, and each is received
   * once, in order. With `timeout`, the result is `{ ok: true, value }` or `{ ok: false, reason }`.
   *
   * @example const payment = await ctx.waitFor(paid, order.id, { timeout: "3d" });
   */
  waitFor<Value>(
    event: EventRef<unknown, Value>,
    key: string,
    options: WaitForOptions & { readonly timeout: Duration },
  ): Promise<Wait<Value>>;
  waitFor<Value>(event: EventRef<unknown, Value>, key: string, options?: WaitForOptions): Promise<Value>;

  /**
   * Returns a writer for a stream. Each write is recorded once. Inside a step, use `step.stream` instead.
   *
   * @example ctx.stream(`deploy/${ctx.key}`).write({ status: "building" });
   */
  stream<Item = unknown>(name: string, options?: StreamOptions): StreamWriter<Item>;

  /** Like `random()`. The name is recorded, so a replay fails if named calls are swapped. */
  random(name: string): number;
  /** A random number in [0, 1), the same on every replay. */
  random(): number;
  /** Like `uuid()`. The name is recorded, so a replay fails if named calls are swapped. */
  uuid(name: string): string;
  /** A random UUID (version 4), the same on every replay. */
  uuid(): string;

  /**
   * Guards a code change inside a handler. Returns true for an invocation that reaches this point for the first time.
   * Returns false for an invocation that had already passed this point before the call was added. Within an invocation, the
   * result for a name never changes, even in a loop. `holdfast deployments since` reports when the call can be deleted.
   *
   * @example
   * if (ctx.since("charge-tax")) await ctx.run("charge tax", () => chargeTax(order));
   */
  since(name: string): boolean;
}

/**
 * The context of an object's `shared` handler. It runs concurrently with other handlers of the same key, so its state is
 * read-only.
 */
export interface SharedContext<State = OpenStateView> extends Context {
  readonly state: State;
}

/**
 * The context of an object's exclusive handler. No other exclusive handler runs for the same key at the same time, so the
 * handler can write state.
 */
export interface ObjectContext<State = OpenState> extends Context {
  readonly state: State;
}

/** The context of a workflow's main handler. */
export interface WorkflowContext<Promises = SchemaRecord, State = OpenState> extends Context {
  readonly state: State;
  /** Returns one of the promises that the workflow declares. Await it, or use its methods. */
  promise<Name extends keyof Promises & string>(name: Name): NamedPromiseOfSchema<Promises[Name]>;
}

/**
 * The context of a workflow's other handlers. They run concurrently with the main handler, and can read its state and settle
 * its promises.
 */
export interface WorkflowSharedContext<Promises = SchemaRecord, State = OpenStateView> extends Context {
  readonly state: State;
  promise<Name extends keyof Promises & string>(name: Name): NamedPromiseOfSchema<Promises[Name]>;
}

export type NamedPromiseOfSchema<Schema> =
  Schema extends StandardSchema<infer Input, infer Value> ? NamedPromise<Input, Value> : never;

/** Identifies an invocation by its id, the handle from `ctx.send`, its workflow key, or its idempotency key. */
export type InvocationRef<Output = unknown> =
  | string
  | SendHandle<Output>
  | {
      readonly workflow: HandlerRef<readonly unknown[], Output>;
      readonly key: string;
      /** Scope that the workflow was started in, if any. */
      readonly scope?: string;
    }
  | {
      readonly handler: HandlerRef<readonly unknown[], Output>;
      /** The key of the object. Omit it for a plain service. */
      readonly key?: string;
      readonly idempotencyKey: string;
      /** Scope of the call, if it had one. */
      readonly scope?: string;
    };

/** The argument of a step's function. */
export interface StepContext {
  /**
   * Aborts when the step times out, when the invocation is cancelled, and when the attempt ends. Pass it to the calls you make.
   */
  readonly signal: AbortSignal;
  /**
   * The execution number of this step, starting at 1. It increases with each retry under the step's own `retry` policy,
   * including retries in earlier attempts. Executions that ended their attempt or were interrupted by a crash are not
   * counted. Without `retry` it is always 1. Use `ctx.attempt` for the handler's attempt number.
   */
  readonly attempt: number;
  /**
   * A key that is the same in every execution of this step. Pass it to services that accept idempotency keys, so that they
   * do the work only once.
   */
  readonly idempotencyKey: string;
  /**
   * A number that increases with every execution of this step, of later steps, and of later calls for the same key. Store it
   * with the data that the step writes, and make the store reject the write if it already has a greater token. A late write
   * from an abandoned execution then has no effect, even if it comes from another process.
   *
   * @example
   * await sql`update domains set target = ${to}, fence = ${fencingToken}
   *   where name = ${name} and fence <= ${fencingToken}`;
   */
  readonly fencingToken: number;
  /**
   * Returns a writer for a stream. Readers receive the items while the step is running. If this execution fails or is
   * interrupted, its items are withdrawn.
   *
   * @example await ctx.run("build", async (step) => { for await (const line of build()) step.stream("log").write(line); });
   */
  readonly stream: <Item = unknown>(name: string, options?: StreamOptions) => StreamWriter<Item>;
}

/** Options of a step. */
export interface RunOptions<Output> {
  /**
   * Retries the step when its function throws. Without this option, an error ends the attempt, and the handler's `retry`
   * applies.
   */
  readonly retry?: RetryOptions;
  /**
   * The timeout of one execution. When it expires, the step's signal aborts and the execution fails. By default there is no
   * timeout.
   */
  readonly timeout?: Duration;
  /**
   * How long the function may keep running after its signal aborts. The step is neither undone nor executed again until the
   * function finishes. If an undo has to wait longer than this, the invocation pauses. Defaults to "10s", or "30s" with
   * `undo`.
   */
  readonly stopTimeout?: Duration;
  /**
   * A function that compensates for the step. When the invocation fails or is cancelled, the undo functions of all started
   * steps run in reverse order, each as its own step. The function receives the step's result, even if it arrived after the
   * step was aborted, or `undefined` if the outcome is unknown. A normal return means that no effect is left.
   * See `OutcomeUnknownError`.
   */
  readonly undo?: Undo<Output> | UndoOptions<Output>;
  /**
   * Whether `undo` runs if the step failed with an unknown outcome, for example after a network error. Defaults to the option of
   * the handler or the service, or else to true (false under the older rules).
   */
  readonly undoIfUnknown?: boolean;
  /** Declares that the step is safe to repeat, and neither reverses nor replaces another step. A restart can then run it again. */
  readonly repeatable?: boolean;
  /**
   * Records the start of the step before its function runs. After an interruption or an error that is not a TerminalError, the step
   * throws a TerminalError with the code "step-outcome-unknown" instead of running again.
   */
  readonly atMostOnce?: boolean;
  /** Validates the step's result. If a later release's schema rejects a recorded result, that release is incompatible. */
  readonly output?: StandardSchema<unknown, NoInfer<Output>>;
}

/** A function that compensates for a step. */
export type Undo<Output> = (result: NoInfer<Output> | undefined, step: UndoContext) => unknown;

/** The second argument of an undo function. Its `idempotencyKey` is that of the undo. */
export interface UndoContext extends StepContext {
  /** The idempotency key of the step being undone. Use it to find the step's effect if there is no result. */
  readonly stepKey: string;
}

/** An undo function with its own options. */
export interface UndoOptions<Output> extends Pick<RunOptions<Output>, "retry" | "timeout" | "stopTimeout"> {
  readonly run: Undo<Output>;
}

/** A retry policy with exponential backoff. */
export interface RetryOptions {
  /** The maximum number of executions, including the first. By default there is no limit. */
  readonly attempts?: number;
  /** The delay before the first retry. Defaults to "100ms". */
  readonly initial?: Duration;
  /** The factor by which the delay grows after each retry. Defaults to 2. */
  readonly factor?: number;
  /** The maximum delay. Defaults to "60s". */
  readonly max?: Duration;
}

/** Options of every call that a handler makes. */
export interface CallOptions extends FlowControl, QueueOptions {
  /** Calls with the same handler, key and idempotency key share one invocation, so later calls get the outcome of the first. */
  readonly idempotencyKey?: string;
  readonly headers?: Readonly<Record<string, string>>;
}

/** Options of `ctx.call`. */
export interface UndoableCallOptions<Output> extends CallOptions {
  /**
   * Names the call that reverses this one. It is made if the callee succeeds, and this invocation fails or is cancelled.
   * The callee's steps need their own undos. Neither call can have an `idempotencyKey`.
   *
   * @example await ctx.call(payments.charge, order, { undo: (receipt, call) => call(payments.refund, receipt) });
   */
  readonly undo?: CallUndo<Output>;
}

/** Returns the compensating call for a result. `call` takes the arguments of `ctx.call`. The function runs again on replay. */
export type CallUndo<Output> = (
  result: Output,
  call: <Ref extends AnyHandlerRef>(
    handler: Ref,
    ...args: [...HandlerArgsOf<Ref>, options?: Omit<CallOptions, "idempotencyKey">]
  ) => CompensatingCall,
) => CompensatingCall;

/** The description of a call that has not been made. */
export interface CompensatingCall {
  readonly "~compensatingCall": true;
}

/** Options of `ctx.send`. */
export interface SendOptions extends FlowControl, QueueOptions {
  /** Delays the start by this long. By default the invocation starts immediately. */
  readonly delay?: Duration;
  /** The idempotency key. Sends with the same handler, key and id share one invocation, which uses the input of the first. */
  readonly id?: string;
  readonly headers?: Readonly<Record<string, string>>;
}

/** A promise for the outcome of a call. It also provides the callee's invocation id, which you can use to cancel the call. */
export interface CallPromise<Output> extends Promise<Output> {
  readonly invocationId: Promise<string>;
}

/** An invocation that this handler started with `ctx.send`. */
export interface SendHandle<Output = unknown> {
  readonly invocationId: string;
  /** Cancels the invocation. If it has not started yet, it never will. */
  cancel(): void;
  /** Moves a delayed start to `delay` from now. Resolves with false if the invocation has already started. */
  reschedule(delay: Duration): Promise<boolean>;
  /** Carries the output type. It is never present at run time. */
  readonly "~output"?: Output | undefined;
}

/** A promise that can be settled externally through its id. */
export interface Awakeable<Value> {
  /** The id with which to settle the promise, such as "sign_1…". */
  readonly id: string;
  readonly promise: Promise<Value>;
}

/** The result of a wait with a timeout. A timeout is returned as a value, not thrown. */
export type Wait<Value> =
  | { readonly ok: true; readonly value: Value }
  | { readonly ok: false; readonly reason: "timeout"; readonly error?: undefined }
  | { readonly ok: false; readonly reason: "rejected"; readonly error: TerminalError };

/** The current state of a promise: its value, its failure, or "pending". */
export type Peek<Value> =
  | { readonly ok: true; readonly value: Value }
  | { readonly ok: false; readonly reason: "pending"; readonly error?: undefined }
  | { readonly ok: false; readonly reason: "rejected"; readonly error: TerminalError };

/**
 * The result of settling a promise. `first` is true if this call settled it. `outcome` is the promise's current state, which
 * comes from an earlier call if `first` is false.
 */
export interface Settled<Value> {
  readonly first: boolean;
  readonly outcome: Peek<Value>;
}

/** A durable promise of a workflow. Awaiting it returns the value, or throws a TerminalError if it was rejected. */
export interface NamedPromise<Input, Value> extends PromiseLike<Value> {
  /**
   * Waits for the promise, for at most `timeout`. A timeout or a rejection is returned as a value. A cancellation still
   * throws.
   */
  get(options?: { readonly timeout?: Duration }): Promise<Wait<Value>>;
  /** Returns the current state of the promise, without waiting. */
  peek(): Promise<Peek<Value>>;
  /** Resolves the promise with a value, unless it is already settled. */
  resolve(value: Input): Promise<Settled<Value>>;
  /** Rejects the promise, unless it is already settled. */
  reject(reason: string): Promise<Settled<Value>>;
}

/** The untyped state of one key, which accepts any names and any storable values. */
export interface OpenState extends OpenStateView {
  /** Returns the append-only list with this name. A read of a list does not copy its items into the journal. */
  list<Item = unknown>(name: string): List<Item>;
  set(key: string, value: unknown): void;
  clear(key: string): void;
  clearAll(): void;
}

export interface OpenStateView {
  list<Item = unknown>(name: string): ListView<Item>;
  get<Value = unknown>(key: string): Promise<Value | undefined>;
  keys(): Promise<readonly string[]>;
}

/** State of one key, with the types that its definition declares. */
export interface TypedState<Schemas extends SchemaRecord> extends TypedStateView<Schemas> {
  /** Returns the append-only list with this name. A read of a list does not copy its items into the journal. */
  list<Item = unknown>(name: string): List<Item>;
  set<Key extends keyof Schemas & string>(key: Key, value: OutputOf<Schemas[Key]>): void;
  clear(key: keyof Schemas & string): void;
  clearAll(): void;
}

export interface TypedStateView<Schemas extends SchemaRecord> {
  list<Item = unknown>(name: string): ListView<Item>;
  get<Key extends keyof Schemas & string>(key: Key): Promise<OutputOf<Schemas[Key]> | undefined>;
  keys(): Promise<readonly string[]>;
}

/** The state of an object: typed if its definition declares types, and untyped otherwise. */
export type ObjectState<Schemas extends SchemaRecord> = string extends keyof Schemas
  ? OpenState
  : TypedState<Schemas>;
export type ReadonlyStateApi<Schemas extends SchemaRecord> = string extends keyof Schemas
  ? OpenStateView
  : TypedStateView<Schemas>;

/** Log of a handler. Entries carry the invocation's id, service, handler, key and attempt. */
export interface Log {
  debug(message: string, fields?: LogFields): void;
  info(message: string, fields?: LogFields): void;
  warn(message: string, fields?: LogFields): void;
  error(message: string, fields?: LogFields): void;
}

export type LogFields = Readonly<Record<string, unknown>>;

export interface DurableDate {
  /** Milliseconds since the Unix epoch, recorded as a step so that a replay sees the same time. */
  now(): Promise<number>;
}

/** Options for `ctx.race`. */
export interface RaceOptions {
  /** If true, losing steps are aborted and losing calls are cancelled. By default, they continue. */
  readonly cancelLosers?: boolean;
}
