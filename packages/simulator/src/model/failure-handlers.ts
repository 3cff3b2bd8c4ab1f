/**
 * Models `onFailure` (docs/guides/deadlines.md). Rules:
 *
 * - Every failure starts the handler once, except those of failure handlers and of calls that were displaced before they ran.
 * - The handler has the failed invocation's scope, and its key unless the handler is plain.
 * - On the same object, the handler takes the failed invocation's lock or queue position.
 */

import { failureHandlerId } from "@holdfast/engine";
import { encodeMessage, FAILURE_INFO_HEADER, MessageType, type Failure } from "@holdfast/protocol";

import { summarizeEnding } from "./endings.ts";
import { entryOf } from "./journal.ts";
import { remoteOwnerOf, send } from "./links.ts";
import type { ModelInvocation, ModelState } from "./model-state.ts";
import { newInvocation } from "./new-invocation.ts";
import { effectiveOrigin, inheritedOrigin } from "./origins.ts";
import { handlerOf, manifestOf, schemaStamp, serviceOf } from "./services.ts";

/** Returns the new invocation if it is local. The caller starts it. */
export function createFailureHandler(
  state: ModelState,
  failed: ModelInvocation,
  failure: Failure,
): ModelInvocation | undefined {
  const { onFailure, isRaw, batch } = manifestOf(state, failed) ?? {};
  const original = failed.journal[0]?.message;
  if (onFailure === undefined || original?.type !== MessageType.Input) return undefined;
  if (failed.isOutdated === true) return undefined;
  if (
    (failed.isContinuation ?? failed.inherited?.repeats) !== undefined &&
    failed.attempt === 0 &&
    summarizeEnding(failed) === "cancelled"
  )
    return undefined;
  if (original.headers.some(([name]) => name === FAILURE_INFO_HEADER)) return undefined;
  if (failed.attempt === 0 && ["superseded", "dropped"].includes(failure.metadata?.[0]?.[1] ?? ""))
    return undefined;
  const { service, handler, key, scope } = failed.target;
  const newest = handlerOf(serviceOf(state, service)?.manifest, handler)?.onFailure;
  const named =
    [onFailure, newest].find(
      (each) => each && handlerOf(serviceOf(state, each.service)?.manifest, each.handler),
    ) ?? onFailure;
  const target = {
    ...named,
    key: named.kind === "plain" ? "" : key,
    ...(scope === undefined ? {} : { scope }),
  };
  const id = failureHandlerId(state.placement, target, {
    id: failed.id,
    at: state.now,
    number: state.takeNumber(),
  });
  const header = JSON.stringify({
    invocationId: failed.id,
    service,
    handler,
    key,
    failure,
    isRaw,
    takesBatches: batch && true,
  });
  const input = { ...original, headers: [...original.headers, [FAILURE_INFO_HEADER, header] as const] };
  const source = { kind: "failure", id: failed.id } as const;
  const call = { id, target, source, idempotencyKey: undefined, inputHash: 0, startAt: 0 };
  const origin = inheritedOrigin(
    state,
    failed,
    `failure ${failed.target.service}/${failed.target.handler} ${effectiveOrigin(failed).context}`,
  );
  const to = remoteOwnerOf(state, id);
  if (to !== undefined) {
    send(state, to, {
      kind: "invoke",
      ...call,
      ...(origin && { extras: { origin } }),
      bytes: encodeMessage(input),
    });
    return undefined;
  }
  state.affected.add(id);
  const created = newInvocation(state, {
    ...call,
    origin,
    journal: [entryOf(input, 0, { cause: schemaStamp(state, target) })],
  });
  state.invocations.set(id, created);
  return created;
}

/** Moves a queued failure handler to the position of the failed invocation. Returns true if it now holds the lock. */
export function takePosition(state: ModelState, failed: ModelInvocation, created: ModelInvocation): boolean {
  const object = state.object(created.target);
  if (![object.holder, ...object.queue].includes(failed.id)) return false;
  object.queue = object.queue
    .filter((id) => id !== created.id)
    .map((id) => (id === failed.id ? created.id : id));
  if (object.holder === failed.id) object.holder = created.id;
  return object.holder === created.id;
}
