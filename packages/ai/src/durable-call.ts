/**
 * Runs the model calls and tools of `generateText` and `streamText` as steps.
 *
 * The AI SDK receives a response only after it is recorded, so the first run and every replay give it the same input.
 */
import {
  CancelledError,
  NestedOperationError,
  PauseError,
  StepExhaustedError,
  TerminalError,
  UsageError,
  type Context,
  type RunOptions,
  type StepContext,
} from "@holdfast/sdk";
import { checkAdapterOptions } from "@holdfast/sdk/internals";
import {
  gateway,
  generateId,
  generateText,
  streamText,
  wrapLanguageModel,
  type LanguageModel,
  type StepResult,
  type TextStreamPart,
  type ToolSet,
} from "ai";

import { PromptFileDownloads } from "./file-downloads.ts";
import { callModel, streamModel, type WrappedModel, type ModelPart } from "./model-call.ts";
import { mapAiSdkError, toModelError, TOOL_UNKNOWN_TEXT } from "./provider-error.ts";
import { toStorableToolOutput, withoutBigints } from "./tool-output.ts";
import { checkAiCallSettings } from "./unsupported-settings.ts";

export type StepOptions = Pick<RunOptions<unknown>, "retry" | "timeout" | "stopTimeout">;

/** Options of the steps. */
export interface StepsOptions {
  /** The options of each model call. By default, a call has ten attempts. */
  readonly modelStep?: StepOptions;
  /**
   * The options of tools, by tool name. By default, a tool has three attempts. With `false`, the tool is not a step: it runs
   * in every replay, and can use `ctx`.
   */
  readonly toolSteps?: Readonly<Record<string, RunOptions<unknown> | false>>;
}

/** Options of `durable`. */
export interface DurableOptions extends StepsOptions {
  /** The name of a stream to which `streamText` writes each piece of text when it arrives. */
  readonly stream?: string;
}

/** The functions of the AI SDK, bound to an invocation. */
export interface DurableAi {
  readonly generateText: typeof generateText;
  readonly streamText: typeof streamText;
}

export type StreamTextSettings = Parameters<typeof streamText<ToolSet>>[0];
export type ToolCall = { readonly toolCallId: string; readonly toolName: string; readonly input: unknown };

/** Receives the progress of one call. Only `execution` is called inside a step. */
export interface ModelCallObserver {
  beforeModel?(): void;
  /** Starts an execution of a model step. `parts` grows as the response arrives. */
  execution?(step: StepContext, parts: readonly ModelPart[]): (part: ModelPart) => void;
  beforeTool?(call: ToolCall): void;
  afterTool?(part: TextStreamPart<ToolSet>): void;
  part?(part: TextStreamPart<ToolSet>): void;
}

const MODEL_STEP: StepOptions = { retry: { attempts: 10, initial: "1s" } };
const TOOL_STEP: StepOptions = { retry: { attempts: 3 } };

const steps = new WeakMap<object, StepContext>();

/**
 * Returns `generateText` and `streamText` in a form that runs each model call and each tool as a step.
 *
 * @example const { text } = await durable(ctx).generateText({ model, tools, prompt });
 */
export function durable(ctx: Context, options: DurableOptions = {}): DurableAi {
  checkAdapterOptions(ctx, options, { stream: true, modelStep: true, toolSteps: true }, "durable");
  const { stream: name } = options;
  const execution: ModelCallObserver["execution"] = (step) => (part) => {
    if (name !== undefined && part.type === "text-delta") step.stream(name).write(part.delta);
  };
  const call = (): DurableLlmCall => new DurableLlmCall(ctx, options, { execution });
  return {
    generateText: ((settings: StreamTextSettings) => call().generateText(settings)) as typeof generateText,
    streamText: ((settings: StreamTextSettings) => call().streamText(settings)) as typeof streamText,
  };
}

/**
 * Returns the step in which a tool is running.
 *
 * @example execute: (order, options) => refund(order, stepOf(options).idempotencyKey)
 */
export function stepOf(toolOptions: { readonly toolCallId: string }): StepContext {
  const step = steps.get(toolOptions);
  if (step !== undefined) return step;
  throw new UsageError("stepOf requires the second argument of a tool that runs as a step.");
}

/** One call of `generateText` or `streamText`. */
export class DurableLlmCall {
  readonly #ctx: Context;
  readonly #options: StepsOptions;
  readonly #observer: ModelCallObserver;
  /** An error that must end the call. The AI SDK catches the errors of tools and callbacks, and continues. */
  #error: Error | undefined;
  /** True if the call is part of the cleanup after a cancellation. */
  readonly #isCleanup: boolean;
  readonly #stepName: string;

  constructor(ctx: Context, options: StepsOptions, observer: ModelCallObserver) {
    this.#ctx = ctx;
    this.#options = options;
    this.#observer = observer;
    this.#isCleanup = ctx.cancelSignal.aborted;
    this.#stepName = nextStepName(ctx);
  }

  /** A cancellation ends the call even if other code, such as a telemetry integration, has caught it. */
  get #fatal(): Error | undefined {
    const { aborted, reason } = this.#ctx.cancelSignal as { aborted: boolean; reason: Error };
    return this.#error ?? (aborted && !this.#isCleanup ? reason : undefined);
  }

  readonly #report = (error: unknown): void => {
    this.#error ??= error instanceof Error ? (mapAiSdkError(error) as Error) : new Error(String(error));
  };

  async generateText(settings: StreamTextSettings): Promise<unknown> {
    const result = await generateText(this.#settings(settings) as never).catch((error: unknown) =>
      Promise.reject(this.#fatal ?? mapAiSdkError(error)),
    );
    if (this.#fatal !== undefined) throw this.#fatal;
    return result;
  }

  streamText(settings: StreamTextSettings): ReturnType<typeof streamText<ToolSet>> {
    type Part = TextStreamPart<ToolSet>;
    const bound = this.#settings(settings);
    const fail = this.#failure(bound);
    // By default, the AI SDK reports an error as a part and then resolves with a partial result.
    const transform = (
      part: Part,
      controller: TransformStreamDefaultController<Part>,
    ): Promise<never> | undefined => {
      if (part.type === "error") return fail(this.#fatal ?? mapAiSdkError(part.error));
      if (part.type === "finish" && this.#fatal !== undefined) return fail(this.#fatal);
      // An error that fails only the attempt must not be recorded as the result of a tool.
      const isRetried =
        part.type === "tool-error" && part.error === this.#error && !(part.error instanceof TerminalError);
      if (!isRetried) this.#observer.part?.(part);
      controller.enqueue(part);
      return undefined;
    };
    const onEnd = bound.onEnd ?? bound.onFinish;
    const endScope = new CallbackScope();
    if (onEnd !== undefined) bound.onEnd = (event) => endScope.run(() => onEnd(event));
    const result = streamText({ ...bound, experimental_transform: () => new TransformStream({ transform }) });
    const check = (): void => {
      if (this.#fatal !== undefined) throw this.#fatal;
    };
    if (onEnd !== undefined) checkAfterCallbacks(result, check, endScope);
    const consume = result.consumeStream.bind(result);
    // The AI SDK's version resolves after an error, so a handler that awaits nothing else would succeed.
    result.consumeStream = (options) => {
      const errors: unknown[] = [];
      const consumed = Promise.resolve(consume({ onError: (error) => void errors.push(error) })).then(() => {
        // Newer versions do not consume the checked `stream`.
        if (this.#fatal !== undefined) errors.push(this.#fatal);
        if (errors.length === 0) return;
        options?.onError?.(errors[0]);
        throw errors[0];
      });
      // Callers often do not await this promise, and an unhandled rejection would end the process.
      consumed.catch(() => {});
      return consumed;
    };
    return result;
  }

  /**
   * Returns the function that ends a streamed call with an error. The AI SDK does not see that error, so the function calls
   * `onError` or `onAbort` itself. Changes `settings` to collect the argument of `onAbort`.
   */
  #failure(settings: StreamTextSettings): (error: unknown) => Promise<never> {
    const { onError, onAbort, onStepFinish, onStepEnd = onStepFinish } = settings;
    const completed: Array<StepResult<ToolSet>> = [];
    const callId = `call-${generateId()}`;
    if (onAbort !== undefined) {
      settings._internal = { ...settings._internal, generateCallId: () => callId };
      settings.onStepEnd = (step) => {
        completed.push(step);
        return onStepEnd?.(step);
      };
    }
    const notify = async (error: TerminalError): Promise<never> => {
      try {
        if (error instanceof CancelledError) await onAbort?.({ callId, steps: completed, reason: error });
        else await onError?.({ error });
      } catch {
        // The call is already failing, and the first error explains why.
      }
      throw error;
    };
    return (error) => {
      const callback = error instanceof CancelledError ? onAbort : onError;
      // Other errors fail only the attempt, so they must leave nothing in the journal.
      if (error instanceof TerminalError && callback !== undefined && usesAdapterRevision2(this.#ctx))
        return notify(error);
      throw error;
    };
  }

  #settings(settings: StreamTextSettings): StreamTextSettings {
    checkAiCallSettings(settings);
    const { model, tools, prepareStep, output } = settings;
    // A call without tools can share its options with a call that has tools.
    if (tools !== undefined)
      for (const name of Object.keys(this.#options.toolSteps ?? {}))
        if (!Object.hasOwn(tools, name))
          throw new UsageError(
            `toolSteps has the unknown tool "${name}". Use a name from tools: ${Object.keys(tools).join(", ")}.`,
          );
    const prefix = this.#ctx.uuid();
    let ids = 0;
    const downloads = new PromptFileDownloads(settings.experimental_download, () =>
      usesAdapterRevision2(this.#ctx),
    );
    const result = {
      ...watchCallbackErrors(settings, this.#report),
      model: this.#model(model, downloads),
      maxRetries: 0,
      experimental_download: downloads.defer,
    };
    result._internal = { generateId: () => `${prefix}-${ids++}` };
    if (tools !== undefined)
      result.tools = Object.fromEntries(
        Object.entries(tools).map(([name, tool]) => [name, this.#tool(name, tool)]),
      );
    if (prepareStep !== undefined)
      result.prepareStep = async (input) => {
        const step = await prepareStep(input);
        if (step?.model === undefined || step.model === input.model) return step;
        return { ...step, model: this.#model(step.model, downloads) };
      };
    if (output !== undefined)
      result.output = {
        ...output,
        parseCompleteOutput: (...args) =>
          output.parseCompleteOutput(...args).catch((error: unknown) => Promise.reject(mapAiSdkError(error))),
      };
    return result;
  }

  #model(provided: LanguageModel, downloads: PromptFileDownloads): WrappedModel {
    const provider = globalThis.AI_SDK_DEFAULT_PROVIDER ?? gateway;
    const model = typeof provided === "string" ? provider.languageModel(provided) : provided;
    return wrapLanguageModel({
      model,
      middleware: {
        wrapGenerate: async ({ model, params }) => {
          const request = downloads.take(params);
          const result = await this.#modelStep(async (step) => callModel(model, await request(step.signal)));
          downloads.addGenerated(result.content);
          return result;
        },
        wrapStream: async ({ model, params }) => {
          const request = downloads.take(params);
          const parts = await this.#modelStep(async (step) => {
            const received: ModelPart[] = [];
            const onPart = this.#observer.execution?.(step, received) ?? (() => {});
            return streamModel(model, await request(step.signal), received, onPart);
          });
          downloads.addGenerated(parts);
          const start = (controller: ReadableStreamDefaultController<ModelPart>): void => {
            for (const part of parts) controller.enqueue(part);
            controller.close();
          };
          return { stream: new ReadableStream({ start }) };
        },
      },
    });
  }

  async #modelStep<Result>(call: (step: StepContext) => Promise<Result>): Promise<Result> {
    if (this.#fatal !== undefined) throw this.#fatal;
    this.#observer.beforeModel?.();
    const run = (step: StepContext): Promise<Result> =>
      call(step).catch((error: unknown) => Promise.reject(toModelError(error)));
    return this.#ctx.run<Result>(this.#stepName, run, { ...MODEL_STEP, ...this.#options.modelStep });
  }

  #tool(toolName: string, tool: ToolSet[string]): ToolSet[string] {
    const { execute } = tool;
    // The copy has no inherited methods or private fields, so `execute` is called on the original.
    const watched = watchCallbackErrors(tool, this.#report);
    if (execute === undefined) return watched;
    const { toolSteps = {} } = this.#options;
    const provided = Object.hasOwn(toolSteps, toolName) ? toolSteps[toolName] : undefined;
    const durably = async (input: unknown, options: Parameters<typeof execute>[1]): Promise<unknown> => {
      if (this.#fatal !== undefined) throw this.#fatal;
      const call = { toolCallId: options.toolCallId, toolName, input };
      const run = async (step?: StepContext): Promise<unknown> => {
        const own = step === undefined ? options : { ...options, abortSignal: step.signal };
        const result = (): Promise<unknown> => finalOutput(execute.call(tool, input as never, own as never));
        if (step === undefined) return result();
        steps.set(own, step);
        try {
          return toStorableToolOutput(await result());
        } catch (error) {
          if (!(error instanceof NestedOperationError)) throw error;
          throw new NestedOperationError(
            `The tool "${toolName}" runs as a step, so it cannot use ctx or durable(ctx). Set toolSteps: { ${toolName}: false } to run it as handler code.`,
          );
        }
      };
      this.#observer.beforeTool?.(call);
      let output: unknown;
      try {
        const name = `tool ${toolName} ${call.toolCallId}`;
        const options = provided && provided.atMostOnce === true ? provided : { ...TOOL_STEP, ...provided };
        output = await (provided === false ? run() : this.#ctx.run(name, run, options));
      } catch (thrown) {
        // An execution that timed out or lost its connection can have completed its side effect.
        const error =
          thrown instanceof StepExhaustedError
            ? new StepExhaustedError(`${TOOL_UNKNOWN_TEXT} ${thrown.message}`, { cause: thrown.cause })
            : thrown;
        if (error instanceof CancelledError || error instanceof PauseError) this.#report(error);
        else this.#observer.afterTool?.({ type: "tool-error", ...call, error });
        throw error;
      }
      return this.#completed(tool, call, output);
    };
    return { ...watched, execute: durably } as ToolSet[string];
  }

  /** The tool has taken effect, so an error here ends the call. A model that is told of an error would repeat the tool. */
  #completed(tool: ToolSet[string], call: ToolCall, recorded: unknown): unknown {
    try {
      const output = tool.toModelOutput === undefined ? withoutBigints(recorded) : recorded;
      this.#observer.afterTool?.({ type: "tool-result", ...call, output });
      return output;
    } catch (error) {
      this.#report(error);
      throw error;
    }
  }
}

/** A tool can be a generator, whose last value is its output. */
async function finalOutput(result: unknown): Promise<unknown> {
  if (typeof result !== "object" || result === null || !(Symbol.asyncIterator in result)) return result;
  let last: unknown;
  for await (last of result as AsyncIterable<unknown>);
  return last;
}

// Numbers the calls of `generateText` and `streamText` in an invocation.
//
// The number is part of the name of a call's model steps. If timing changes the order of two calls, the replay therefore
// reports a mismatch instead of swapping their responses. The name does not depend on the prompt, which a release can edit.

/** This name is stored in journals. */
const REVISION = "holdfast/ai revision 2";

const counts = new WeakMap<Context, number>();

/** Call synchronously when a call starts. Returns the name of its model steps. */
function nextStepName(ctx: Context): string {
  const number = (counts.get(ctx) ?? 0) + 1;
  counts.set(ctx, number);
  return number > 1 && usesAdapterRevision2(ctx) ? `model ${number}` : "model";
}

/**
 * False if the first revision of the adapter has recorded the journal beyond this point. That revision named every model step
 * "model", downloaded files outside the step, and called neither `onError` nor `onAbort`. The first use delays the next step
 * until the result is durable, so call this function only where the revisions differ.
 */
function usesAdapterRevision2(ctx: Context): boolean {
  try {
    return ctx.since(REVISION);
  } catch (error) {
    // An older server cannot record the result.
    if (error instanceof UsageError) return false;
    throw error;
  }
}

// Reports the errors of callbacks. The AI SDK catches these errors and continues the call.

type Report = (error: unknown) => void;

const LISTENER = /^(experimental_)?on[A-Z]/;
/** These callbacks can throw an ordinary error to mark a tool call as invalid. */
const INPUT_HOOK = /^(experimental_)?(repairToolCall|refineToolInput)$/;

/** Returns a copy of the settings or of a tool, whose callbacks pass their errors to `report`. */
function watchCallbackErrors<Owner extends object>(owner: Owner, report: Report): Owner {
  const reportUnlessInvalid: Report = (error) => {
    if (error instanceof TerminalError || error instanceof PauseError) report(error);
  };
  const entries = Object.entries(owner).map(([name, value]: [string, unknown]) => {
    if (LISTENER.test(name)) return [name, watchCallback(value, owner, report)];
    return [name, INPUT_HOOK.test(name) ? watchCallback(value, owner, reportUnlessInvalid) : value];
  });
  return Object.fromEntries(entries) as Owner;
}

/** `value` is a callback, or an object with one callback for each tool. */
function watchCallback(value: unknown, owner: object, report: Report): unknown {
  if (typeof value === "object" && value !== null)
    return Object.fromEntries(
      Object.entries(value).map(([name, each]) => [name, watchCallback(each, value, report)]),
    );
  if (typeof value !== "function") return value;
  return async (...args: unknown[]): Promise<unknown> => {
    try {
      return await Reflect.apply(value, owner, args);
    } catch (error) {
      report(error);
      throw error;
    }
  };
}

/** Loaded through `process`, because an import would tie the package to one runtime. */
const hooks = (globalThis as Partial<typeof globalThis>).process?.getBuiltinModule?.("node:async_hooks");
const scopes = hooks === undefined ? undefined : new hooks.AsyncLocalStorage<CallbackScope>();

/** Distinguishes the code of a callback from handler code that runs concurrently. */
class CallbackScope {
  #isRunning = false;

  run(callback: () => unknown): Promise<void> {
    const call = async (): Promise<void> => {
      this.#isRunning = true;
      try {
        await callback();
      } finally {
        this.#isRunning = false;
      }
    };
    return scopes === undefined ? call() : scopes.run(this, call);
  }

  /** In a runtime without asynchronous contexts, this is true for all code while the callback is running. */
  get isCurrent(): boolean {
    return this.#isRunning && (scopes === undefined || scopes.getStore() === this);
  }
}

/**
 * Makes each promise and stream of a `streamText` result call `check` after the last callback has returned. The AI SDK resolves
 * the promises before it calls `onEnd`. A promise that `onEnd` reads does not wait, because `onEnd` may be awaiting it.
 */
function checkAfterCallbacks(
  result: { consumeStream(): PromiseLike<void> },
  check: () => void,
  endScope: CallbackScope,
): void {
  const prototype = Object.getPrototypeOf(result) as object;
  for (const [name, descriptor] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
    if (descriptor.get === undefined) continue;
    const get = (): unknown => {
      const value: unknown = Reflect.get(prototype, name, result);
      if (value instanceof ReadableStream) return value.pipeThrough(new TransformStream({ flush: check }));
      if (!(value instanceof Promise) || endScope.isCurrent) return value;
      return value.then((resolved: unknown) => result.consumeStream().then(() => resolved));
    };
    Object.defineProperty(result, name, { get });
  }
}
