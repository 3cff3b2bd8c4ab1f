/** Wraps the user's step functions. The SDK's own steps, such as clock reads and transaction tickets, are not intercepted. */
import { UNDO_PREFIX, type AttemptInfo } from "@holdfast/protocol";

import type { RunOptions, StepContext, Undo } from "../../context.ts";
import type { LogContext } from "../error-conversion.ts";
import {
  InterceptorChain,
  type InterceptorHooks,
  runSettled,
  type SettledResult,
  unwrapSettled,
} from "./chain.ts";

type StepFunction = (step: StepContext) => unknown;

export class StepInterceptors {
  readonly #owner: LogContext;
  readonly #hooks: InterceptorHooks["step"];
  readonly #info: AttemptInfo;

  constructor(owner: LogContext, hooks: InterceptorHooks["step"], info: AttemptInfo) {
    this.#owner = owner;
    this.#hooks = hooks;
    this.#info = info;
  }

  wrap(name: string, run: StepFunction, isUndo = false): StepFunction {
    return (step) => this.#execute(name, run, isUndo, step);
  }

  wrapUndo(name: string, options: RunOptions<unknown> | undefined): RunOptions<unknown> | undefined {
    if (options?.undo === undefined) return options;
    const { run: undo, ...limits } =
      typeof options.undo === "function" ? { run: options.undo } : options.undo;
    const run: Undo<unknown> = (result, step) =>
      this.#execute(UNDO_PREFIX + name, () => undo(result, step), true, step);
    return { ...options, undo: { ...limits, run } };
  }

  /** Never settles while the function is running, because retries and undo steps wait for this promise. */
  #execute(name: string, run: StepFunction, isUndo: boolean, step: StepContext): Promise<unknown> {
    const { contexts } = this.#owner.environment;
    const steps = contexts?.step();
    // An interceptor that queues `next` can call it in the asynchronous context of another step.
    const call = (): unknown => (steps === undefined ? run(step) : contexts?.runStep(steps, run, step));
    const { signal, idempotencyKey } = step;
    const { promise, resolve } = Promise.withResolvers<SettledResult<unknown>>();
    let execution: Promise<void> | undefined;
    const finish = (result: SettledResult<unknown>): void => {
      chain.end(result);
      // A result does not wait for the interceptors, because a timeout or crash in that time would repeat the step.
      if ("value" in result || signal.aborted) resolve(result);
    };
    const chain = new InterceptorChain(this.#owner, {
      kind: "step",
      hooks: this.#hooks,
      info: { ...this.#info, name, isUndo, idempotencyKey },
      start: () => void (execution = runSettled(call).then(finish)),
      prevented: (error) => ({ error }),
    });
    const abort = (): void => {
      const result = { error: signal.reason as unknown };
      chain.end(result);
      void Promise.resolve(execution).then(() => resolve(result));
    };
    if (signal.aborted) abort();
    else signal.addEventListener("abort", abort);
    void chain.run().then(async (result) => {
      await execution;
      resolve(result);
    });
    return promise.then(unwrapSettled);
  }
}
