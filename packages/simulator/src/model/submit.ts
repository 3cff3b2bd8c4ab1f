/**
 * Models the creation of invocations (docs/errors.md "Calling handlers"). A deployment must serve the target, and the key
 * must be valid for the kind of service. A workflow runs once per key. An idempotency key is bound to one input. Queues have
 * a size limit. The corresponding engine tests are `workflow.test.ts` and `object-locks.test.ts` in `rules/`.
 */

import { matchesJsonHash, type RecordBody } from "@holdfast/engine";
import { decodeMessage, MessageType, ProtocolError, type InputCommand } from "@holdfast/protocol";

import type { ObjectAddress } from "../object-name.ts";
import {
  becomeDue,
  debounced,
  replaceEarlier,
  supersedeIfObsolete,
  supersedeIfRepeatedLate,
} from "./admission.ts";
import { cancelKeyFor } from "./cancel-keys.ts";
import { cancelIfMatched } from "./cancel-on.ts";
import { continuedAs } from "./continuations.ts";
import { stopUnstarted } from "./deferred-stops.ts";
import { hasReleasedKey } from "./failure-retention.ts";
import { entryOf } from "./journal.ts";
import { forgetInvocation, hasStarted } from "./lifecycle.ts";
import {
  clampDueTime,
  Refused,
  type ModelInvocation,
  type ModelState,
  findGroupMember,
} from "./model-state.ts";
import { newInvocation, type Submission } from "./new-invocation.ts";
import { handlerOf, isStrict, schemaStamp, serviceOf } from "./services.ts";
import { hasSameFields } from "./struct-inputs.ts";

type Invoke = Extract<RecordBody, { readonly kind: "invoke" }>;
type Address = ObjectAddress & { readonly handler: string; readonly limitKey?: string };

/** The format of a scope and of each part of a limit key. */
const FLOW_PART = /^[\w.-]{1,36}$/;

/** Validates a call target and returns the kind of its handler. */
export function resolve(
  state: ModelState,
  { service, handler, key, scope, limitKey }: Address,
  acceptedAt = Infinity,
) {
  const manifest = serviceOf(state, service)?.manifest;
  if (manifest === undefined) throw new Refused("service-not-found");
  if (acceptedAt > (state.retired.get(service)?.at ?? Infinity)) throw new Refused("service-not-found");
  const found = handlerOf(manifest, handler);
  if (found === undefined) throw new Refused("handler-not-found");
  if (found.kind === "plain" && key !== "") throw new Refused("key-invalid");
  if (found.kind !== "plain" && key === "") throw new Refused("key-missing");
  const divisions = limitKey?.split("/") ?? [];
  const isDivided = divisions.length <= 2 && (scope !== undefined || limitKey === undefined);
  const names = scope === undefined ? divisions : [scope, ...divisions];
  if (!isDivided || !names.every((name) => FLOW_PART.test(name))) throw new Refused("scope-invalid");
  return found.kind;
}

/**
 * Returns the invocation that a submission would duplicate. An invocation that completed without starting had no effect, so
 * its key can be reused.
 */
export function existing(
  state: ModelState,
  id: string,
  target: Invoke["target"],
): ModelInvocation | undefined {
  const known = withKeyOf(state, id, target);
  if (known !== undefined && hasReleasedKey(state, known)) return undefined;
  if (known?.restartedAs !== undefined && state.settings.edition >= 8)
    return state.invocation(continuedAs(state, known.id));
  return known?.status === "completed" && !hasStarted(known) && known.isReplaced !== true ? undefined : known;
}

function withKeyOf(state: ModelState, id: string, target: Invoke["target"]): ModelInvocation | undefined {
  const run = target.kind === "run" ? state.object(target).runId : undefined;
  return state.invocations.get(run ?? id);
}

export function inputOf(body: Uint8Array): InputCommand {
  try {
    const message = decodeMessage(MessageType.Input, body);
    if (message.type === MessageType.Input) return message;
  } catch (error) {
    if (!(error instanceof ProtocolError)) throw error;
  }
  return { type: MessageType.Input, headers: [], value: body };
}

export function invoke(state: ModelState, record: Invoke, input: InputCommand) {
  const { id, idempotencyKey, inputHash, startAt, source } = record;
  const kind = resolve(state, record.target);
  // Reject the call if the handler has changed to or from a workflow run since the target was resolved, because the
  // invocation id is then invalid.
  if ((kind === "run") !== (record.target.kind === "run")) throw new Refused("handler-not-found");
  const target = { ...record.target, kind };
  stopUnstarted(state, existing(state, id, target));
  const known = existing(state, id, target);
  if (known !== undefined) {
    const isSameInput =
      known.inputHash === inputHash ||
      matchesJsonHash(known.inputHash, input.value) ||
      hasSameFields(state, known, input.value);
    if (idempotencyKey !== undefined && !isSameInput && isStrict(state, target))
      throw new Refused("idempotency-conflict");
    return { id: known.id, existed: true, result: known.result };
  }
  requireCapacity(state, target);
  const journal = [entryOf(input, 0, { cause: schemaStamp(state, target) })];
  submit(state, {
    id,
    target,
    idempotencyKey,
    inputHash,
    startAt,
    source,
    journal,
    queueing: record.extras?.queueing,
  });
  return { id, existed: false };
}

/** Creates an invocation, which starts immediately or at its scheduled time. */
export function submit(state: ModelState, submission: Submission): ModelInvocation {
  const { id, target, source } = submission;
  const freed = source.kind === "restart" ? undefined : withKeyOf(state, id, target);
  if (freed !== undefined) forgetInvocation(state, freed);
  const invocation = newInvocation(state, submission);
  if (source.kind !== "failure")
    invocation.cancelKey = submission.cancelKey ?? cancelKeyFor(state, target, submission.queueing?.group);
  state.invocations.set(id, invocation);
  if (target.kind === "run") state.object(target).runId = id;
  submission.prepare?.(invocation);
  if (cancelIfMatched(state, invocation) || supersedeIfRepeatedLate(state, invocation)) return invocation;
  if (source.kind === "invocation" && invocation.queueing.singleton === "replace")
    invocation.isNextRun = findGroupMember(state, invocation, "active")?.id === source.id;
  const replaces = submission.queueing?.singleton === "replace";
  if (replaces && supersedeIfObsolete(state, invocation, submission.startAt)) return invocation;
  const startAt = debounced(state, invocation, submission.startAt);
  if (replaces)
    replaceEarlier(state, invocation, submission.startAt > state.now && invocation.role !== "debounced");
  if (startAt > state.now) schedule(state, invocation, startAt);
  else becomeDue(state, invocation);
  return invocation;
}

export function schedule(state: ModelState, invocation: ModelInvocation, startAt: number): void {
  const { id } = invocation;
  const due = clampDueTime(startAt);
  invocation.dueAt = startAt;
  state.setTimer({ kind: "start", id, completionId: 0, due: [due, due] });
}

/**
 * Rejects a new call, even a delayed one, if the inbox is full. The limit does not apply to invocations that were already
 * accepted, to restarts, or to calls from the lock holder or from an invocation that the lock holder is waiting for. With several
 * partitions, it applies to no call or event from a handler. `isAwaitedBy` is defined if the sender is a handler.
 */
export function requireCapacity(
  state: ModelState,
  target: Invoke["target"],
  isAwaitedBy?: (holder: ModelInvocation) => boolean,
): void {
  if (target.kind !== "exclusive" || (isAwaitedBy !== undefined && state.placement !== undefined)) return;
  const { holder, queue } = state.object(target);
  if (holder === undefined || queue.length < state.settings.inboxMax) return;
  const holding = state.invocations.get(holder);
  if (holding === undefined || isAwaitedBy?.(holding) !== true) throw new Refused("overloaded");
}
