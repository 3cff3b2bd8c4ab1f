/**
 * The interfaces of `ctx`, the first argument of every handler. Everything that waits returns a native promise, so `Promise.all`,
 * `race`, `any` and `allSettled` work, and have the same outcome on every replay.
 */
import type {
  AnyHandlerRef,
  ArgsOf,
  Duration,
  FlowControl,
  QueueOptions,
  HandlerRef,
  OutputOfRef,
} from "@holdfast/protocol";

import type { CheckDurable } from "./durable.ts";
import type { TerminalError } from "./errors.ts";
import type { OutputOf, SchemaRecord, StandardSchema } from "./standard-schema.ts";

/** The context of every handler. Handlers of plain services have exactly this one; those of objects and workflows have more. */
export interface Context {
  /** Id of this invocation, e.g. "inv_1…". The same in every attempt. */
  readonly invocationId: string;
  /** Number of this attempt, from 1. It differs between attempts, so branch on it only inside a step. */
  readonly attempt: number;
  /** Key of the object or workflow; "" in a plain service. */
  readonly key: string;
  /** Headers that the caller sent, by name in lower case. */
  readonly headers: ReadonlyMap<string, string>;
  /** If a schedule has started this invocation: its name, and the time that the run is for, however late it began. */
  readonly schedule: { readonly name: string; readonly due: Date } | undefined;
  /** Idempotency key of this call, if the caller sent one. */
  readonly idempotencyKey: string | undefined;
  /**
   * Scope of this call, if the caller set one. It is not inherited: calls and sends made here have no scope unless you set one.
   */
  readonly scope: string | undefined;
  /** Limit key of this call, if the caller set one. */
  readonly limitKey: string | undefined;
  /**
   * Aborts when the attempt ends before the handler returns: it was suspended, killed, paused or timed out, or the connection was
   * lost. Cancelling the invocation does not abort it: see `cancelSignal`.
   */
  readonly abortSignal: AbortSignal;
  /**
   * Aborts when the handler receives a cancellation, at the same point in every replay. Its `reason` is the CancelledError. Pass it
   * to libraries that catch the errors of `ctx` calls. The signal stays aborted, so do not pass it to cleanup code.
   *
   * @example await pRetry(() => ctx.run("charge", charge), { signal: ctx.cancelSignal });
   */
  readonly cancelSignal: AbortSignal;
  /** Writes to the log, once: nothing is logged while the handler repeats what an earlier attempt did. */
  readonly log: Log;
  /** The time, recorded, so that a replay sees the same one. */
  readonly date: DurableDate;

  /**
   * Runs `step` and records its result. A replay returns the recorded result and does not run `step` again.
   *
   * @param name Shown to operators and compared on replay, e.g. "build image".
   * @param options Retries, a time limit, an undo. Without `retry`, an error in `step` ends the attempt, and the `retry`
   *   of the handler decides when the next one begins.
   * @throws TerminalError when `step` threw one, when `retry` is used up, or when the invocation is cancelled.
   * @example const { image } = await ctx.run("build", ({ signal }) => build(revision, signal), { retry: { attempts: 5 } });
   */
  run<Output>(
    name: string,
    step: ((step: StepContext) => Output | Promise<Output>) & CheckDurable<Output>,
    options?: RunOptions<Output>,
  ): Promise<Output>;

  /**
   * Waits, for milliseconds or months. The wait survives restarts, and a long one uses no memory.
   *
   * @param duration A number with its unit, e.g. "500ms", "30s", "3d".
   * @param name Shown to operators.
   * @example await ctx.sleep("7d", "trial period");
   */
  sleep(duration: Duration, name?: string): Promise<void>;

  /**
   * Waits until a point in time. Continues at once if that has passed. A replay uses the time that was recorded first.
   *
   * @param moment A Date, an ISO text with its time zone, e.g. "2027-01-31T08:00:00Z", or milliseconds since 1970.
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
    ...args: [...ArgsOf<Ref>, options?: CallOptions]
  ): CallPromise<OutputOfRef<Ref>>;

  /**
   * Calls another handler without waiting for its outcome, now or after `delay`. Resolves when the call is recorded.
   *
   * @param args The key (for objects and workflows), the input, and options.
   * @example await ctx.send(cleanup.remove, { app, revision }, { delay: "3d", id: `cleanup:${app}@${revision}` });
   */
  send<Ref extends AnyHandlerRef>(
    handler: Ref,
    ...args: [...ArgsOf<Ref>, options?: SendOptions]
  ): Promise<SendHandle<OutputOfRef<Ref>>>;

  /**
   * Waits for the outcome of any invocation, by its id or by what it was called with.
   *
   * @throws TerminalError with the invocation's failure, or with code 404 when there is no such invocation.
   * @example const receipt = await ctx.attach({ handler: payments.charge, idempotencyKey: order.id });
   */
  attach<Output = unknown>(invocation: InvocationRef<Output>): Promise<Output>;
  /** Result of an invocation if it has ended, without waiting: `undefined` while it has not. Throws its failure. */
  output<Output = unknown>(
    invocation: InvocationRef<Output>,
  ): Promise<{ readonly value: Output } | undefined>;
  /** Cancels an invocation: its next wait throws a CancelledError, so that it can clean up before it ends. */
  cancel(invocationId: string): void;

  /**
   * A promise that is settled once, by anyone who has its id: a handler, a program, or an HTTP client. With a schema, a value
   * that does not fit throws a TerminalError, unless the engine can tell and refuses it to its sender.
   *
   * @example
   * const approval = ctx.awakeable(z.object({ by: z.string() }));
   * await ctx.run("ask", () => mail.ask(approval.id));
   * const { by } = await approval.promise;
   */
  awakeable<Value = unknown>(): Awakeable<Value>;
  awakeable<Schema extends StandardSchema>(schema: Schema): Awakeable<OutputOf<Schema>>;
  /** Settles an awakeable with a value. The first to settle it wins. */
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
  /** Sends a signal to an invocation that has not ended. If it has, the signal is lost. */
  sendSignal(invocationId: string, name: string, value?: unknown): void;

  /** A random number in [0, 1), the same on every replay. */
  random(): number;
  /** A random UUID (version 4), the same on every replay. */
  uuid(): string;

  /**
   * Guards a change inside a handler. True for an invocation that comes here for the first time, false for one that was past this place
   * before the code had the call. The first answer for a name stays, also in a loop. `holdfast deployments since` tells when the call
   * can be deleted.
   *
   * @example
   * if (ctx.since("charge-tax")) await ctx.run("charge tax", () => chargeTax(order));
   */
  since(name: string): boolean;
}

/** What a `shared` handler of an object can use. It runs beside other handlers of the same key, so it only reads state. */
export interface SharedContext<State = OpenStateView> extends Context {
  readonly state: State;
}

/** What an exclusive handler of an object can use. No other exclusive handler runs for its key, so it may write state. */
export interface ObjectContext<State = OpenState> extends Context {
  readonly state: State;
}

/** What the main handler of a workflow can use. */
export interface WorkflowContext<Promises = SchemaRecord, State = OpenState> extends Context {
  readonly state: State;
  /** One of the promises that the workflow declares. Await it, or use its methods. */
  promise<Name extends keyof Promises & string>(name: Name): PromiseOf<Promises[Name]>;
}

/** What the other handlers of a workflow can use. They run beside the main handler, read its state and settle its promises. */
export interface WorkflowSharedContext<Promises = SchemaRecord, State = OpenStateView> extends Context {
  readonly state: State;
  promise<Name extends keyof Promises & string>(name: Name): PromiseOf<Promises[Name]>;
}

export type PromiseOf<Schema> =
  Schema extends StandardSchema<infer Input, infer Value> ? NamedPromise<Input, Value> : never;

/** An invocation: its id, what `ctx.send` returned, or what it was called with. */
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
      /** Key of the object; left out for a service. */
      readonly key?: string;
      readonly idempotencyKey: string;
      /** Scope of the call, if it had one. */
      readonly scope?: string;
    };

/** What the function of a step gets. */
export interface StepContext {
  /**
   * Aborts when the step times out, when the invocation is cancelled, and when the attempt ends. Pass it to the calls you make.
   */
  readonly signal: AbortSignal;
  /**
   * Number of this execution of the step, from 1. Executions that failed and were repeated by the step's own `retry` count, those
   * of earlier attempts included. Executions that ended their attempt or were cut off by a crash do not: without `retry` this is
   * always 1, and `ctx.attempt` counts the attempts.
   */
  readonly attempt: number;
  /** The same in every execution of this step. Pass it to services that accept such a key, so that they do the work once. */
  readonly idempotencyKey: string;
  /**
   * Greater in every execution: of this step, of later steps, and of later calls for the same key. Store it with what the step
   * writes, and let the store refuse the write if it has a greater one. An abandoned execution that writes late, also from
   * another process, then changes nothing.
   *
   * @example await sql`update domains set target = ${to}, fence = ${fencingToken} where name = ${name} and fence <= ${fencingToken}`;
   */
  readonly fencingToken: number;
}

/** Options of a step. */
export interface RunOptions<Output> {
  /** Repeat the step when its function throws. Without it, an error ends the attempt, and the handler's own `retry` decides. */
  readonly retry?: RetryOptions;
  /** Longest time for one execution. Then its signal aborts, and the execution has failed. Default: no limit. */
  readonly timeout?: Duration;
  /**
   * How long the function may go on after its signal aborted. Until it ends, the step is neither undone nor executed again. An
   * undo that waits longer than this pauses the invocation. Default "10s", with `undo` "30s".
   */
  readonly stopTimeout?: Duration;
  /**
   * Takes the step back. When the invocation fails or is cancelled, the undo functions of all started steps run as steps of their
   * own, last step first. The function gets the step's result, or `undefined` if the step was interrupted.
   */
  readonly undo?: Undo<Output> | UndoOptions<Output>;
}

/** Function that takes a step back. */
export type Undo<Output> = (result: NoInfer<Output> | undefined, step: StepContext) => unknown;

/** An undo function with options of its own. */
export interface UndoOptions<Output> extends Pick<RunOptions<Output>, "retry" | "timeout" | "stopTimeout"> {
  readonly run: Undo<Output>;
}

/** When to repeat what failed, and when to give up. */
export interface RetryOptions {
  /** Number of executions, the first included. Default: no limit. */
  readonly attempts?: number;
  /** Wait before the second execution. Default "100ms". */
  readonly initial?: Duration;
  /** Factor by which the wait grows each time. Default 2. */
  readonly factor?: number;
  /** Longest wait. Default "60s". */
  readonly max?: Duration;
}

/** Options of `ctx.call`. */
export interface CallOptions extends FlowControl, QueueOptions {
  /**
   * Calls of the same handler and key with the same idempotency key are one invocation: the later ones get the outcome of the
   * first.
   */
  readonly idempotencyKey?: string;
  readonly headers?: Readonly<Record<string, string>>;
}

/** Options of `ctx.send`. */
export interface SendOptions extends FlowControl, QueueOptions {
  /** Start after this time. Default: at once. */
  readonly delay?: Duration;
  /** Idempotency key: sends to the same handler and key with the same id are one invocation. The input of the first counts. */
  readonly id?: string;
  readonly headers?: Readonly<Record<string, string>>;
}

/** The outcome of a call, and the id of the invocation that was called, e.g. to cancel it. */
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
  /** Types only. */
  readonly "~output"?: Output | undefined;
}

/** A promise that is settled by its id. */
export interface Awakeable<Value> {
  /** Id that settles the promise, e.g. "sign_1…". */
  readonly id: string;
  readonly promise: Promise<Value>;
}

/** Result of a wait with a time limit. A timeout is a value, not an exception. */
export type Wait<Value> =
  | { readonly ok: true; readonly value: Value }
  | { readonly ok: false; readonly reason: "timeout"; readonly error?: undefined }
  | { readonly ok: false; readonly reason: "rejected"; readonly error: TerminalError };

/** State of a promise now: its value, its failure, or "pending". */
export type Peek<Value> =
  | { readonly ok: true; readonly value: Value }
  | { readonly ok: false; readonly reason: "pending"; readonly error?: undefined }
  | { readonly ok: false; readonly reason: "rejected"; readonly error: TerminalError };

/**
 * Result of settling a promise. `first`: this call settled it. `outcome`: what the promise holds now, which is what an earlier
 * call gave it if `first` is false.
 */
export interface Settled<Value> {
  readonly first: boolean;
  readonly outcome: Peek<Value>;
}

/** A durable promise of a workflow. Awaiting it gives the value, or throws TerminalError when it was rejected. */
export interface NamedPromise<Input, Value> extends PromiseLike<Value> {
  /** Waits for the promise, for `timeout` at most. Running out of time and a rejection are values; a cancel still throws. */
  get(options?: { readonly timeout?: Duration }): Promise<Wait<Value>>;
  /** State of the promise now, without waiting. */
  peek(): Promise<Peek<Value>>;
  /** Settles the promise with a value, if nothing has settled it before. */
  resolve(value: Input): Promise<Settled<Value>>;
  /** Settles the promise with a failure, if nothing has settled it before. */
  reject(reason: string): Promise<Settled<Value>>;
}

/** State of one key, with any names and any values that can be stored. */
export interface OpenState extends OpenStateView {
  set(key: string, value: unknown): void;
  clear(key: string): void;
  clearAll(): void;
}

export interface OpenStateView {
  get<Value = unknown>(key: string): Promise<Value | undefined>;
  keys(): Promise<readonly string[]>;
}

/** State of one key, with the types that its definition declares. */
export interface TypedState<Schemas extends SchemaRecord> extends TypedStateView<Schemas> {
  set<Key extends keyof Schemas & string>(key: Key, value: OutputOf<Schemas[Key]>): void;
  clear(key: keyof Schemas & string): void;
  clearAll(): void;
}

export interface TypedStateView<Schemas extends SchemaRecord> {
  get<Key extends keyof Schemas & string>(key: Key): Promise<OutputOf<Schemas[Key]> | undefined>;
  keys(): Promise<readonly string[]>;
}

/** State of an object: typed where its definition declares types, open where it does not. */
export type StateOf<Schemas extends SchemaRecord> = string extends keyof Schemas
  ? OpenState
  : TypedState<Schemas>;
export type StateViewOf<Schemas extends SchemaRecord> = string extends keyof Schemas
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
