/**
 * Models the origins that invocations store with a restore window (docs/internals/decisions/transactions.md). Rules:
 *
 * - A callee, a failure handler, a restart, and a subscriber of a handler's event without an ID inherit the origin.
 * - A call with an idempotency key and a workflow run are their own origins.
 * - A scheduled occurrence, an event with an ID, and all batches of one handler each have one origin.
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

export function effectiveOrigin({ id, target, origin }: ModelInvocation): ModelOrigin {
  if (target.kind === "run") return namedOrigin("workflow", target.scope ?? "", target.service, target.key);
  return origin ?? { id, context: "" };
}

export function inheritedOrigin(
  state: ModelState,
  parent: ModelInvocation,
  context: string,
): ModelOrigin | undefined {
  return storedOrigin(state, { id: effectiveOrigin(parent).id, context });
}

export function calleeOrigin(
  state: ModelState,
  caller: ModelInvocation,
  { id, target, idempotencyKey }: Pick<ModelInvocation, "id" | "target" | "idempotencyKey">,
  fingerprint: string | undefined,
): ModelOrigin | undefined {
  const isOwnOrigin = idempotencyKey !== undefined || target.kind === "run";
  return isOwnOrigin ? undefined : inheritedOrigin(state, caller, fingerprint ?? id);
}
