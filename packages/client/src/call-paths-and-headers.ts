import {
  scopeLimitKeyProblem,
  IngressHeader,
  formatQueueConfig,
  parseQueueConfig,
  readFlowOptions,
  type AnyHandlerRef,
  type FlowControl,
  type QueueOptions,
} from "@holdfast/protocol";

import { validateOrThrowClientError } from "./errors.ts";

/** The arguments of a call, split into address, input and options. */
export interface CallArguments<Options> {
  readonly segments: readonly string[];
  readonly key: string | undefined;
  readonly input: unknown;
  readonly options: Options | undefined;
}

/**
 * Splits the arguments that follow the handler reference into key, input and options. A key argument is expected only for
 * objects and workflows that do not derive their key from the input.
 */
export function splitHandlerCallArgs<Options>(
  ref: AnyHandlerRef,
  args: readonly unknown[],
): CallArguments<Options> {
  const { service, handler, kind } = (ref ?? {}) as Partial<AnyHandlerRef>;
  if (typeof service !== "string" || typeof handler !== "string") {
    throw new TypeError(
      "The first argument must be a handler of a service definition, for example greeter.greet. " +
        "A workflow's other handlers are in `handlers`, for example signup.handlers.confirm.",
    );
  }
  if (kind === "plain") {
    const [input, options] = args;
    return { segments: [service, handler], key: undefined, input, options: options as Options | undefined };
  }
  const derive = ref.keyOf as ((input: unknown) => string) | undefined;
  if (derive !== undefined) {
    const [input, options] = args;
    const key = derive(input);
    return { segments: [service, key, handler], key, input, options: options as Options | undefined };
  }
  const [key, input, options] = args;
  if (typeof key !== "string") {
    throw new TypeError(
      `A call to ${service}/${handler} requires a key. Pass the key after the handler and before the input.`,
    );
  }
  return { segments: [service, key, handler], key, input, options: options as Options | undefined };
}

type Verb = "call" | "send";

/** Returns the path of a call or send. `segments` are the segments of its address. */
export function ingressPath(
  verb: Verb,
  segments: readonly string[],
  flow: FlowControl = {},
): readonly string[] {
  const within = scopeUrlPath(flow);
  if (within.length > 1) return [...within, verb, ...segments];
  return verb === "call" ? segments : [...segments, verb];
}

/**
 * Returns the leading path segments, including the scope if there is one. Throws a TypeError if the scope or limit key is
 * invalid.
 */
export function scopeUrlPath(options: FlowControl): readonly string[] {
  const flow = validateOrThrowClientError(() => readFlowOptions(options));
  const problem = scopeLimitKeyProblem(flow);
  if (problem !== undefined) throw new TypeError(`${problem}.`);
  return flow.scope === undefined ? ["restate"] : ["restate", "scope", flow.scope];
}

/** Returns the headers for the limit key and the queue options. Throws a TypeError if the queue options are invalid. */
export function flowControlHeaders(options: FlowControl & QueueOptions): Readonly<Record<string, string>> {
  const { limitKey } = validateOrThrowClientError(() => readFlowOptions(options));
  const queue = encodeQueueParam(options);
  return {
    ...(limitKey === undefined ? {} : { [IngressHeader.limitKey]: limitKey }),
    ...(queue === undefined ? {} : { [IngressHeader.queue]: queue }),
  };
}

export function encodeQueueParam(options: QueueOptions): string | undefined {
  const queueing = parseQueueConfig(options);
  if (typeof queueing === "string") throw new TypeError(`${queueing}.`);
  return queueing && formatQueueConfig(queueing);
}
