/** Applies the messages of another partition, exactly once and in the order in which they were sent. */
import { assert, assertNever } from "../assert.ts";
import { decodePartitionMessage, readPartitionMessageTime } from "../codec/partition-message-codec.ts";
import type { ApplyOutcome } from "../effect.ts";
import type { EmitEventMessage, EventRelayMessage } from "../event-rows.ts";
import type {
  RemoteInvoke,
  PartitionRemoteStartMessage,
  PartitionMessage,
  PartitionMessagesRecord,
  PartitionTaskMessage,
} from "../partition-rows.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import type { TaskStack } from "../rules/core/deferred-tasks.ts";
import { rejectRecord } from "../rules/core/rejections.ts";
import { spendWorkBudget } from "../rules/core/work-budget.ts";
import { endFailureHandlerWait, FAILURE_HANDLER_WAIT_ID } from "../rules/dispatch/held-restarts.ts";
import { applyPermitGrant, applyPermitReport } from "../rules/dispatch/partition-permit-exchange.ts";
import { reportEventBackpressure } from "../rules/events/event-broadcast.ts";
import { deleteEvent, storeEvent } from "../rules/events/event-topics.ts";
import { wakeEventWaiters } from "../rules/journal/event-waits.ts";
import { startCancelOnEventSweep } from "../rules/lifecycle/cancel-on-event.ts";
import { continueDeadlockProbe } from "../rules/lifecycle/deadlock-probe.ts";
import { runDeferredTask, runDeferredTasks } from "../rules/lifecycle/run-deferred-tasks.ts";
import { rejectFullInbox, submitInvocation, type NewInvocation } from "../rules/lifecycle/submit.ts";
import { advanceCancelClock } from "../rules/partitions/cancel-event-vector-clock.ts";
import { sendToPartition, trimAckedOutbox } from "../rules/partitions/partition-outbox.ts";
import { addInvocationAlias, resolveForwardedTask } from "../rules/partitions/remote-tasks.ts";
import { applyScheduleReport } from "../rules/schedules/schedules.ts";
import { saveWriterOffset } from "../rules/streams/cross-partition-streams.ts";
import { appendStreamItems, closePartitionStepStream, endLocalStream } from "../rules/streams/streams.ts";
import type { ScheduleRunReport } from "../schedule-rows.ts";
import { RECEIVE_REPLY_BUDGET_BYTES } from "../settings.ts";
import type { PartitionStreamMessage } from "../stream-list-rows.ts";
import { eventIdKey, topicKey } from "../tables/event-tables.ts";
import { idAliasKey } from "../tables/partition-tables.ts";
import { documentRowKey } from "../tables/tables.ts";
import { applyPartitionReply } from "./attempt-messages/cross-partition-call.ts";
import { applyRemoteSignalMessage } from "./attempt-messages/signal.ts";
import { cancelInvocation, killInvocation } from "./cancel-kill.ts";
import { applyCoordinatorConfigChange } from "./configuration.ts";
import { applyPartitionInvoke, applyPartitionLookup } from "./cross-partition-requests.ts";
import { acceptEvent } from "./emit-event.ts";
import { applyInvoke } from "./invoke.ts";
import { findConflictingRun } from "./schedules-due.ts";
import { applyDocumentChanges } from "./store-documents.ts";

/**
 * Ignores the messages that were already applied. The proposer bounds the number of messages, but each small request can cause
 * a reply with a large result. The record then stops early with a `pending` outcome, and the proposer must submit it again.
 */
export function applyPartitionMessages(
  context: ApplyContext,
  { from, first, messages, acknowledged }: PartitionMessagesRecord,
): ApplyOutcome {
  const { partitions } = context.tables;
  const { received, tail } = partitions.link(from);
  if ((messages.length > 0 && first > received + 1) || acknowledged >= tail)
    return rejectRecord("request-invalid", `The messages of partition ${from} have a gap`);
  trimAckedOutbox(context.tables, from, acknowledged);
  if (context.tables.events.log.isBusy === true) reportEventBackpressure(context);
  const bytesMax = partitions.link(from).bytes + RECEIVE_REPLY_BUDGET_BYTES;
  for (const [index, { bytes, decoded, reservedId }] of messages.entries()) {
    if (first + index <= received) continue;
    if (partitions.link(from).bytes >= bytesMax) return { ok: true, detail: { pending: true } };
    const link = partitions.editLink(from);
    link.received = first + index;
    link.receivedSentAt = readPartitionMessageTime(bytes);
    applyMessage(context, from, decoded ?? decodePartitionMessage(bytes), reservedId);
  }
  return { ok: true };
}

function applyMessage(
  context: ApplyContext,
  from: number,
  message: PartitionMessage,
  reservedId?: string,
): void {
  switch (message.kind) {
    case "invoke":
      if (serveRemoteStart(context, from, message, reservedId)) return;
      return applyPartitionInvoke(context, from, message, reservedId);
    case "emit":
    case "event":
    case "event-pressure":
    case "delete-events":
    case "cancel-clock":
      return applyEventMessage(context, message, reservedId);
    case "stream-write":
    case "stream-close":
    case "stream-end":
    case "stream-joined":
      return applyStreamMessage(context, from, message);
    case "start-outcome":
    case "run-report":
    case "stop-run":
      return applyRemoteStart(context, message);
    case "lookup":
      return applyPartitionLookup(context, from, message);
    case "reply":
      if (message.requester.completionId !== FAILURE_HANDLER_WAIT_ID) applyPartitionReply(context, message);
      else if (message.result !== undefined) endFailureHandlerWait(context, message.requester.id);
      return;
    case "permit-report":
      return applyPermitReport(context, from, message);
    case "permit-grant":
      return applyPermitGrant(context, message);
    case "task":
      return applyTask(context, message);
    case "wait-probe":
      return continueDeadlockProbe(context, message);
    case "signal":
      return applyRemoteSignalMessage(context, message);
    case "configure":
      return applyCoordinatorConfigChange(context, message);
    default:
      return assertNever(message, "message kind");
  }
}

/** A stop continues in the same record as far as the budget allows, so that it is faster than a recursion across partitions. */
function applyTask(context: ApplyContext, message: PartitionTaskMessage): void {
  if (message.task.kind === "attach" && message.task.number === FAILURE_HANDLER_WAIT_ID)
    return endFailureHandlerWait(context, message.task.subject);
  const task = resolveForwardedTask(context.tables, message.task);
  if (task === undefined) return;
  const stack: TaskStack = { top: "" };
  spendWorkBudget(context);
  runDeferredTask(context, stack, task, message);
  runDeferredTasks(context, stack.top);
}

// Applies the writes of invocations in other partitions. See `streams/cross-partition-streams.ts`.

function applyStreamMessage(context: ApplyContext, from: number, message: PartitionStreamMessage): void {
  if (message.kind === "stream-joined") return saveWriterOffset(context, message);
  const { key, writer } = message;
  if (message.kind === "stream-close")
    return closePartitionStepStream(context, key, writer, message.outcome, message.step);
  if (message.kind === "stream-end") return endLocalStream(context, key, writer, message.outcome);
  const { lengths, bytes, request, step } = message;
  let end = 0;
  const items = lengths.map((length) => bytes.subarray(end, (end += length)));
  const written = appendStreamItems(context, key, writer, { ...message, items }, step);
  if (written !== undefined && request !== undefined)
    sendToPartition(context, from, { kind: "stream-joined", writer, request, written });
}

// Applies the messages that carry events between partitions. See `events/event-broadcast.ts`.

/** `reservedIds` is a JSON array with the ID that replaces that of each start, or null. */
function applyEventMessage(context: ApplyContext, message: EventRelayMessage, reservedIds?: string): void {
  const { events } = context.tables;
  if (message.kind === "event-pressure") events.editLog().isBusy = message.isBusy;
  else if (message.kind === "cancel-clock") advanceCancelClock(context.tables, message.clock);
  else if (message.kind === "emit") acceptRemote(context, message, reservedIds);
  else if (message.kind === "delete-events")
    for (const event of message.events) deleteEvent(context.tables, event);
  else {
    const { event, bytes: value, position } = message;
    // The retention of an earlier event with this ID can end later here than in the coordinator.
    if (event.id !== undefined) events.ids.delete(eventIdKey(event, event.id));
    storeEvent(context, { ...event, value }, position);
    startCancelOnEventSweep(context, event);
    wakeEventWaiters(context, topicKey(event));
  }
}

function acceptRemote(
  context: ApplyContext,
  { event, bytes: value, starts }: EmitEventMessage,
  reservedIds = "[]",
): void {
  if (event.id !== undefined && context.tables.events.ids.get(eventIdKey(event, event.id)) !== undefined)
    return;
  const ids = JSON.parse(reservedIds) as ReadonlyArray<string | null>;
  const resolved = starts.map((start, index) => ({ ...start, id: ids[index] ?? start.id }));
  acceptEvent(context, { ...event, value }, resolved);
  reportEventBackpressure(context);
}

// Starts the invocations of schedules, subscriptions and the database outbox that belong to this partition, and reports back.

/** Returns false if the message has another sender. */
function serveRemoteStart(
  context: ApplyContext,
  from: number,
  message: RemoteInvoke,
  reservedId?: string,
): boolean {
  const { id, target, bytes: input, inputHash, idempotencyKey, startAt, source, extras, replyTo } = message;
  if (replyTo === undefined && source.kind !== "schedule") return false;
  const call = { id: reservedId ?? id, target, input, inputHash, idempotencyKey, startAt, source };
  if (replyTo === undefined) startRun(context, from, id, { ...call, extras });
  else if (source.kind === "subscription") {
    // A full inbox cannot reject the record, because later records are already on their way. Only a conflict is reported.
    const existing = submitAccepted(context, id, call);
    if (existing !== undefined)
      sendToPartition(context, from, {
        kind: "start-outcome",
        key: replyTo,
        text: existing,
        replyIf: message.replyIf,
      });
  } else {
    const outcome = applyInvoke(context, { kind: "invoke", ...call, ...(extras && { extras }) });
    const text = JSON.stringify(outcome.ok ? { ok: true } : outcome);
    sendToPartition(context, from, { kind: "start-outcome", key: replyTo, text });
  }
  return true;
}

function startRun(context: ApplyContext, from: number, id: string, call: NewInvocation): void {
  const earlier = findConflictingRun(context.tables, call.target);
  const rejection = rejectFullInbox(context, call);
  const report: ScheduleRunReport =
    earlier !== undefined
      ? { why: "exists", detail: earlier }
      : rejection === undefined
        ? { startedAs: call.id }
        : { why: "refused", detail: rejection.message };
  // Report first, because an invocation can complete in the record that creates it.
  sendToPartition(context, from, { kind: "run-report", schedule: call.source.id, id, report });
  if ("startedAs" in report)
    assert(submitAccepted(context, id, call) === undefined, "a new run already existed");
}

/** Returns the ID of the existing invocation, if there is one. `sentId` is the only ID that the sender knows. */
function submitAccepted(context: ApplyContext, sentId: string, call: NewInvocation): string | undefined {
  const submitted = submitInvocation(context, { ...call, isAccepted: true });
  assert(submitted.kind !== "refused", "an accepted call was rejected");
  const { id, result } = submitted.row;
  if (submitted.kind === "existed") return id;
  if (id !== sentId && result === undefined) addInvocationAlias(context.tables, sentId, id);
  return undefined;
}

function applyRemoteStart(context: ApplyContext, message: PartitionRemoteStartMessage): void {
  const { tables } = context;
  if (message.kind === "start-outcome") {
    const { replyIf } = message;
    if (replyIf === undefined || tables.documents.get(documentRowKey(replyIf)) !== undefined)
      applyDocumentChanges(tables, [message]);
  } else if (message.kind === "run-report")
    applyScheduleReport(context, message.schedule, message.id, message.report);
  else {
    const id = tables.partitions.aliases.get(idAliasKey(message.id)) ?? message.id;
    // A reserved ID can belong to another caller's run by now.
    if (tables.invocations.get(id)?.source.kind === "schedule")
      (message.how === "cancel" ? cancelInvocation : killInvocation)(context, id);
  }
}
