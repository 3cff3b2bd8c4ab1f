/** Defines handlers with options such as schemas, retries and timeouts. A handler without options is a plain function. */
import type { EventRef, HandlerRef, ScheduleOptions } from "@holdfast/protocol";

import type { StandardSchema } from "../standard-schema.ts";
import type { BatchOptions } from "./event.ts";
import type { ExecutionOptions } from "./execution-options.ts";
import type { WebhookOptions } from "./webhook-options.ts";

/** The argument list for the input. The argument is optional if `undefined` is a valid input. */
export type HandlerInputArgs<Input> = undefined extends Input ? [input?: Input] : [input: Input];

/** One reference for each handler. `Key` is `[key: string]` for objects and workflows, and `[]` otherwise. */
export type References<Handlers, Key extends readonly unknown[]> = {
  readonly [Name in keyof Handlers]: Handlers[Name] extends {
    readonly "~call"?: { readonly input: infer Input; readonly output: infer Output };
  }
    ? HandlerRef<[...Key, ...HandlerInputArgs<Input>], Output>
    : Handlers[Name] extends (context: never, ...input: infer Args) => infer Output
      ? HandlerRef<[...Key, ...InputSlot<Args>], Awaited<Output>>
      : never;
};

/** The input precedes the options, so a handler without input still needs a placeholder argument. */
type InputSlot<Args extends readonly unknown[]> = Args extends readonly [] ? [input?: undefined] : Args;

/**
 * The options of a handler.
 *
 * `CallerInput` is the type that callers pass, and `Input` is the type that the schema produces for the handler. Likewise,
 * `Output` is the type that the handler returns, and `CallerOutput` is the type that callers receive.
 */
export interface HandlerSpec<CallerInput, Input, Output, CallerOutput>
  extends ExecutionOptions, WebhookOptions {
  /** The input schema, checked before the handler runs. An invalid input fails the call with code 400. See also `raw`. */
  readonly input?: StandardSchema<CallerInput, Input>;
  /** The result schema, checked when the handler returns. An invalid result pauses the invocation. */
  readonly output?: StandardSchema<Output, CallerOutput>;
  /**
   * Selects the input fields that operators can use to find, count and repair invocations. Tags are never encrypted, and
   * they are visible to everyone who can view invocations. A tag that is copied directly from a field is available while the
   * call is still waiting to start. A computed tag is available from the first attempt. If the function throws, the call
   * still proceeds.
   *
   * @example
   * handler({ input: Order, tags: (order) => ({ customer: order.customer }) }, async (ctx, order) => { … })
   */
  readonly tags?: (
    input: Input,
  ) => Readonly<Record<string, string | number | boolean | bigint | Date | null | undefined>>;
  /**
   * Calls the handler on this schedule. The schedule stays active as long as the most recently deployed code declares it.
   *
   * @example schedule: { cron: "0 2 * * *", zone: "Europe/Berlin" }
   */
  readonly schedule?:
    | HandlerSchedule<NoInfer<CallerInput>>
    | ReadonlyArray<HandlerSchedule<NoInfer<CallerInput>>>;
  /**
   * Starts the handler for every event of this kind. The input is the event's payload. An object or a workflow uses the
   * event's key as its key.
   *
   * @example handler({ on: paid }, (ctx, payment) => ctx.run("receipt", () => sendReceipt(payment)))
   */
  readonly on?: EventRef<unknown, Input> | ReadonlyArray<EventRef<unknown, Input>>;
  /**
   * An event of this kind cancels the handler's earlier invocations that have the event's key. An invocation's key is its
   * object or workflow key, or else the key of its starting event, or else its `group`.
   *
   * @example handler({ on: syncRequested, cancelOn: uninstalled }, syncPage)
   */
  readonly cancelOn?: EventRef | readonly EventRef[];
}

/** The payload of an event. For a union of events, the union of their payloads. */
type PayloadOf<On extends EventRef> = NonNullable<On["~types"]>["value"];

/** The options of a handler whose input is an array of event payloads. */
export interface BatchHandlerSpec<On extends EventRef> extends ExecutionOptions {
  readonly on: On | readonly On[];
  /** An event of this kind discards the waiting events with its key, and cancels the batches that have only that key. */
  readonly cancelOn?: EventRef | readonly EventRef[];
  /**
   * Collects events into one invocation. An object has a separate batch for each key.
   *
   * @example handler({ on: viewed, batch: { size: 100, within: "5s" } }, (ctx, views) => ctx.run("insert", () => insert(views)))
   */
  readonly batch: BatchOptions;
}

/**
 * A handler's schedule, shown to operators as "service/handler". If a handler has several, each needs a `name` and is shown
 * as "service/handler/name".
 */
export type HandlerSchedule<Input = unknown> = ScheduleOptions<Input> & {
  readonly name?: string;
  /** The full former name, such as "reports/send/eu". The schedule keeps its history, its pause and its overrides. */
  readonly renamedFrom?: string | readonly string[];
};

/** A function that can be used as a handler, parameterized by the context it requires. */
// oxlint-disable-next-line typescript/no-explicit-any -- a narrower type would reject handlers or lose their input types
export type HandlerFunction<Context> = (context: Context, input: any) => unknown;

/** A handler that a service definition accepts. */
export interface AnyHandler<in Context> {
  readonly run: (context: Context, input: never) => unknown;
  readonly spec: ExecutionOptions;
}

/** A shared handler that an object definition accepts. */
export interface AnySharedHandler<in Context> {
  readonly runShared: (context: Context, input: never) => unknown;
  readonly spec: ExecutionOptions;
}

/** The return type of `handler`. */
export interface Handler<in Context, Input, Output> extends AnyHandler<Context> {
  /** Carries type information only. Not present at runtime. */
  readonly "~call"?: { readonly input: Input; readonly output: Output };
}

/** The return type of `shared`. */
export interface SharedHandler<in Context, Input, Output> extends AnySharedHandler<Context> {
  /** Carries type information only. Not present at runtime. */
  readonly "~call"?: { readonly input: Input; readonly output: Output };
}

/** Defines a handler that takes events in batches. */
export function handler<Context, On extends EventRef, Output = void>(
  spec: BatchHandlerSpec<On>,
  run: (context: Context, payloads: Array<PayloadOf<On>>) => Output | Promise<Output>,
): Handler<Context, Array<PayloadOf<On>>, Output>;
/** Defines a handler that subscribes to several events. Its input is the union of their payloads. */
export function handler<Context, On extends EventRef, Output = void, CallerOutput = Output>(
  spec: Omit<HandlerSpec<PayloadOf<On>, PayloadOf<On>, Output, CallerOutput>, "on" | "input"> & {
    readonly on: readonly On[];
    readonly input?: undefined;
  },
  run: (context: Context, payload: PayloadOf<On>) => Output | Promise<Output>,
): Handler<Context, PayloadOf<On>, CallerOutput>;
/**
 * Defines a handler with options. A handler without options can be a plain async function.
 *
 * @param spec Schemas, retries, timeouts and retention. Unset options fall back to the service's options, then to the
 * server's settings.
 * @example
 * service("mail", {
 *   send: handler({ input: Mail, retry: { attempts: 10 } }, (ctx, mail) => ctx.run("send", () => smtp.send(mail))),
 * });
 */
export function handler<
  Context,
  Input = undefined,
  Output = void,
  CallerInput = Input,
  CallerOutput = Output,
>(
  spec: HandlerSpec<CallerInput, Input, Output, CallerOutput>,
  run: (context: Context, input: Input) => Output | Promise<Output>,
): Handler<Context, CallerInput, CallerOutput>;
export function handler(spec: ExecutionOptions, run: AnyHandler<never>["run"]): AnyHandler<never> {
  const [options, called] = normalizeArgs(spec, run);
  return { spec: options, run: called };
}

/**
 * Defines a shared handler of an object. It runs concurrently with other handlers for the same key, and it can read state
 * but not write it.
 *
 * @param spec The handler's options, or `{}` for none.
 * @example
 * object("counter", {
 *   add: async (ctx, amount: number) => { … },
 *   read: shared({}, (ctx) => ctx.state.get<number>("count")),
 * });
 */
export function shared<Context, Input = undefined, Output = void, CallerInput = Input, CallerOutput = Output>(
  spec: HandlerSpec<CallerInput, Input, Output, CallerOutput>,
  run: (context: Context, input: Input) => Output | Promise<Output>,
): SharedHandler<Context, CallerInput, CallerOutput> {
  const [options, called] = normalizeArgs(spec, run);
  return { spec: options, runShared: called };
}

/** Normalizes the arguments, because JavaScript callers may omit the options or pass them last. */
function normalizeArgs<Spec extends object, Run>(spec: Spec, run: Run): readonly [spec: Spec, run: Run] {
  return typeof spec === "function" ? [(run ?? {}) as Spec, spec as unknown as Run] : [spec, run];
}
