/** The commands that send events and wait for them. */
import {
  eventValidationError,
  scopeLimitKeyProblem,
  type EmitEventCommand,
  type WaitForEventCommand,
} from "@holdfast/protocol";

import type { EventRecipient, EventTopicId } from "../../event-rows.ts";
import { COORDINATOR_ID } from "../../partition-placement.ts";
import type { Rejection } from "../../rules/core/apply-context.ts";
import { activeRestoreWindowMs, childOrigin } from "../../rules/core/origins.ts";
import { inheritableCancelOn } from "../../rules/events/cancel-on-filters.ts";
import { handlersCancelledBy } from "../../rules/events/event-topics.ts";
import { askAboutEvent } from "../../rules/events/undone-events.ts";
import { wasIssuedBeforeCancel } from "../../rules/journal/cancel-signal.ts";
import { findUnconfirmedEvent, waitForNextEvent } from "../../rules/journal/event-waits.ts";
import { advanceCancelClock } from "../../rules/partitions/cancel-event-vector-clock.ts";
import { sendToPartition } from "../../rules/partitions/partition-outbox.ts";
import { acceptEvent, planEventDelivery } from "../emit-event.ts";
import { takePreassignedId } from "./call.ts";
import { type CommandContext, appendCommandToJournal } from "./command-context.ts";
import { rejectReusedOpId } from "./run-sleep-output.ts";

/** The proposer provides the recipients as JSON, in the place of an invocation id. */
export function applyEmitCommand(attempt: CommandContext, command: EmitEventCommand): Rejection | undefined {
  const recipients = JSON.parse(takePreassignedId(attempt)) as EventRecipient[];
  const event = { ...commandTopic(command), id: command.id || undefined, value: command.value };
  const plan = planEventDelivery(attempt.context, event, recipients, attempt.row.id);
  if ("code" in plan) return plan;
  appendCommandToJournal(attempt);
  if (plan.isDuplicate) return undefined;
  const { tables } = attempt.context;
  const { placement, isCoordinator } = tables.partitions;
  const predecessor = inheritableCancelOn(attempt.row, command);
  const clock = tables.events.log.cancelClock;
  const hasOrigin = activeRestoreWindowMs(tables) > 0;
  const starts = plan.starts.map((start) => ({
    ...start,
    ...(hasOrigin && { origin: childOrigin(attempt.row, command.fingerprint ?? start.id) }),
    ...(predecessor && { predecessor }),
    ...(clock && { clock }),
  }));
  if (placement === undefined || isCoordinator) acceptEvent(attempt.context, event, starts);
  else {
    const { value: bytes, ...fields } = event;
    const ordered = handlersCancelledBy(tables, event.name) && {
      origin: [placement.partition, tables.takeNumber()] as const,
    };
    sendToPartition(attempt.context, COORDINATOR_ID, {
      kind: "emit",
      event: { ...fields, ...ordered },
      starts,
      bytes,
    });
    if (ordered !== undefined) advanceCancelClock(tables, Object.fromEntries([ordered.origin]));
  }
  return undefined;
}

export function applyAwaitEvent(
  attempt: CommandContext,
  command: WaitForEventCommand,
): Rejection | undefined {
  const { context, row } = attempt;
  const topic = commandTopic(command);
  const problem =
    eventValidationError(topic) ??
    scopeLimitKeyProblem(topic.scope === undefined ? {} : { scope: topic.scope });
  if (problem !== undefined) return { code: "protocol-violation", message: problem };
  const rejection = rejectReusedOpId(row, command.completionId);
  if (rejection !== undefined) return rejection;
  const { periods = [], asks = false } = row.extras?.undoneEvents ?? {};
  // The plan has already asked about a wait that the restart has copied.
  const unconfirmed = asks && attempt.entry && findUnconfirmedEvent(context.tables, row, periods, command);
  // A wait can omit a `cancelsBefore` of zero.
  if (unconfirmed && !wasIssuedBeforeCancel(row, { ...command, cancelsBefore: command.cancelsBefore ?? 0 }))
    return askAboutEvent(row, topic.name, unconfirmed);
  appendCommandToJournal(attempt);
  // A cancellation interrupts this wait, and a pause would hold up the cleanup. The wait skips all events in question instead.
  const request = unconfirmed
    ? { ...command, after: Math.max(...periods.map(({ until }) => until)) }
    : command;
  waitForNextEvent(context, row, topic, request);
  context.watcher?.eventAwaited?.(topic.name);
  return undefined;
}

function commandTopic({ event, key, scope }: EmitEventCommand | WaitForEventCommand): EventTopicId {
  return { name: event, key, scope: scope || undefined };
}
