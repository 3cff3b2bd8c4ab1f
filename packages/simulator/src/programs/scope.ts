/** Data of a program while it is interpreted: one scope per attempt. */

import type { AnyHandlerRef, Duration, HandlerRef } from "@holdfast/protocol";
import type { Context, NamedPromise, OpenState, OpenStateView, StepContext } from "@holdfast/sdk";

import type { ProgramHost, StepLimits } from "./host.ts";
import type { OwnWrites } from "./own-writes.ts";
import { FRESH_KEY, OWN_KEY, type Given, type Program, type Target } from "./program.ts";
import type { Verb } from "./verbs.ts";

export type Scope = {
  readonly ctx: Context;
  readonly host: ProgramHost;
  readonly given: Given;
  /** What the schema of the input has drawn, if the handler has one. */
  readonly drawn?: string | undefined;
  hasCancelledItself?: boolean;
  /** Handlers with a key. */
  readonly view?: OpenStateView;
  /** Handlers that may write state. */
  readonly state?: OpenState;
  /** Handlers that hold the lock of their key, so that no other invocation can change their state. */
  readonly writes?: OwnWrites;
  /** Handlers of workflows. */
  readonly promise?: (name: string) => NamedPromise<string, string>;
};

export function note({ ctx, host }: Scope, verb: Verb): void {
  host.verb(ctx.invocationId, ctx.attempt, verb);
}

/** The part of the scope that a node needs and that the handler's kind may not have. Only a wrong generator gets the error. */
export function needed<Part extends "view" | "state" | "promise">(
  scope: Scope,
  part: Part,
): NonNullable<Scope[Part]> {
  const found = scope[part];
  if (found === undefined)
    throw new TypeError(`This kind of handler has no ${part}: the program does not fit it`);
  return found;
}

/** Half of a surrogate pair: it has no UTF-8, and is stored as U+FFFD. */
const HALF = "\ud83d";

/** A name that was cut inside an emoji. */
export function cut(name: string): string {
  return `${name} ${HALF}`;
}

export function duration(ms: number): Duration {
  return `${ms}ms`;
}

/** What the SDK takes where a step has no `stopTimeout`. */
const STOP_TIMEOUT_MS = 10_000;

/** Runs a step that the ledger of the outside sees. `limits`: as the step's options have them. */
export function ledgerStep<Result>(
  { ctx, host }: Scope,
  name: string,
  work: (signal: AbortSignal) => Result | Promise<Result>,
  { stopTimeoutMs = STOP_TIMEOUT_MS, timeoutMs }: Partial<StepLimits> = {},
): (step: StepContext) => Promise<Result> {
  const { invocationId: invocation, attempt } = ctx;
  return async (step) => {
    const { signal, idempotencyKey, fencingToken } = step;
    // Not a part of the SDK's types. The ledger has to know the step whatever key it is given.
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

/** Where a call goes: the reference, and the arguments before the input. */
export type Address = {
  readonly ref: HandlerRef<readonly unknown[], unknown>;
  readonly key: readonly [] | readonly [string];
};

export function addressOf(scope: Scope, target: Target, place: string): Address {
  if (target.service === "plain") return { ref: reference("plain", "go", "plain"), key: [] };
  const { service, handler } = target;
  if (service === "thing")
    return {
      ref: reference(service, handler, handler === "look" ? "shared" : "exclusive"),
      key: [target.key],
    };
  const key = workflowKey(scope, target.key, place);
  return { ref: reference(service, handler, handler === "run" ? "run" : "shared"), key: [key] };
}

function workflowKey({ ctx }: Scope, key: string, place: string): string {
  if (key === OWN_KEY) return ctx.key;
  return key === FRESH_KEY ? `${ctx.invocationId}:${place}` : key;
}

/** As from another repository: the definitions themselves are made from the interpreter, which needs these. */
function reference(service: string, handler: string, kind: AnyHandlerRef["kind"]): AnyHandlerRef {
  return { service, handler, kind } as AnyHandlerRef;
}

/** A program with the ids that it needs. */
export function withGiven(program: Program, given: Given): Program {
  return { ...program, given };
}
