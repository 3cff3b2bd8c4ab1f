import {
  pickFlowControl,
  scopeLimitKeyProblem,
  type AnyHandlerRef,
  type FlowControl,
  parseQueueConfig,
  type Queueing,
  type QueueOptions,
} from "@holdfast/protocol";

import { UsageError } from "../errors.ts";
import { checkSingletonOption } from "../replay/option-checks.ts";
import { optionalScopeField } from "../replay/session-codec.ts";
import type { HandlerSession } from "../replay/session.ts";
import { keepLegacyDurations } from "./legacy-durations.ts";
import { optionalString, requireHandlerRef, toStoredString } from "./validate-arguments.ts";

export interface ParsedCtxCall<Options> {
  readonly service: string;
  readonly handler: string;
  /** "" for plain services. */
  readonly key: string;
  /** The command's fields for the scope, the limit key and the queueing options. */
  readonly flow: FlowControl & { readonly queueing?: Queueing };
  readonly parameter: Uint8Array;
  readonly options: Options | undefined;
}

/**
 * Splits the arguments of a call into key, encoded input and options. A key argument is expected only for objects and workflows
 * that do not derive their key from the input.
 */
export function splitCallArgs<Options extends FlowControl & QueueOptions>(
  session: HandlerSession,
  handler: AnyHandlerRef,
  args: readonly unknown[],
): ParsedCtxCall<Options> {
  requireHandlerRef(handler, "a call");
  const { service, handler: name, kind } = handler;
  if (handler.verifies === true) {
    throw new UsageError(
      `${service}/${name} accepts only signed requests, so another handler cannot call it. Move the shared logic to a handler without verify.`,
    );
  }
  const keyOf = handler.keyOf as ((input: unknown) => string) | undefined;
  const hasKeyArgument = kind !== "plain" && keyOf === undefined;
  const input = args[hasKeyArgument ? 1 : 0];
  const options = args[hasKeyArgument ? 2 : 1] as Options | undefined;
  let key = keyOf === undefined ? "" : toStoredString(keyOf(input), `The key of ${service}`);
  if (hasKeyArgument) {
    if (typeof args[0] !== "string" || args[0] === "")
      throw new UsageError(
        `a call to ${service}/${name} requires a key. Pass a non-empty string after the handler.`,
      );
    key = args[0].toWellFormed();
  }
  const flow = callFlowControl(session, handler, options);
  const location = { kind: "input", service, handler: name, key, ...optionalScopeField(flow) } as const;
  const parameter = session.values.encodeArgument(input, `input of ${service}/${name}`, location);
  return { service, handler: name, key, flow, parameter, options };
}

function callFlowControl(
  session: HandlerSession,
  handler: AnyHandlerRef,
  options: (FlowControl & QueueOptions) | undefined,
): ParsedCtxCall<unknown>["flow"] {
  checkSingletonOption(session, handler, options);
  const queueing = parseQueueConfig(keepLegacyDurations(session, options));
  if (typeof queueing === "string") throw new UsageError(`${queueing}.`);
  return queueing === undefined ? requireFlowControl(options) : { ...requireFlowControl(options), queueing };
}

/** Throws a UsageError if the scope or the limit key is invalid, because retrying the handler would not help. */
export function requireFlowControl(options: FlowControl | undefined): FlowControl {
  const scope = optionalString(options?.scope, "The option scope");
  const limitKey = optionalString(options?.limitKey, "The option limitKey");
  if (scope === undefined && limitKey === undefined) return NO_FLOW;
  const flow = pickFlowControl({ scope, limitKey });
  const problem = scopeLimitKeyProblem(flow);
  if (problem === undefined) return flow;
  throw new UsageError(`${scope === undefined ? "limitKey" : "scope, limitKey"}: ${problem}.`);
}

const NO_FLOW: FlowControl = {};

/** Returns the scope of an event: the one in the options, or else that of the invocation. "" means no scope. */
export function resolveEventScope(
  invocation: FlowControl,
  options: FlowControl | undefined,
): Pick<FlowControl, "scope"> {
  const scope = options?.scope ?? invocation.scope ?? "";
  return scope === "" ? NO_FLOW : requireFlowControl({ scope });
}
