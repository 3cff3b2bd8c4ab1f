/** Generates the invocation IDs that accompany an attempt's messages in a record. */

import type { Invocation, Tables } from "@holdfast/engine";
import { type EmitEventCommand, EVENT_BATCH_SIZE_MAX, MessageType } from "@holdfast/protocol";

import { eventRecipients } from "../processor/event-recipients.ts";
import type { InvocationIdGenerator, InvocationIdInputs } from "../processor/invocation-ids.ts";
import { repeatableIdInputs } from "../restores/repeatable-ids.ts";
import type { EncodedSdkMessage } from "./truncate-failure.ts";

type ChildIdDeps = { readonly ids: InvocationIdGenerator; readonly tables: Tables };

/**
 * Returns the IDs of the invocations that commands create or refer to. The state machine cannot generate them, because it must
 * not use randomness. For an event, the list has its recipients as JSON.
 */
export function childIdsOf(
  messages: readonly EncodedSdkMessage[],
  deps: ChildIdDeps,
  sender: string,
): string[] {
  const { ids, tables } = deps;
  const childIds: string[] = [];
  for (const { message } of messages) {
    switch (message.type) {
      case MessageType.Call:
      case MessageType.OneWayCall: {
        const kind = tables.service(message.service)?.handlers.get(message.handler)?.kind;
        const address = { ...message, idempotencyKey: message.idempotencyKey, isRun: kind === "run" };
        const repeatable = repeatableIdInputs(
          tables,
          sender,
          message.fingerprint,
          message.invocationIdCompletionId,
        );
        childIds.push(
          ids.forInvocation(repeatable === undefined ? address : { ...address, ...repeatable }, tables),
        );
        break;
      }
      case MessageType.AttachInvocation:
      case MessageType.GetInvocationOutput: {
        const { target } = message;
        if (target.kind === "invocation") childIds.push(target.id);
        // The state machine looks up a workflow's run itself.
        else if (target.kind === "workflow") childIds.push("");
        else childIds.push(ids.forInvocation({ ...target, isRun: false }, tables));
        break;
      }
      case MessageType.EmitEvent:
        childIds.push(recipientsJson(deps, message, sender));
        break;
      case MessageType.Error: {
        const events = message.invalidEvents?.slice(0, EVENT_BATCH_SIZE_MAX);
        const target = events && tables.invocations.get(sender)?.target;
        if (events !== undefined && target !== undefined)
          childIds.push(newIdsJson(deps, target, events.length));
        break;
      }
      default:
    }
  }
  return childIds;
}

function recipientsJson({ ids, tables }: ChildIdDeps, command: EmitEventCommand, sender: string): string {
  const event = { name: command.event, key: command.key, scope: command.scope || undefined };
  const idFor = (address: InvocationIdInputs): string => {
    // An event has no completion ID, but its fingerprint differs from that of every other event of the sender.
    const recipient = `${address.service}/${address.handler}`;
    return ids.forInvocation(
      { ...address, ...repeatableIdInputs(tables, sender, command.fingerprint, recipient) },
      tables,
    );
  };
  return JSON.stringify(eventRecipients(tables, event, idFor));
}

function newIdsJson({ ids, tables }: ChildIdDeps, target: Invocation["target"], length: number): string {
  return JSON.stringify(Array.from({ length }, () => ids.forInvocation({ ...target, isRun: false }, tables)));
}
