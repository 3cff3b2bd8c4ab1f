/** The commands that send events and wait for them. */
import {
  eventValidationError,
  flowControlProblem,
  type EmitEventCommand,
  type RequestEventCommand,
} from "@holdfast/protocol";

import type { EventRecipient, TopicName } from "../../event-rows.ts";
import { COORDINATOR } from "../../partition-placement.ts";
import type { Rejection } from "../../rules/core/apply-context.ts";
import { toSenderCancelInfo } from "../../rules/events/cancel-on-keys.ts";
import { handlersCancelledBy } from "../../rules/events/event-topics.ts";
import { requestEvent } from "../../rules/journal/event-waits.ts";
import { advanceCancelClock } from "../../rules/partitions/cancel-clock.ts";
import { sendToPartition } from "../../rules/partitions/partition-outbox.ts";
import { acceptEvent, planEvent } from "../emit-event.ts";
import { takePreassignedId } from "./call.ts";
import { type CommandContext, recordCommand } from "./command-context.ts";
import { rejectReusedId } from "./steps.ts";

/** The proposer provides the recipients as JSON, in the place of an invocation id. */
export function emitEventCommand(attempt: CommandContext, command: EmitEventCommand): Rejection | undefined {
  const recipients = JSON.parse(takePreassignedId(attempt)) as EventRecipient[];
  const event = { ...commandTopic(command), id: command.id || undefined, value: command.value };
  const plan = planEvent(attempt.context, event, recipients, attempt.row.id);
  if ("code" in plan) return plan;
  recordCommand(attempt);
  if (plan.isDuplicate) return undefined;
  const { tables } = attempt.context;
  const { placement, isCoordinator } = tables.partitions;
  const predecessor = toSenderCancelInfo(attempt.row, command);
  const clock = tables.events.log.cancelClock;
  const starts = plan.starts.map((start) => ({
    ...start,
    ...(predecessor && { predecessor }),
    ...(clock && { clock }),
  }));
  if (placement === undefined || isCoordinator) acceptEvent(attempt.context, event, starts);
  else {
    const { value: bytes, ...fields } = event;
    const ordered = handlersCancelledBy(tables, event.name) && {
      origin: [placement.partition, tables.takeNumber()] as const,
    };
    sendToPartition(attempt.context, COORDINATOR, {
      kind: "emit",
      event: { ...fields, ...ordered },
      starts,
      bytes,
    });
    if (ordered !== undefined) advanceCancelClock(tables, Object.fromEntries([ordered.origin]));
  }
  return undefined;
}

export function awaitEvent(attempt: CommandContext, command: RequestEventCommand): Rejection | undefined {
  const { context, row } = attempt;
  const topic = commandTopic(command);
  const problem =
    eventValidationError(topic) ??
    flowControlProblem(topic.scope === undefined ? {} : { scope: topic.scope });
  if (problem !== undefined) return { code: "protocol-violation", message: problem };
  const rejection = rejectReusedId(row, command.completionId);
  if (rejection !== undefined) return rejection;
  recordCommand(attempt);
  requestEvent(context, row, topic, command);
  return undefined;
}

function commandTopic({ event, key, scope }: EmitEventCommand | RequestEventCommand): TopicName {
  return { name: event, key, scope: scope || undefined };
}
