/** The options `timeout` and `onFailure`, and their representation in the manifest. */
import {
  failureHandlerProblem,
  type CancelReason,
  type Duration,
  type OnFailureTarget,
  type HandlerManifest,
  type HandlerRef,
  type ServiceManifest,
} from "@holdfast/protocol";

import { describeArg, UsageError } from "../errors.ts";
import { toMilliseconds } from "./durations.ts";

/** The input of a failure handler. */
export interface FailedInvocation<Input = unknown> {
  readonly invocationId: string;
  readonly service: string;
  readonly handler: string;
  /** The object or workflow key, or "" for a plain service. */
  readonly key: string;
  /** The input as the caller sent it. No schema has validated or transformed it. Undefined if `inputError` is set. */
  readonly input: Input;
  /** The reason why the input cannot be decoded. */
  readonly inputError?: string;
  readonly failure: {
    /** The name of the error, such as "TerminalError". */
    readonly name: string;
    readonly message: string;
    /** The error's own code, such as "queue-expired". Otherwise "cancelled", "killed" or "invocation-failed". */
    readonly code: string;
    readonly status: number;
    /** The `data` of the error, unless its JSON is longer than 65,536 characters. */
    readonly data?: unknown;
    readonly cancelReason?: CancelReason;
    /** The steps that were still running. They may have had an effect. */
    readonly abandonedSteps: readonly string[];
  };
}

/** A handler may declare only the fields that it reads, or no input. */
type FailureArgs = readonly [failed?: Partial<FailedInvocation> | undefined];

export interface HandlerFailureOptions {
  /** Cancels an invocation that has not completed this long after its first attempt started. By default there is no limit. */
  readonly timeout?: Duration;
  /**
   * The handler to start when an invocation fails, including by cancellation, timeout, kill or expiry. It receives a
   * `FailedInvocation`. A string names a handler of the same definition. An object's handler gets the failed invocation's key.
   */
  readonly onFailure?: string | HandlerRef<FailureArgs | readonly [key: string, ...FailureArgs], unknown>;
}

type DefinedHandler = Pick<HandlerManifest, "name" | "kind"> & { readonly options: HandlerFailureOptions };
type Definition = Omit<DefinedHandler, "kind"> & { readonly handlers: ReadonlyMap<string, DefinedHandler> };

/** A failure handler inherits neither option from a service whose failures it handles. */
export function failureOptionsManifest(
  { name, options }: DefinedHandler,
  service: Definition,
): Pick<HandlerManifest, "timeoutMs" | "onFailure"> {
  const subject = `"${service.name}/${name}"`;
  const inherited = service.options.onFailure === name ? {} : service.options;
  const timeoutMs = toMilliseconds(options.timeout ?? inherited.timeout, `timeout of ${subject}`);
  if (timeoutMs === 0)
    throw new UsageError(`timeout of ${subject} must be longer than 0. Omit it for no limit.`);
  // An explicit `undefined` is what a renamed handler evaluates to.
  const owner: HandlerFailureOptions = "onFailure" in options ? options : inherited;
  return {
    ...(timeoutMs === undefined ? {} : { timeoutMs }),
    ...("onFailure" in owner ? { onFailure: failureTarget(owner.onFailure, service, subject) } : {}),
  };
}

function failureTarget(
  option: HandlerFailureOptions["onFailure"],
  { name, handlers }: Definition,
  subject: string,
): OnFailureTarget {
  const own = typeof option === "string" ? handlers.get(option) : undefined;
  if (own !== undefined) return { service: name, handler: own.name, kind: own.kind };
  if (typeof option === "object" && typeof option?.handler === "string")
    return { service: option.service, handler: option.handler, kind: option.kind };
  throw new UsageError(
    `onFailure of ${subject} is ${describeArg(option)}. Pass a handler of another definition, such as alerts.report, ` +
      `or the name of a handler of "${name}": ${[...handlers.keys()].join(", ")}.`,
  );
}

/** Validates the failure handlers as far as the endpoint knows them. The server checks the others at registration. */
export function checkFailureHandlers(services: readonly ServiceManifest[]): readonly ServiceManifest[] {
  for (const service of services) {
    for (const { name, kind, onFailure } of service.handlers) {
      if (onFailure === undefined) continue;
      const owner = services.find((each) => each.name === onFailure.service);
      const target =
        owner === undefined ? onFailure : owner.handlers.find((each) => each.name === onFailure.handler);
      const problem =
        target === undefined ? "does not exist. Correct the name" : failureHandlerProblem(kind, target);
      if (problem !== undefined)
        throw new UsageError(
          `onFailure of "${service.name}/${name}" names ${onFailure.service}/${onFailure.handler}, which ${problem}.`,
        );
    }
  }
  return services;
}
