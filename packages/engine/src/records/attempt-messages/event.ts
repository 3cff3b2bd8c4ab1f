/** The commands that send events and wait for them. */
import {
  eventProblem,
  flowProblem,
  type EmitEventCommand,
  type RequestEventCommand,
} from "@holdfast/protocol";

import type { Recipient, TopicName } from "../../event-rows.ts";
import { COORDINATOR } from "../../placement.ts";
import { advanceCancelClock } from "../../rules/cancel-clock.ts";
import { predecessorOf } from "../../rules/cancel-keys.ts";
import { handlersCancelledBy } from "../../rules/event-topics.ts";
import { requestEvent } from "../../rules/event-waits.ts";
import type { Refusal } from "../../rules/fold.ts";
import { sendMessage } from "../../rules/partition-outbox.ts";
import { acceptEvent, planEvent } from "../emit-event.ts";
import { takeId } from "./call.ts";
import type { CommandContext } from "./context.ts";
import { refuseReusedId } from "./steps.ts";

/** The proposer provides the recipients as JSON, in the place of an invocation id. */
export function emitEventCommand(
  context: CommandContext,
  command: EmitEventCommand,
  record: () => void,
): Refusal | undefined {
  const recipients = JSON.parse(takeId(context)) as Recipient[];
  const event = { ...topicOf(command), id: command.id || undefined, value: command.value };
  const plan = planEvent(context.fold, event, recipients, context.row.id);
  if ("code" in plan) return plan;
  record();
  if (plan.isDuplicate) return undefined;
  const { tables } = context.fold;
  const { placement, isCoordinator } = tables.partitions;
  const predecessor = predecessorOf(context.row, command);
  const clock = tables.events.log.cancelClock;
  const starts = plan.starts.map((start) => ({
    ...start,
    ...(predecessor && { predecessor }),
    ...(clock && { clock }),
  }));
  if (placement === undefined || isCoordinator) acceptEvent(context.fold, event, starts);
  else {
    const { value: bytes, ...fields } = event;
    const ordered = handlersCancelledBy(tables, event.name) && {
      origin: [placement.partition, tables.takeNumber()] as const,
    };
    sendMessage(context.fold, COORDINATOR, { kind: "emit", event: { ...fields, ...ordered }, starts, bytes });
    if (ordered !== undefined) advanceCancelClock(tables, Object.fromEntries([ordered.origin]));
  }
  return undefined;
}

export function requestEventCommand(
  { fold, row }: Pick<CommandContext, "fold" | "row">,
  command: RequestEventCommand,
  record: () => void,
): Refusal | undefined {
  const topic = topicOf(command);
  const problem = eventProblem(topic) ?? flowProblem(topic.scope === undefined ? {} : { scope: topic.scope });
  if (problem !== undefined) return { code: "protocol-violation", message: problem };
  const refusal = refuseReusedId(row, command.completionId);
  if (refusal !== undefined) return refusal;
  record();
  requestEvent(fold, row, topic, command);
  return undefined;
}

function topicOf({ event, key, scope }: EmitEventCommand | RequestEventCommand): TopicName {
  return { name: event, key, scope: scope || undefined };
}
