/** Handlers with options: schemas, retries, time limits. A handler without options is a plain function. */
import type { ScheduleOptions } from "@holdfast/protocol";

import type { StandardSchema } from "../standard-schema.ts";
import type { ExecutionOptions } from "./options.ts";

/**
 * Options of one handler.
 *
 * `CallerInput` is what callers pass, `Input` what the schema makes of it for the handler; likewise for the output.
 */
export interface HandlerSpec<CallerInput, Input, Output, CallerOutput> extends ExecutionOptions {
  /** Schema of the input, checked before the handler runs. An input that does not fit fails the call with code 400. */
  readonly input?: StandardSchema<CallerInput, Input>;
  /** Schema of the result, checked when the handler returns. A result that does not fit pauses the invocation. */
  readonly output?: StandardSchema<Output, CallerOutput>;
  /**
   * Names the fields of the input by which operators find, count and repair invocations. Tags are never encrypted, and everybody who may
   * look at invocations sees them. A field that is only picked is there while the call still waits; one that is computed, from the first
   * attempt on. If the function throws, the call goes on.
   *
   * @example
   * handler({ input: Order, tags: (order) => ({ customer: order.customer }) }, async (ctx, order) => { … })
   */
  readonly tags?: (
    input: Input,
  ) => Readonly<Record<string, string | number | boolean | bigint | Date | null | undefined>>;
  /**
   * Calls the handler at these times, for as long as the newest code says so.
   *
   * @example schedule: { cron: "0 2 * * *", zone: "Europe/Berlin" }
   */
  readonly schedule?:
    | HandlerSchedule<NoInfer<CallerInput>>
    | ReadonlyArray<HandlerSchedule<NoInfer<CallerInput>>>;
}

/** Operators know it as "service/handler". Several of one handler need a `name`, and are "service/handler/name". */
export type HandlerSchedule<Input = unknown> = ScheduleOptions<Input> & { readonly name?: string };

/** A function that can be a handler, by the context it needs. */
// oxlint-disable-next-line typescript/no-explicit-any -- anything narrower would refuse functions or lose their inputs
export type HandlerFunction<Context> = (context: Context, input: any) => unknown;

/** What the definition of a service accepts as a handler. */
export interface AnyHandler<in Context> {
  readonly run: (context: Context, input: never) => unknown;
  readonly spec: ExecutionOptions;
}

/** What the definition of an object accepts as a shared handler. */
export interface AnySharedHandler<in Context> {
  readonly runShared: (context: Context, input: never) => unknown;
  readonly spec: ExecutionOptions;
}

/** Made by `handler`. */
export interface Handler<in Context, Input, Output> extends AnyHandler<Context> {
  /** Types only. */
  readonly "~call"?: { readonly input: Input; readonly output: Output };
}

/** Made by `shared`. */
export interface SharedHandler<in Context, Input, Output> extends AnySharedHandler<Context> {
  /** Types only. */
  readonly "~call"?: { readonly input: Input; readonly output: Output };
}

/**
 * Gives a handler options. A handler without any is a plain async function.
 *
 * @param spec Schemas, retries, time limits, retention. Defaults are the service's, then the server's.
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
): Handler<Context, CallerInput, CallerOutput> {
  const [options, called] = inOrder(spec, run);
  return { spec: options, run: called };
}

/**
 * Makes a handler of an object shared: it runs beside other handlers of the same key, and reads state without writing it.
 *
 * @param spec Options of the handler; `{}` for none.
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
  const [options, called] = inOrder(spec, run);
  return { spec: options, runShared: called };
}

/** JavaScript programs may leave the options out, or pass them last. */
function inOrder<Spec extends object, Run>(spec: Spec, run: Run): readonly [spec: Spec, run: Run] {
  return typeof spec === "function" ? [(run ?? {}) as Spec, spec as unknown as Run] : [spec, run];
}
