/**
 * Follows each request of a handler to another partition, from its command to its result.
 *
 * - PAR-3: A request gets one reply. Its caller learns the callee's ID only from that reply, and gets the outcome of that callee.
 *   The calls that one partition sends to an object start in the order in which they were sent.
 * - PAR-4: A cancellation or kill of the caller reaches the callee. A cancellation can release the call instead.
 */

import { isCancelSignal, type PartitionMessage } from "@holdfast/engine";
import { readCancelReason, MessageType, type NotificationResult, type Result } from "@holdfast/protocol";

import { describeResult } from "../../../engine/src/testing/format-values.ts";
import { objectName } from "../object-name.ts";
import type { InvocationHistory, DurableState, AppliedRecord } from "./durable-state.ts";
import { messageOf, notificationOf } from "./entries.ts";
import type { Checker } from "./monitor.ts";

/** One partition, as the monitors see it. */
export type MonitoredPartition = {
  readonly partition: number;
  readonly durable: DurableState;
  readonly checker: Checker;
};

type Reply = Extract<PartitionMessage, { readonly kind: "reply" }>;

type Request = {
  readonly from: number;
  readonly to: number;
  readonly requester: Reply["requester"];
  /** `earlier` is the number of outcomes that invocations with the callee's ID had before the record of the reply. */
  reply?: Reply & { readonly earlier: number };
  hasArrived: boolean;
  /** True if the caller has cancelled the call, which can then fail although its callee continues. */
  isCancelled: boolean;
};

/** `last` is the number of the last message that the sender needed for the stop. It is unknown until its slices have run. */
type Stop = { readonly request: Request; readonly kind: "cancel" | "kill"; last?: number };

type LinkOf = (
  from: number,
  to: number,
) => { readonly messages: readonly unknown[]; readonly applied: number };

export class RemoteCalls {
  readonly #linkOf: LinkOf;
  readonly #requests = new Map<string, Request>();
  /** The requests whose completions an invocation is waiting for, by completion ID. */
  readonly #open = new Map<InvocationHistory, Map<number, Request>>();
  /** The outcomes of all invocations that have had an ID. */
  readonly #outcomes = new Map<string, Result[]>();
  readonly #stops = new Set<Stop>();
  /** The calls that have yet to start, with their sender and object, and their position in the order of arrival. */
  readonly #queued = new Map<InvocationHistory, { readonly queue: string; readonly position: number }>();
  readonly #started = new Map<string, number>();
  #arrivals = 0;

  constructor(linkOf: LinkOf) {
    this.#linkOf = linkOf;
  }

  follow(side: MonitoredPartition, step: AppliedRecord): void {
    for (const message of step.received) {
      const request =
        message.kind === "reply" ? this.#requests.get(requestKey(message.requester)) : undefined;
      if (request !== undefined) request.hasArrived = true;
    }
    this.#checkReplies(side, step);
    this.#followJournals(side, step);
    for (const { to, message } of step.sent) this.#recordRequest(side, to, message);
    this.#recordCancelled(side);
    this.#followOutcomes(side, step);
    this.#checkOrder(side, step);
    this.#checkStops(side);
  }

  #recordRequest(
    { partition: from, durable }: MonitoredPartition,
    to: number,
    message: PartitionMessage,
  ): void {
    const requester = requesterOf(message);
    const caller = requester === undefined ? undefined : durable.account(requester.id);
    if (requester === undefined || caller === undefined) return;
    const request: Request = { from, to, requester, hasArrived: false, isCancelled: false };
    this.#requests.set(requestKey(requester), request);
    const open = this.#open.get(caller) ?? new Map<number, Request>();
    this.#open.set(caller, open.set(requester.completionId, request));
    if (requester.resultId !== undefined) open.set(requester.resultId, request);
  }

  #checkReplies(side: MonitoredPartition, { received, sent }: AppliedRecord): void {
    const asked = received.flatMap((message) => requesterOf(message) ?? []).map(requestKey);
    const replies = sent.flatMap(({ message }) => (message.kind === "reply" ? [message] : []));
    const replied = replies.map(({ requester }) => requestKey(requester));
    if (asked.length + replied.length === 0) return;
    side.checker.holds(
      "PAR-3",
      asked.join() === replied.join(),
      () => `the requests [${asked.join()}] got the replies [${replied.join()}]`,
    );
    for (const reply of replies) {
      const request = this.#requests.get(requestKey(reply.requester));
      if (request !== undefined)
        request.reply = { ...reply, earlier: this.#outcomes.get(reply.id)?.length ?? 0 };
    }
  }

  #followJournals(side: MonitoredPartition, { appended }: AppliedRecord): void {
    for (const { account, entry } of appended) {
      const open = this.#open.get(account);
      if (open === undefined) continue;
      if (isCancelSignal(entry)) this.#recordStop(account, "cancel");
      const notification = notificationOf(entry);
      if (notification === undefined || notification.type === MessageType.Signal) continue;
      const { completionId, result } = notification;
      const request = open.get(completionId);
      if (request === undefined) continue;
      open.delete(completionId);
      side.checker.holds(
        "PAR-3",
        this.#isResultOf(request, result),
        () =>
          `completion ${completionId} of ${account.id} ${request.hasArrived ? `does not belong to ${request.reply?.id}` : "precedes the reply to its request"}`,
      );
    }
  }

  #recordCancelled({ durable }: MonitoredPartition): void {
    for (const [{ id }, open] of this.#open)
      for (const [completionId, request] of open)
        request.isCancelled ||=
          durable.tables.invocations.get(id)?.open.get(completionId)?.mode === "cancelled";
  }

  #isResultOf({ reply, hasArrived, isCancelled }: Request, result: NotificationResult): boolean {
    if (reply === undefined || !hasArrived) return false;
    if (result.kind === "invocation-id") return result.id === reply.id;
    if (isCancelled && result.kind === "failure" && readCancelReason(result.failure) === "caller")
      return true;
    const possible =
      reply.result === undefined ? (this.#outcomes.get(reply.id) ?? []).slice(reply.earlier) : [reply.result];
    return possible.some((each) => describeResult(each) === describeResult(result as Result));
  }

  #followOutcomes({ durable }: MonitoredPartition, { record: { body }, effects }: AppliedRecord): void {
    for (const effect of effects) {
      if (effect.kind !== "completed") continue;
      const { id, result } = effect;
      this.#outcomes.set(id, [...(this.#outcomes.get(id) ?? []), result]);
      const account = durable.account(id);
      if (account === undefined) continue;
      // A handler can also fail with the error of a callee that was killed.
      const isOwnResult = body.kind === "attempt-messages" && body.id === id;
      if (!isOwnResult && result.kind === "failure" && result.failure.message === "killed")
        this.#recordStop(account, "kill");
      this.#open.delete(account);
    }
  }

  #recordStop(caller: InvocationHistory, kind: Stop["kind"]): void {
    for (const [completionId, request] of this.#open.get(caller) ?? [])
      if (
        completionId === request.requester.resultId &&
        (kind === "kill" || !isCleanup(caller, completionId))
      )
        this.#stops.add({ request, kind });
  }

  /** A stop must have taken effect once the receiver has applied all messages that the sender's slices have produced. */
  #checkStops(side: MonitoredPartition): void {
    const { tables } = side.durable;
    for (const stop of this.#stops) {
      const { from, to, reply, requester } = stop.request;
      const link = this.#linkOf(from, to);
      if (side.partition === from && !tables.tasks.hasStops) stop.last ??= link.messages.length;
      if (side.partition !== to || reply === undefined || link.applied < (stop.last ?? Infinity)) continue;
      this.#stops.delete(stop);
      const hasEnded =
        reply.result !== undefined || (this.#outcomes.get(reply.id)?.length ?? 0) > reply.earlier;
      const callee = tables.invocations.get(reply.id);
      const isReleased = !callee?.waiters.some(
        ({ id, completionId }) => id === requester.id && completionId === requester.resultId,
      );
      const isShareable = callee?.idempotencyKey !== undefined || callee?.target.kind === "run";
      if (stop.request.isCancelled && isReleased && (isShareable || callee?.cancelledInAttempt !== 0))
        continue;
      side.checker.holds(
        "PAR-4",
        hasEnded || (stop.kind === "cancel" && tables.invocations.get(reply.id)?.cancelledInAttempt !== 0),
        () => `the ${stop.kind} of ${requester.id} did not reach its callee ${reply.id}`,
      );
    }
  }

  #checkOrder(
    side: MonitoredPartition,
    { record: { body }, created, effects, received }: AppliedRecord,
  ): void {
    for (const message of received) {
      if (body.kind !== "receive" || message.kind !== "invoke" || message.startAt !== 0) continue;
      // Another message with the same idempotency key can have created the invocation.
      const account =
        message.idempotencyKey === undefined ? created.find(({ id }) => id === message.id) : undefined;
      if (account?.target.kind !== "exclusive") continue;
      this.#queued.set(account, {
        queue: `${body.from} ${objectName(account.target)}`,
        position: ++this.#arrivals,
      });
    }
    for (const effect of effects) {
      const account = effect.kind === "start-attempt" ? side.durable.account(effect.id) : undefined;
      const queued = account === undefined ? undefined : this.#queued.get(account);
      if (account === undefined || queued === undefined) continue;
      this.#queued.delete(account);
      const isInOrder = queued.position > (this.#started.get(queued.queue) ?? 0);
      side.checker.holds(
        "PAR-3",
        isInOrder,
        () => `${account.id} started after a later call of the same partition`,
      );
      this.#started.set(queued.queue, queued.position);
    }
  }
}

function isCleanup({ entries }: InvocationHistory, completionId: number): boolean {
  return entries
    .map(messageOf)
    .some(
      (each) =>
        each.type === MessageType.Call && each.completionId === completionId && each.isCleanup === true,
    );
}

function requesterOf(message: PartitionMessage): Reply["requester"] | undefined {
  return message.kind === "invoke" || message.kind === "lookup" ? message.requester : undefined;
}

export function requestKey({ id, request }: Reply["requester"]): string {
  return `${id}/${request}`;
}
