import {
  flowOf,
  flowProblem,
  type AnyHandlerRef,
  type FlowControl,
  readQueueOptions,
  type Queueing,
  type QueueOptions,
} from "@holdfast/protocol";

import { UsageError } from "../errors.ts";
import { checkSingleton } from "../replay/option-warnings.ts";
import type { Session } from "../replay/session.ts";
import { optionalText, requireReference, textFrom } from "./arguments.ts";
import { withRecordedDurations } from "./recorded-durations.ts";

export interface CallAddress<Options> {
  readonly service: string;
  readonly handler: string;
  /** "" for plain services. */
  readonly key: string;
  /** The command's fields for the scope, the limit key and the queueing options. */
  readonly flow: FlowControl & { readonly queueing?: Queueing };
  readonly input: unknown;
  readonly options: Options | undefined;
}

/**
 * Splits the arguments of a call into key, input and options. A key argument is expected only for objects and workflows that
 * do not derive their key from the input.
 */
export function addressOf<Options extends FlowControl & QueueOptions>(
  session: Session,
  handler: AnyHandlerRef,
  args: readonly unknown[],
): CallAddress<Options> {
  requireReference(handler, "a call");
  const { service, handler: name, kind } = handler;
  if (handler.verifies === true) {
    throw new UsageError(
      `${service}/${name} accepts only signed requests, so another handler cannot call it. Move the shared logic to a handler without verify.`,
    );
  }
  const keyOf = handler.keyOf as ((input: unknown) => string) | undefined;
  if (kind === "plain" || keyOf !== undefined) {
    const [input, options] = args as readonly [unknown, Options?];
    const key = keyOf === undefined ? "" : textFrom(keyOf(input), `The key of ${service}`);
    return { service, handler: name, key, flow: flowOfCall(session, handler, options), input, options };
  }
  const [key, input, options] = args as readonly [unknown, unknown, Options?];
  if (typeof key !== "string" || key === "") {
    throw new UsageError(
      `a call to ${service}/${name} requires a key. Pass a non-empty string after the handler.`,
    );
  }
  return {
    service,
    handler: name,
    key: key.toWellFormed(),
    flow: flowOfCall(session, handler, options),
    input,
    options,
  };
}

function flowOfCall(
  session: Session,
  handler: AnyHandlerRef,
  options: (FlowControl & QueueOptions) | undefined,
): CallAddress<unknown>["flow"] {
  checkSingleton(session, handler, options);
  const queueing = readQueueOptions(withRecordedDurations(session, options));
  if (typeof queueing === "string") throw new UsageError(`${queueing}.`);
  return queueing === undefined ? requireFlow(options) : { ...requireFlow(options), queueing };
}

/** Throws a UsageError if the scope or the limit key is invalid, because retrying the handler would not help. */
export function requireFlow(options: FlowControl | undefined): FlowControl {
  const scope = optionalText(options?.scope, "The option scope");
  const limitKey = optionalText(options?.limitKey, "The option limitKey");
  if (scope === undefined && limitKey === undefined) return NO_FLOW;
  const flow = flowOf({ scope, limitKey });
  const problem = flowProblem(flow);
  if (problem === undefined) return flow;
  throw new UsageError(`${scope === undefined ? "limitKey" : "scope, limitKey"}: ${problem}.`);
}

const NO_FLOW: FlowControl = {};

/** Returns the scope of an event: the one in the options, or else that of the invocation. "" means no scope. */
export function scopeFrom(
  invocation: FlowControl,
  options: FlowControl | undefined,
): Pick<FlowControl, "scope"> {
  const scope = options?.scope ?? invocation.scope ?? "";
  return scope === "" ? NO_FLOW : requireFlow({ scope });
}
