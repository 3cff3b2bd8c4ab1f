/**
 * Models the receiver's side of `invoke` and `lookup` messages (docs/internals/decisions/partitions.md). Rules:
 *
 * - Each request gets exactly one reply. A request is never rejected, even if the inbox is full.
 * - A call or attach whose reply has no result becomes a waiter.
 * - The receiver does not search for deadlocks, because the requester is in another partition.
 */

import { cancelNow } from "./callees.ts";
import { conflictOf, outputOf, rescheduleResult } from "./calls.ts";
import { lookupTarget } from "./continuations.ts";
import { stopUnstarted } from "./deferred-stops.ts";
import { entryOf } from "./journal.ts";
import { cancel } from "./lifecycle.ts";
import { send } from "./links.ts";
import type { ModelState } from "./model-state.ts";
import { linksOfResult } from "./origins.ts";
import type { MessageOf } from "./partition-state.ts";
import { schemaStamp } from "./services.ts";
import { existing, inputOf, submit } from "./submit.ts";

export function serveInvoke(state: ModelState, from: number, message: MessageOf<"invoke">): void {
  const { requester, id, target, isCancelled = false } = message;
  if (requester === undefined && !["failure", "event", "schedule"].includes(message.source.kind))
    throw new Error(`The model does not cover remote calls with the source ${message.source.kind}`);
  const input = inputOf(message.bytes);
  stopUnstarted(state, existing(state, id, target));
  const known = existing(state, id, target);
  const callee =
    known ??
    submit(state, {
      ...message,
      idempotencyKey: message.idempotencyKey,
      // The callee of a cancelled caller must not start. The sender's clock can lag, so its start time is not used.
      startAt: isCancelled ? state.now + 1 : message.startAt,
      journal: [entryOf(input, 0, { cause: schemaStamp(state, target) })],
      cancelKey: message.extras?.cancelKey,
      eventsAfter: message.extras?.eventsAfter,
      eventsSeen: message.extras?.eventsSeen,
      queueing: message.extras?.queueing,
      origin: message.extras?.origin,
      undoneEvents: message.extras?.undoneEvents,
    });
  state.affected.add(callee.id);
  if (known === undefined) callee.isSent = message.extras?.isSent === true;
  if (requester === undefined) return;
  const isCall = requester.kind === "call";
  const result = isCall ? ((known && conflictOf(state, known, input.value)) ?? callee.result) : undefined;
  send(state, from, {
    kind: "reply",
    requester,
    id: callee.id,
    alias: callee.id === id ? undefined : id,
    result,
    links: linksOfResult(callee),
  });
  if (requester.resultId === undefined || result !== undefined) return;
  callee.waiters.push({ kind: "call", id: requester.id, completionId: requester.resultId });
  if (message.hasRule === true)
    cancelNow(
      state,
      { kind: "cancel", subject: callee.id, source: requester.id, number: requester.resultId },
      "caller",
    );
  else if (isCancelled) cancel(state, callee);
}

export function serveLookup(state: ModelState, from: number, message: MessageOf<"lookup">): void {
  const { requester, workflow, startAt = 0 } = message;
  const addressed = lookupTarget(state, message);
  const wanted = workflow === undefined ? addressed : state.object(workflow).runId;
  const target = state.invocations.get(wanted ?? "");
  const id = target?.id ?? message.id;
  const reply = { kind: "reply", requester, id, links: linksOfResult(target) } as const;
  state.affected.add(id);
  if (requester.kind === "reschedule") {
    send(state, from, { ...reply, result: rescheduleResult(state, id, startAt) });
  } else if (requester.kind === "attach" && target !== undefined && target.result === undefined) {
    target.waiters.push({ kind: "attach", id: requester.id, completionId: requester.completionId });
    send(state, from, reply);
  } else {
    send(state, from, { ...reply, result: outputOf(target) });
  }
}
