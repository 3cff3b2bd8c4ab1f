/** The interpreter's state for a running program. Each attempt has its own scope. */

import type { AnyHandlerRef, Duration, HandlerRef } from "@holdfast/protocol";
import type { Context, NamedPromise, OpenState, OpenStateView, StepContext } from "@holdfast/sdk";

import type { ProgramHost, StepLimits } from "./host.ts";
import type { OwnWrites } from "./own-writes.ts";
import { FRESH_KEY, OWN_KEY, type RuntimeIds, type Program, type Target } from "./program.ts";
import type { Verb } from "./verbs.ts";

export type Scope = {
  readonly ctx: Context;
  readonly host: ProgramHost;
  readonly given: RuntimeIds;
  /** The default value that the input schema generated, if the handler has a schema. */
  readonly drawn?: string | undefined;
  hasCancelledItself?: boolean;
  /** The number of list reads so far, and the number of events that each topic has delivered. */
  listReads?: number;
  events?: Map<string, number>;
  /** Set for handlers that have a key. */
  readonly view?: OpenStateView;
  /** Set for handlers that may write state. */
  readonly state?: OpenState;
  /** Set for handlers that hold the lock of their key, so that no other invocation can change their state. */
  readonly writes?: OwnWrites;
  /** Set for workflow handlers. */
  readonly promise?: (name: string) => NamedPromise<string, string>;
};

export function recordVerb({ ctx, host }: Scope, verb: Verb): void {
  host.verb(ctx.invocationId, ctx.attempt, verb);
}

/**
 * Returns a part of the scope that only some kinds of handler have. Throws if it is missing, which indicates a bug in the
 * generator.
 */
export function requireFeature<Part extends "view" | "state" | "promise">(
  scope: Scope,
  part: Part,
): NonNullable<Scope[Part]> {
  const found = scope[part];
  if (found === undefined)
    throw new TypeError(`The program requires ${part}, which this kind of handler does not have`);
  return found;
}

/** A lone surrogate. It cannot be encoded in UTF-8 and is stored as U+FFFD. */
const HALF = "\ud83d";

/** Returns the name as if it had been truncated in the middle of an emoji. */
export function withLoneSurrogate(name: string): string {
  return `${name} ${HALF}`;
}

export function duration(ms: number): Duration {
  return `${ms}ms`;
}

/** The SDK's default `stopTimeout`. */
const STOP_TIMEOUT_MS = 10_000;

/** Wraps a step's function so that the host's ledger records its executions. `limits` must match the step's options. */
export function ledgerStep<Result>(
  { ctx, host }: Scope,
  name: string,
  work: (signal: AbortSignal) => Result | Promise<Result>,
  { stopTimeoutMs = STOP_TIMEOUT_MS, timeoutMs }: Partial<StepLimits> = {},
): (step: StepContext) => Promise<Result> {
  const { invocationId: invocation, attempt } = ctx;
  return async (step) => {
    const { signal, idempotencyKey, fencingToken } = step;
    // `completionId` is not in the SDK's public types. The ledger needs it to identify the step independently of its
    // idempotency key.
    const { completionId } = step as StepContext & { readonly completionId: number };
    const identity = {
      invocation,
      attempt,
      name,
      key: `${invocation}:${completionId}`,
      idempotencyKey,
      fencingToken,
    };
    const observer = host.stepBegan({ ...identity, stopTimeoutMs, timeoutMs });
    signal.addEventListener("abort", () => observer.stopped(signal.reason));
    let ok = false;
    try {
      const result = await work(signal);
      ok = true;
      return result;
    } finally {
      observer.ended(ok);
    }
  };
}

/** The target of a call: the handler reference, and the arguments that precede the input. */
export type Address = {
  readonly ref: HandlerRef<readonly unknown[], unknown>;
  readonly key: readonly [] | readonly [string];
};

export function addressOf(scope: Scope, target: Target, path: string): Address {
  if (target.service === "plain") return { ref: reference("plain", "go", "plain"), key: [] };
  const { service, handler } = target;
  if (service === "thing")
    return {
      ref: reference(service, handler, handler === "look" ? "shared" : "exclusive"),
      key: [target.key],
    };
  const key = workflowKey(scope, target.key, path);
  return { ref: reference(service, handler, handler === "run" ? "run" : "shared"), key: [key] };
}

function workflowKey({ ctx }: Scope, key: string, path: string): string {
  if (key === OWN_KEY) return ctx.key;
  return key === FRESH_KEY ? `${ctx.invocationId}:${path}` : key;
}

/**
 * Builds a reference by name, as code in another repository would. Using the definitions would be circular, because they
 * depend on the interpreter.
 */
function reference(service: string, handler: string, kind: AnyHandlerRef["kind"]): AnyHandlerRef {
  return { service, handler, kind } as AnyHandlerRef;
}

/** Returns the program with the run-time ids that it needs. */
export function withRuntimeIds(program: Program, given: RuntimeIds): Program {
  return { ...program, given };
}
