/**
 * Models what a restart inherits (docs/reference/restarts.md). Rules:
 *
 * - An invocation with an idempotency key has a seed that is derived from its request.
 * - A call that the earlier invocation made is not made again.
 * - Signals for the earlier invocation reach the restart that continues its work.
 */
import {
  restartCallIdentity,
  hashText,
  stableCallFingerprint,
  structCallFingerprint,
  type RestartCarryOver,
  type InheritedCall,
} from "@holdfast/engine";
import { getCompletionId, MessageType, type CallCommand, type OneWayCallCommand } from "@holdfast/protocol";

import { entryOf, isNotification } from "./journal.ts";
import type { ModelEntry, ModelInvocation, ModelState } from "./model-state.ts";
import { serviceOf } from "./services.ts";
import { structSchemaOf } from "./struct-inputs.ts";

type SeedInput = Pick<ModelInvocation, "id" | "target" | "idempotencyKey" | "inputHash"> & {
  readonly sentBy?: string | undefined;
};

export function seedOf(
  state: ModelState,
  { id, target, idempotencyKey, inputHash, sentBy }: SeedInput,
): string {
  const manifest = state.deployments.get(serviceOf(state, target.service)?.deployment ?? "")?.manifest;
  if (idempotencyKey === undefined || target.kind === "run") return id;
  if (sentBy !== undefined && (manifest?.keepsKeys === true || manifest?.restate !== undefined))
    return `${id}.${hashText(sentBy).toString(36)}`;
  return manifest?.keepsKeys === true ? `${id}.${inputHash.toString(36)}` : id;
}

export function carriedOver(
  journal: readonly ModelEntry[],
  carryOver: RestartCarryOver | undefined,
): ModelEntry[] {
  return journal.flatMap((entry, at) => {
    const { message } = entry;
    if (isNotification(entry) && carryOver?.dropped.includes(at) === true) return [];
    if (message.type !== MessageType.CallInvocationIdCompletion || message.result.kind !== "invocation-id")
      return [entry];
    const old = message.result.id;
    const [, id = old] = carryOver?.callees.findLast(([callee]) => callee === old) ?? [];
    const completionId = getCompletionId(message) ?? 0;
    return [entryOf({ type: message.type, completionId, result: { kind: "invocation-id", id } }, 0, entry)];
  });
}

export function inheritedCall(
  state: ModelState,
  { id, seedId, inherited }: ModelInvocation,
  command: CallCommand | OneWayCallCommand,
): InheritedCall | undefined {
  const { target, input } = restartCallIdentity(command);
  const hasIds = inherited?.calls.some((each) => each.neutral !== undefined) === true;
  const neutral = (hasIds ? stableCallFingerprint(command, { id, seedId }) : undefined) ?? {
    target: NaN,
    input: NaN,
  };
  const calls =
    inherited?.calls.filter((each) => each.target === target || each.neutral?.target === neutral.target) ??
    [];
  if (calls.length === 0) return undefined;
  const fields = structCallFingerprint(structSchemaOf(state, command), command, { id, seedId }) ?? NaN;
  const call =
    calls.find((each) => each.input === input || each.neutral?.input === neutral.input) ??
    calls.find((each) => each.fields === fields) ??
    calls.find((each) => each.takesAnyInput);
  return command.idempotencyKey === undefined || call?.isKept === true ? call : undefined;
}

export function consumeInherited(caller: ModelInvocation, call: InheritedCall | undefined): void {
  const { inherited } = caller;
  if (inherited !== undefined)
    caller.inherited = { ...inherited, calls: inherited.calls.filter((each) => each !== call) };
}

/** Returns the unfinished restart that receives the signals of a completed invocation, if there is one. */
export function findSuccessor(
  state: ModelState,
  { status, restartedAs = "" }: ModelInvocation,
  index = 0,
): ModelInvocation | undefined {
  const next = state.invocations.get(restartedAs);
  if (status !== "completed" || next?.inherited?.takesSignals !== true) return undefined;
  if (next.inherited.closedAwakeables?.includes(index) === true) return undefined;
  return next.status === "completed" ? findSuccessor(state, next, index) : next;
}
