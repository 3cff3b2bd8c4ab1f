/**
 * Models the origins that invocations store with a restore window (docs/internals/decisions/transactions.md). Rules:
 *
 * - A callee, a failure handler, a restart, and a subscriber of a handler's event without an ID inherit the origin.
 * - A call with an idempotency key and a workflow run are their own origins.
 * - A scheduled occurrence, an event with an ID, and all batches of one handler each have one origin.
 * - Work with its own key or event ID remembers the outermost origin of whatever started it.
 * - An object's handler that reads state remembers that object, and so does all work that it starts afterward.
 *
 * Kafka records are not modeled.
 */

import type { ModelInvocation, ModelOrigin, ModelState } from "./model-state.ts";

export function storedOrigin({ settings }: ModelState, origin: ModelOrigin): ModelOrigin | undefined {
  return settings.edition >= 10 && (settings.restoreWindowMs ?? 0) > 0 ? origin : undefined;
}

export function namedOrigin(...parts: ReadonlyArray<string | number>): ModelOrigin {
  return { id: JSON.stringify(parts), context: "" };
}

export function withCause(own: ModelOrigin, starter: ModelOrigin | undefined): ModelOrigin {
  const cause = starter?.cause ?? starter?.id;
  const caused = cause === undefined || cause === own.id ? own : { ...own, cause };
  return starter?.stateOf === undefined ? caused : { ...caused, stateOf: starter.stateOf };
}

export function noteStateRead(state: ModelState, invocation: ModelInvocation): void {
  const { kind, scope = "", service, key } = invocation.target;
  if (kind === "run" || kind === "plain") return;
  const stateOf = namedOrigin("object", scope, service, key).id;
  if (invocation.origin?.stateOf !== stateOf)
    invocation.origin = storedOrigin(state, { ...effectiveOrigin(invocation), stateOf }) ?? invocation.origin;
}

export function effectiveOrigin({ id, target, origin, idempotencyKey }: ModelInvocation): ModelOrigin {
  if (target.kind === "run")
    return withCause(namedOrigin("workflow", target.scope ?? "", target.service, target.key), origin);
  if (idempotencyKey !== undefined) return withCause({ id, context: "" }, origin);
  return origin ?? { id, context: "" };
}

export function inheritedOrigin(
  state: ModelState,
  parent: ModelInvocation,
  context: string,
): ModelOrigin | undefined {
  return storedOrigin(state, { ...effectiveOrigin(parent), context });
}
