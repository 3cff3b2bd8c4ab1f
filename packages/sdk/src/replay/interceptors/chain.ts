/**
 * Runs one piece of work inside nested interceptors. Whatever the interceptors do, the work starts at most once, and every
 * `next()` settles within `RETURN_MS_MAX` of its end.
 */
import type { AttemptInfo, AttemptOutcome, Interceptor, StepInfo } from "@holdfast/protocol";

import { describeArg, toSafelyReadableError, UsageError } from "../../errors.ts";
import { logWarning, errorString, type LogContext } from "../error-conversion.ts";

/** How long interceptors may take to return after their work has ended, in milliseconds. */
const RETURN_MS_MAX = 5_000;

export type SettledResult<Value> = { readonly value: Value } | { readonly error: unknown };

export interface InterceptedWork<Info, Value> {
  readonly kind: "attempt" | "step";
  readonly hooks: ReadonlyArray<InterceptorHook<Info, Value>>;
  readonly info: Info;
  /** Starts the work, which later calls `InterceptorChain.end`. Must not throw. */
  start(): void;
  /** Returns the result of work that an interceptor prevented with this error. */
  prevented(error: unknown): SettledResult<Value>;
}

export class InterceptorChain<Info, Value> {
  readonly #owner: LogContext;
  readonly #work: InterceptedWork<Info, Value>;
  readonly #ended = Promise.withResolvers<SettledResult<Value>>();
  readonly #overdue = Promise.withResolvers<undefined>();
  #hasEnded = false;
  #stopTimer: (() => void) | undefined;

  constructor(owner: LogContext, work: InterceptedWork<Info, Value>) {
    this.#owner = owner;
    this.#work = work;
  }

  /** Resolves when the interceptors have returned. They can have replaced an error, but not a value. */
  async run(): Promise<SettledResult<Value>> {
    const result = await this.#enter(0);
    this.#stopTimer?.();
    return result;
  }

  /** Only the first call counts. Work that has not started by then never starts. */
  end(result: SettledResult<Value>): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#ended.resolve(result);
    this.#stopTimer = this.#owner.environment.trialTimers.set(RETURN_MS_MAX, () => {
      this.#overdue.resolve(undefined);
      this.#warn(`did not return within ${RETURN_MS_MAX / 1_000}s of the end, and is no longer awaited`);
    });
  }

  async #enter(depth: number): Promise<SettledResult<Value>> {
    const { hooks, info, kind } = this.#work;
    const hook = hooks[depth];
    if (hook === undefined || this.#hasEnded) {
      if (!this.#hasEnded) this.#work.start();
      return await this.#ended.promise;
    }
    let inner: Promise<SettledResult<Value>> | undefined;
    const next = (): Promise<Value> => {
      inner ??= this.#enter(depth + 1);
      const result = inner.then(unwrapSettled);
      // The error is reported even if the interceptor ignores this promise.
      result.catch(() => undefined);
      return result;
    };
    const own = await Promise.race([runSettled(() => hook(info, next)), this.#overdue.promise]);
    const thrown = own !== undefined && "error" in own ? own : undefined;
    if (inner === undefined) {
      const { error } = thrown ?? {
        error: new UsageError(
          `The ${kind} interceptor returned without calling next(). Return or await next().`,
        ),
      };
      if (!this.#hasEnded) this.end(this.#work.prevented(error));
      return await this.#ended.promise;
    }
    const result = await inner;
    if ("error" in result) return thrown ?? result;
    if (thrown !== undefined)
      this.#warn(
        `threw after next(), which does not change the result: ${errorString(toSafelyReadableError(thrown.error))}`,
      );
    return result;
  }

  #warn(problem: string): void {
    logWarning(this.#owner, `the ${this.#work.kind} interceptor ${problem}`);
  }
}

export async function runSettled(run: () => unknown): Promise<SettledResult<unknown>> {
  try {
    return { value: await run() };
  } catch (error) {
    return { error };
  }
}

export function unwrapSettled<Value>(result: SettledResult<Value>): Value {
  if ("error" in result) throw result.error;
  return result.value;
}

type InterceptorHook<Info, Value> = (info: Info, next: () => Promise<Value>) => unknown;

/** The functions of all interceptors, outermost first. */
export interface InterceptorHooks {
  readonly attempt: ReadonlyArray<InterceptorHook<AttemptInfo, AttemptOutcome>>;
  readonly step: ReadonlyArray<InterceptorHook<StepInfo, unknown>>;
}

/** Validates the `interceptors` option. Returns undefined if there are no interceptors. */
export function interceptorHooks(
  interceptors: readonly Interceptor[] | undefined,
): InterceptorHooks | undefined {
  if (interceptors === undefined) return undefined;
  requireInterceptors(interceptors);
  if (interceptors.length === 0) return undefined;
  return {
    attempt: interceptors.flatMap((each) => each.attempt?.bind(each) ?? []),
    step: interceptors.flatMap((each) => each.step?.bind(each) ?? []),
  };
}

function requireInterceptors(list: unknown): void {
  if (!Array.isArray(list))
    throw new UsageError(
      `interceptors must be an array, such as [{ attempt, step }], but got ${describeArg(list)}.`,
    );
  for (const [index, each] of list.entries()) {
    const { attempt, step } = (each ?? {}) as Readonly<Record<string, unknown>>;
    const hooks = [attempt, step].filter((hook) => hook !== undefined);
    if (hooks.length === 0 || hooks.some((hook) => typeof hook !== "function"))
      throw new UsageError(
        `interceptors[${index}] must be an object with the function attempt(info, next), step(info, next), or both.`,
      );
  }
}
