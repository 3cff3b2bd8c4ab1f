/** Validates the `interceptors` option. */
import type { AttemptInfo, AttemptOutcome, Interceptor, StepInfo } from "@holdfast/protocol";

import { formatValue, UsageError } from "../../errors.ts";

export type InterceptorHook<Info, Value> = (info: Info, next: () => Promise<Value>) => unknown;

/** The functions of all interceptors, outermost first. */
export interface InterceptorHooks {
  readonly attempt: ReadonlyArray<InterceptorHook<AttemptInfo, AttemptOutcome>>;
  readonly step: ReadonlyArray<InterceptorHook<StepInfo, unknown>>;
}

/** Returns undefined if there are no interceptors. */
export function collectHooks(interceptors: readonly Interceptor[] | undefined): InterceptorHooks | undefined {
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
      `interceptors must be an array, such as [{ attempt, step }], but got ${formatValue(list)}.`,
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
